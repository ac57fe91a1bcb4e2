ringlock_program(http_c_driver SOURCES drivers/driver.c LINKS liblock)
foreach(name access api limits)
  ringlock_pytest(http_${name} ${name}_test.py)
endforeach()
set_tests_properties(http_access PROPERTIES FIXTURES_REQUIRED released)

# These files share one installation of the clients.
ringlock_pytest(http_clients conformance_test.py ${CMAKE_CURRENT_SOURCE_DIR}/counter_test.py
  ${CMAKE_CURRENT_SOURCE_DIR}/installed_test.py ${CMAKE_CURRENT_SOURCE_DIR}/interfaces_test.py TIMEOUT 1200)
set_tests_properties(http_clients PROPERTIES FIXTURES_REQUIRED released)
