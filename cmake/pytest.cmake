# ringlock_pytest(NAME FILE [PYTEST-ARGUMENT...] [TIMEOUT SECONDS] [SERIAL] [ENVIRONMENT VARIABLE=VALUE...])
#
# Registers the tests in FILE as the CTest test NAME. Arguments such as `-k WORDS` or `-m MARK` select some of them.
# The time limit is 600 seconds unless TIMEOUT is given, and a SERIAL test runs alone. CTest reports the test as skipped
# if pytest has skipped everything that was selected.
#
# tests/pytest looks for pytest when the test runs, so Ringlock can be configured and built without it.
function(ringlock_pytest name file)
  cmake_parse_arguments(PARSE_ARGV 2 arg "SERIAL" "TIMEOUT" "ENVIRONMENT")
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 600)
  endif()
  get_filename_component(file ${file} ABSOLUTE)
  add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/tests/pytest --verbose --durations=5 ${file} ${arg_UNPARSED_ARGUMENTS})
  set(environment RINGLOCK_BUILD=${PROJECT_BINARY_DIR} ${arg_ENVIRONMENT})
  set_tests_properties(${name} PROPERTIES
    TIMEOUT ${arg_TIMEOUT} RUN_SERIAL ${arg_SERIAL} SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}")
endfunction()
