ringlock_program(http_c_driver SOURCES drivers/driver.c LINKS liblock)
add_library(no_threads MODULE drivers/no_threads.c)
target_link_libraries(no_threads PRIVATE ${CMAKE_DL_LIBS})
foreach(name access api limits server session_barriers sessions)
  ringlock_pytest(http_${name} ${name}_test.py)
endforeach()

# These tests share one installation of the clients, which the first of them builds.
foreach(name callers calls counter expiry failover installed interfaces proxies go java node
    losses refusals resolver shortages shutdown)
  ringlock_pytest(http_${name} ${name}_test.py -m "not long" TIMEOUT 900)
endforeach()
foreach(name environment holders labels max_hold several_names shared_sessions stand_in start_pages stored_holds)
  ringlock_pytest(http_${name} ${name}_test.py TIMEOUT 900)
endforeach()
ringlock_pytest(http_retained retained_test.py -m "not long")
ringlock_pytest(http_clients conformance_test.py -k "not no_grant_comes" TIMEOUT 900)
ringlock_pytest(http_deadlines conformance_test.py -k no_grant_comes TIMEOUT 900)

set_tests_properties(http_interfaces http_max_hold http_several_names http_shared_sessions
  PROPERTIES FIXTURES_REQUIRED released)
