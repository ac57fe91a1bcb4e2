# doctest's main takes seconds to compile, so it is compiled once.
add_library(doctest_main STATIC doctest_main.cc)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
include(${PROJECT_SOURCE_DIR}/cmake/pytest.cmake)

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

if(TARGET lockd AND TARGET lockctl)
  ringlock_pytest(harness harness/harness_test.py)
endif()

# The layers of STYLE.md, the rules' own test, and that no planted bug ships.
set(layers_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/layers_test.py)
add_test(NAME layers COMMAND ${layers_test} sources ${PROJECT_SOURCE_DIR})
add_test(NAME layers_find_planted_violations COMMAND ${layers_test} planted)
set(jumbo_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/jumbo_test.py)
if(CMAKE_UNITY_BUILD)
  add_test(NAME jumbo_files COMMAND ${jumbo_test} sources ${PROJECT_BINARY_DIR})
endif()
add_test(NAME jumbo_files_find_planted_violations COMMAND ${jumbo_test} planted)
add_test(NAME lint_finds_planted_faults COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
set_tests_properties(lint_finds_planted_faults PROPERTIES SKIP_RETURN_CODE 77)
set(documents_test ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/documents_test.py)
add_test(NAME readme_names COMMAND ${documents_test} names)
add_test(NAME references COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/tools/man/reference.py --check)
add_test(NAME file_names COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/file_names_test.py)
add_test(NAME rule_table COMMAND ${documents_test} rules)
add_test(NAME manual
  COMMAND ${documents_test} manual
    ${PROJECT_BINARY_DIR}/tools/man/pages $<TARGET_FILE:lockctl> $<TARGET_FILE:lockd>)
set_tests_properties(manual PROPERTIES SKIP_RETURN_CODE 77)
get_property(mutable_tests GLOBAL PROPERTY RINGLOCK_MUTABLE_TESTS)
if(NOT RINGLOCK_SANITIZE)
  add_test(NAME planted_bugs
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/planted_bugs_test.py ${PROJECT_SOURCE_DIR}
      ${mutable_tests})
endif()
set(shipped)
foreach(target lockd lockctl lockbench evs_load liblock)
  if(TARGET ${target})
    list(APPEND shipped $<TARGET_FILE:${target}>)
  endif()
endforeach()
if(TARGET ringlock-sim AND shipped)
  add_test(NAME mutants_are_in_the_simulator_only
    COMMAND ${layers_test} mutants ${PROJECT_SOURCE_DIR} $<TARGET_FILE:ringlock-sim> ${shipped})
endif()
