# doctest's main takes seconds to compile, so it is compiled once.
add_library(doctest_main STATIC doctest_main.cc)
# Each assertion becomes one function call. An exception in an assertion then fails and ends the whole test case.
target_compile_definitions(doctest_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
# With clang, doctest includes <ciso646>, which warns that it is obsolete, and its macros use __COUNTER__, which -Wpedantic
# reports. The second option works only after -Wpedantic, so targets link ringlock_warnings first.
target_compile_options(doctest_main PUBLIC "$<$<CXX_COMPILER_ID:Clang>:-Wno-cpp;-Wno-c2y-extensions>")

add_library(mutant_of_environment OBJECT unit/mutant_of_environment.cc)
target_compile_definitions(mutant_of_environment PRIVATE RINGLOCK_MUTABLE)
target_link_libraries(mutant_of_environment PRIVATE ringlock_warnings)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
include(${PROJECT_SOURCE_DIR}/cmake/pytest.cmake)
include(${PROJECT_SOURCE_DIR}/cmake/test-sizes.cmake)

# Stands in for a test that this build cannot have, so that ./tests/run reports it.
function(ringlock_skipped_test name reason)
  add_test(NAME ${name} COMMAND sh -c [[echo "$0" && exit 77]] ${reason})
  set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
endfunction()

add_subdirectory(unit)
add_subdirectory(model)
add_subdirectory(sim)
add_subdirectory(scenarios)
add_subdirectory(cluster)
add_subdirectory(python)
add_subdirectory(http)
add_subdirectory(machines)
add_subdirectory(building)
add_subdirectory(containers)
add_subdirectory(bench)
add_subdirectory(fuzz)
add_subdirectory(runner)  # This directory must be the last one.

ringlock_pytest(harness harness/harness_test.py)
ringlock_pytest(imports harness/imports_test.py)

# The layers of STYLE.md, the rules' own test, and that no planted bug ships.
set(layers_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/layers_test.py)
add_test(NAME layers COMMAND ${layers_test} sources ${PROJECT_SOURCE_DIR})
add_test(NAME layers_find_planted_violations COMMAND ${layers_test} planted)
set(jumbo_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/jumbo_test.py)
if(CMAKE_UNITY_BUILD)
  add_test(NAME jumbo_files COMMAND ${jumbo_test} sources ${PROJECT_BINARY_DIR})
else()
  ringlock_skipped_test(jumbo_files "this build is not a unity build")
endif()
add_test(NAME jumbo_files_find_planted_violations COMMAND ${jumbo_test} planted)
add_test(NAME lint_finds_planted_faults COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
set_tests_properties(lint_finds_planted_faults PROPERTIES SKIP_RETURN_CODE 77)
set(documents_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/documents_test.py)
add_test(NAME readme_names COMMAND ${documents_test} names)
add_test(NAME page_names COMMAND ${documents_test} pages)
add_test(NAME references COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/man/reference.py --check)
add_test(NAME lockctl_reference
  COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/man/lockctl_reference.py --check $<TARGET_FILE:lockctl>)
add_test(NAME metrics_reference COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/man/metrics_reference.py --check)
add_test(NAME file_names COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/file_names_test.py)
add_test(NAME rule_table COMMAND ${documents_test} rules)
add_test(NAME manual
  COMMAND ${documents_test} manual
    ${PROJECT_BINARY_DIR}/tools/man/pages $<TARGET_FILE:lockctl> $<TARGET_FILE:lockd>)
set_tests_properties(manual PROPERTIES SKIP_RETURN_CODE 77)
get_property(mutable_tests GLOBAL PROPERTY RINGLOCK_MUTABLE_TESTS)
if(NOT RINGLOCK_SANITIZE)
  add_test(NAME planted_bugs
    COMMAND nice ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs_test.py ${PROJECT_SOURCE_DIR}
      ${mutable_tests})
  set(shipped)
  foreach(target lockd lockctl lockbench evs_load liblock)
    list(APPEND shipped $<TARGET_FILE:${target}>)
  endforeach()
  add_test(NAME mutants_are_in_the_simulator_only
    COMMAND ${layers_test} mutants ${PROJECT_SOURCE_DIR} $<TARGET_FILE:ringlock-sim> ${shipped})
else()
  foreach(name planted_bugs planted_bugs_rules sim_canaries seal_checker_finds_mutants scenarios_find_mutants
      mutants_are_in_the_simulator_only)
    ringlock_skipped_test(${name} "this build has a sanitizer, and therefore no mutants")
  endforeach()
  ringlock_skipped_test(sim_links "the sanitizer of this build makes the test too slow")
endif()

# The rest of the short run, beside the unit tests, the scenarios and the simulator.
set_tests_properties(layers jumbo_files readme_names page_names references lockctl_reference metrics_reference file_names rule_table
  PROPERTIES LABELS short)
ringlock_short_pytests(building cluster containers http python)
add_custom_target(short_tests)
add_dependencies(short_tests installed unit_tests ringlock-scenario-plain ringlock-sim-plain
  relay demo_client evs_api evs_compat evs_members library_shell http_c_driver)

ringlock_full_test(new_compiler tests/building/new-compiler)
ringlock_full_test(sanitized_bad_input .ci/sanitize bad-input)
# The long run checks the daemons with the thread sanitizer.
ringlock_full_test(sanitized_threads sh -c "tools/build tsan liblock_test && build-tsan/tests/unit/liblock/liblock_test")
