# `./tests/run` builds the target short_tests, and runs the tests with the label short. `./tests/run full` builds
# everything, and runs the whole suite. These functions register the tests that belong to only one of the two.

# ringlock_short_test(NAME COMMAND...)
#
# Registers the test short_NAME, which repeats a part of a larger test. It exists only in CTest's configuration Short,
# so that the full run does not do the same work twice.
function(ringlock_short_test name)
  add_test(NAME short_${name} COMMAND ${ARGN} CONFIGURATIONS Short)
  set_tests_properties(short_${name} PROPERTIES
    LABELS short TIMEOUT 900 SKIP_RETURN_CODE 77 ENVIRONMENT RINGLOCK_BUILD=${PROJECT_BINARY_DIR})
endfunction()

# ringlock_short_pytests(DIRECTORY...)
#
# Registers a test for each file of these directories that has cases with the mark `short`.
function(ringlock_short_pytests)
  foreach(directory ${ARGN})
    file(GLOB files CONFIGURE_DEPENDS ${directory}/*_test.py)
    foreach(file ${files})
      file(STRINGS ${file} marks REGEX "pytest\\.mark\\.short")
      if(marks)
        string(REGEX REPLACE ".*/(.*)_test\\.py" "${directory}_\\1" name ${file})
        ringlock_short_test(${name} ${PROJECT_SOURCE_DIR}/tests/pytest --verbose --durations=5 -m short ${file})
      endif()
    endforeach()
  endforeach()
endfunction()

# ringlock_full_test(NAME COMMAND...)
#
# Registers a test that makes a build of its own, and therefore runs alone. It exists only in the configuration Full.
function(ringlock_full_test name)
  add_test(NAME ${name} COMMAND ${ARGN} CONFIGURATIONS Full WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES RUN_SERIAL TRUE TIMEOUT 3600 SKIP_RETURN_CODE 77)
endfunction()
