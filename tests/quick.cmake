# `./tests/run quick` builds the target quick_tests, and runs the tests with the label quick.
add_custom_target(quick_tests)
add_dependencies(quick_tests unit_tests ringlock-scenario ringlock-sim)

set(quick layers readme_names file_names references rule_table sim_staged sim_replay)
foreach(directory unit unit/liblock model sim scenarios bench)
  get_property(tests DIRECTORY ${directory} PROPERTY TESTS)
  list(FILTER tests INCLUDE REGEX "_test$|^scenario_")
  list(APPEND quick ${tests})
endforeach()
list(REMOVE_ITEM quick liblock_install_test)  # It needs all installed libraries, which no unit test does.

# CMake 3.25 cannot label the tests of other directories, so CTest does it when it reads the last one.
list(JOIN quick " " quick)
file(CONFIGURE OUTPUT quick_labels.cmake CONTENT "set_tests_properties(${quick} PROPERTIES LABELS quick)\n")
set_property(DIRECTORY runner APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/quick_labels.cmake)
