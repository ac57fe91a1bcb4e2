# Where the originals are installed too, a folder below the other libraries keeps both.
set(RINGLOCK_DROP_INS "" CACHE STRING "Subdirectory of the library directory for libdlm, libcman and libevs")
if(RINGLOCK_DROP_INS)
  string(APPEND CMAKE_INSTALL_LIBDIR /${RINGLOCK_DROP_INS})
  string(APPEND CMAKE_INSTALL_FULL_LIBDIR /${RINGLOCK_DROP_INS})
endif()

# tests/building/sanitized-suite copies these libraries to another build directory.
set(CMAKE_BUILD_RPATH_USE_ORIGIN TRUE)

function(install_pkgconfig pc_name pc_description pc_version pc_requires pc_libs)
  ringlock_install_pkgconfig(compat.pc.in ${pc_name})
endfunction()

# The historical EVS API as a library of its own over liblock. Its headers have the names of others,
# so they are installed where nobody finds them by accident.
add_library(libevs SHARED evs.cc)
set_target_properties(libevs PROPERTIES
  OUTPUT_NAME evs SOVERSION 4 VERSION 4.0.0
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/libevs.map)
target_link_options(libevs PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/libevs.map)
target_include_directories(libevs PUBLIC .)
target_link_libraries(libevs PRIVATE liblock ringlock_warnings)

ringlock_install(libevs)
install(DIRECTORY corosync DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/liblock/compat)
install_pkgconfig(libevs "The historical EVS API of openais and corosync over lockd" ${PROJECT_VERSION} Requires -levs)

# libdlm, twice from the same sources: binary drop-ins, so they have the names and versions that
# programs look for, and symbols without versions.
find_package(Threads REQUIRED)
add_library(libdlm_objects OBJECT dlm_handle.cc dlm_locks.cc dlm_status.cc)
target_link_libraries(libdlm_objects PRIVATE liblock base ringlock_warnings)
foreach(name dlm dlm_lt)
  set(dlm_name ${name})
  set(dlm_library lib${name})
  add_library(${dlm_library} SHARED dlm.cc $<TARGET_OBJECTS:libdlm_objects>)
  set_target_properties(${dlm_library} PROPERTIES
    OUTPUT_NAME ${name} SOVERSION 3 VERSION 3.0
    LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/drop_ins.map)
  target_link_options(${dlm_library} PRIVATE
    -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/drop_ins.map -Wl,--exclude-libs,ALL)
  target_include_directories(${dlm_library} PUBLIC .)
  target_link_libraries(${dlm_library} PRIVATE liblock base Threads::Threads ringlock_warnings)
  set(dlm_of_what ", for programs without threads")
  set(dlm_more "")
  if(name STREQUAL dlm)
    target_compile_definitions(${dlm_library} PRIVATE DLM_THREADED)
    set(dlm_of_what "")
    set(dlm_more " -lpthread")
  endif()
  ringlock_install(${dlm_library})
  install_pkgconfig(${dlm_library} "The interface of libdlm over lockd${dlm_of_what}" 4.2.0 Requires.private "-l${dlm_name}${dlm_more}")
endforeach()
install(FILES libdlm.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/liblock/compat)

# The barriers of libcman, for programs that are compiled anew: one that was built for the other
# libcman may want more of it, so the name of ours is not that one's.
add_library(libcman SHARED cman.cc cman_handle.cc)
set_target_properties(libcman PROPERTIES
  OUTPUT_NAME cman SOVERSION 0 VERSION 0.1.0
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/drop_ins.map)
target_link_options(libcman PRIVATE
  -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/drop_ins.map -Wl,--exclude-libs,ALL)
target_include_directories(libcman PUBLIC .)
target_link_libraries(libcman PRIVATE liblock base Threads::Threads ringlock_warnings)
ringlock_install(libcman)
install(FILES libcman.h DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/liblock/compat)
install_pkgconfig(libcman "The barriers of CMAN's libcman over lockd" ${PROJECT_VERSION} Requires.private -lcman)
