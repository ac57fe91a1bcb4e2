# The rules for `cmake --install`. The target `installed` builds exactly the files to be installed. If any of them is missing,
# the installation fails before it copies anything.
add_custom_target(installed)
if(NOT PROJECT_IS_TOP_LEVEL)
  # A project that fetches Ringlock builds only the targets that it links, and installs none of them.
  set_property(DIRECTORY PROPERTY EXCLUDE_FROM_ALL TRUE)
endif()
install(CODE "
  foreach(file $<JOIN:$<GENEX_EVAL:$<TARGET_PROPERTY:installed,RINGLOCK_FILES>>, >)
    if(NOT EXISTS \"\${file}\")
      cmake_path(GET file FILENAME name)
      message(FATAL_ERROR \"\${name} is not built yet. Run this first:\\n\"
        \"  cmake --build '${PROJECT_BINARY_DIR}' --target installed\")
    endif()
  endforeach()")

# ringlock_install(TARGETS...): programs and libraries, each to its usual folder.
function(ringlock_install)
  install(TARGETS ${ARGN})
  ringlock_note_installed(${ARGN})
endfunction()

# ringlock_install_library(FOLDER TARGETS...): to a folder of their own, and nobody links them.
function(ringlock_install_library folder)
  install(TARGETS ${ARGN} LIBRARY DESTINATION ${folder} NAMELINK_SKIP)
  ringlock_note_installed(${ARGN})
endfunction()

function(ringlock_note_installed)
  add_dependencies(installed ${ARGN})
  foreach(target ${ARGN})
    set_property(TARGET installed APPEND PROPERTY RINGLOCK_FILES "\"$<TARGET_FILE:${target}>\"")
  endforeach()
endfunction()

# ringlock_install_pkgconfig(TEMPLATE NAME): NAME.pc, with the variables of the caller. It names folders as seen from its
# own: so what was installed can be moved, or put into a DESTDIR, also where some of the folders are absolute ones.
function(ringlock_install_pkgconfig template name)
  set(own ${CMAKE_INSTALL_FULL_LIBDIR}/pkgconfig)
  file(RELATIVE_PATH pkgconfig_to_prefix ${own} ${CMAKE_INSTALL_PREFIX})
  file(RELATIVE_PATH pkgconfig_to_include ${own} ${CMAKE_INSTALL_FULL_INCLUDEDIR})
  configure_file(${template} ${name}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
endfunction()
