foreach(name long_run releases skips)
  ringlock_pytest(runner_${name} ${name}_test.py)
endforeach()

# CTest reads this directory last, so the file can name the tests of all others.
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_SOURCE_DIR}/costs.cmake)
