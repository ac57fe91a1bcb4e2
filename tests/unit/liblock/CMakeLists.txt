# The examples in the first comments of the public headers, as they are written there.
foreach(name lock evs fence group)
  set(header ${PROJECT_SOURCE_DIR}/liblock/include/liblock/${name}.h)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
  file(READ ${header} example)
  string(FIND "${example}" "#include <liblock" begin)
  string(FIND "${example}" "\n}\n\n *" end)
  math(EXPR length "${end} + 3 - ${begin}")
  string(SUBSTRING "${example}" ${begin} ${length} example)
  file(CONFIGURE OUTPUT lib${name}_example.c CONTENT "${example}" @ONLY)
endforeach()
foreach(name liblock libevs libfence libgroup)
  add_executable(${name}_example ${CMAKE_CURRENT_BINARY_DIR}/${name}_example.c)
  set_target_properties(${name}_example PROPERTIES C_EXTENSIONS OFF)
  target_link_libraries(${name}_example PRIVATE liblock ringlock_warnings)
endforeach()

ringlock_test(liblock_machine_test MUTABLE
  SOURCES
    barriers_test.cc codec_test.cc machine_conversions_test.cc
    holders_test.cc machine_leases_test.cc machine_lockspaces_test.cc
    machine_malformed_test.cc evs_machine_test.cc
    machine_ranges_test.cc machine_retention_test.cc
    machine_test.cc promise_test.cc requests_test.cc
  LINKS liblock_core)

ringlock_test(liblock_group_test MUTABLE SOURCES group_grants_test.cc group_member_test.cc LINKS liblock_group lockd_state)

# Of the library itself.
ringlock_test(liblock_test
  SOURCES
    api_barriers_test.cc due_test.cc
    deadlock_log_test.cc default_label_test.cc hot_locks_test.cc
    loss_alarm_test.cc owner_test.cc
    api_cancellation_test.cc
    api_lockspaces_test.cc
    api_watch_test.cc api_requests_test.cc api_test.cc api_thread_test.cc
    cpp_test.cc fake_barriers.cc fake_daemon.cc fake_disk.cc fence_test.cc
    # Hidden in the library.
    ${PROJECT_SOURCE_DIR}/liblock/api/deadlock_log.cc ${PROJECT_SOURCE_DIR}/liblock/api/due.cc
    ${PROJECT_SOURCE_DIR}/liblock/api/defaults.cc ${PROJECT_SOURCE_DIR}/liblock/api/loss_alarm.cc
    ${PROJECT_SOURCE_DIR}/liblock/api/default_label.cc ${PROJECT_SOURCE_DIR}/liblock/api/owner.cc
  LINKS liblock liblock_core barrier dlm base)
string(JOIN " " example_command ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:liblock_example>)
target_compile_definitions(liblock_test PRIVATE LIBLOCK_EXAMPLE="${example_command}")
add_dependencies(liblock_test liblock_example)

if(CMAKE_CROSSCOMPILING_EMULATOR)
  set_property(TARGET liblock_test liblock_machine_test APPEND PROPERTY COMPILE_DEFINITIONS RINGLOCK_EMULATED)
endif()

# FLAGS: a sanitized library needs a sanitized program.
if(RINGLOCK_SANITIZE)
  set(install_flags "-fsanitize=${RINGLOCK_SANITIZE}")
endif()
add_test(NAME liblock_install_test
  COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/install_test ${PROJECT_BINARY_DIR}/liblock
    ${CMAKE_CURRENT_BINARY_DIR}/liblock_example.c ${CMAKE_CURRENT_BINARY_DIR}/libevs_example.c
    ${CMAKE_CURRENT_BINARY_DIR}/libfence_example.c
    ${CMAKE_C_COMPILER} ${CMAKE_CXX_COMPILER}
    "${install_flags}")
