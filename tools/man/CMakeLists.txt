# The manual pages, and shell completion for lockctl.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(pages ${CMAKE_CURRENT_BINARY_DIR}/pages)
set(headers ${PROJECT_SOURCE_DIR}/liblock/include/liblock)
set(sample ${PROJECT_SOURCE_DIR}/docs/lockd.sample.toml)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.py ${headers}/*.h)
list(JOIN CMAKE_CROSSCOMPILING_EMULATOR "|" emulator)
add_custom_command(OUTPUT ${pages}/man1/lockctl.1
  COMMAND ${CMAKE_COMMAND} -E env "RINGLOCK_EMULATOR=${emulator}"
    ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual.py --version ${PROJECT_VERSION}
    --program $<TARGET_FILE:lockctl> 1 --program $<TARGET_FILE:lockd> 8 --program $<TARGET_FILE:lockd-agent> 8
    --program $<TARGET_FILE:lockd-web> 8
    --headers ${headers} --sample ${sample} ${pages}
  DEPENDS ${sources} ${sample} lockctl lockd lockd-agent lockd-web
  VERBATIM)
add_custom_target(manual ALL DEPENDS ${pages}/man1/lockctl.1)
add_dependencies(installed manual)
set_property(TARGET installed APPEND PROPERTY RINGLOCK_FILES "\"${pages}/man1/lockctl.1\"")
install(DIRECTORY ${pages}/ DESTINATION ${CMAKE_INSTALL_MANDIR})

# Debian's zsh looks into zsh/vendor-completions for packages.
set(RINGLOCK_ZSH_DIR ${CMAKE_INSTALL_DATADIR}/zsh/site-functions CACHE STRING "Directory for zsh completion functions")
set(shells ${PROJECT_SOURCE_DIR}/tools/lockctl/completion)
foreach(program lockctl lockd)
  install(FILES ${shells}.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME ${program})
endforeach()
install(FILES ${shells}.zsh DESTINATION ${RINGLOCK_ZSH_DIR} RENAME _lockctl)
install(FILES ${shells}.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d RENAME lockctl.fish)
