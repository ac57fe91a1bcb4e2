# Processes that are a ring and nothing else.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
ringlock_program(ring_member SOURCES ring_member.cc LINKS evs evs_net)
add_test(NAME ring_of_processes
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/ring_test.py $<TARGET_FILE:ring_member>)

add_test(NAME ring_by_multicast
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/ring_test.py $<TARGET_FILE:ring_member> multicast)

# The judge of traces of real processes, and what it says of histories made by hand.
add_test(NAME evs_judge COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/evs_judge_test.py)

# The judge of histories of locks (docs/histories.md): by hand, and on many that are drawn.
add_test(NAME lock_judge COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lock_judge_test.py)
add_test(NAME lock_judge_random COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lock_judge_random_test.py)
add_test(NAME drill_report COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/partition_test.py report)
set_tests_properties(evs_judge lock_judge lock_judge_random drill_report PROPERTIES
  TIMEOUT 600
  ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1")

# A ring member in a program of its own, built from what is installed. FLAGS: a sanitized library needs a sanitized
# program.
set(example_flags)
if(RINGLOCK_SANITIZE)
  set(example_flags "-fsanitize=${RINGLOCK_SANITIZE}")
endif()
add_test(NAME chat
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.py chat
    ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER} ${example_flags})

# Resources that check fencing tokens, built from what is installed, too.
add_test(NAME fence_examples
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/fence_examples_test.py
    ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER} ${example_flags})
set_tests_properties(fence_examples PROPERTIES TIMEOUT 600)

# Programs that tests/cluster/evs_test.py runs.
ringlock_program(evs_api SOURCES evs_api.cc LINKS liblock)
ringlock_program(evs_compat SOURCES evs_compat.c LINKS libevs)

# What tools/demo recovery shows; the test of it builds it as a stranger would.
find_package(Threads REQUIRED)
file(GLOB journal_recovery CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/examples/journal_recovery/*.cc)
ringlock_program(journal_recovery SOURCES ${journal_recovery} LINKS liblock Threads::Threads)

# The shortest programs that hold a lock.
ringlock_program(long_job SOURCES ${PROJECT_SOURCE_DIR}/examples/long_job/long_job.cc LINKS liblock Threads::Threads)
ringlock_program(long_job_c SOURCES ${PROJECT_SOURCE_DIR}/examples/long_job/long_job.c LINKS liblock)

# A program that tests/cluster/promise_test.py runs. It exports a clock_gettime of its own to liblock.
ringlock_program(stalled_acquire SOURCES stalled_acquire.c LINKS liblock)
set_target_properties(stalled_acquire PROPERTIES ENABLE_EXPORTS TRUE)

# What older versions stored and sent: released_test.py, and a case of lockd_shell_test.
file(GLOB samples CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/released/*.tar.xz)
foreach(archive ${samples})
  file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${CMAKE_CURRENT_BINARY_DIR}/released)
endforeach()

# The tools against real daemons, and what a stranger does first.
if(TARGET lockd AND TARGET lockctl)
  add_test(NAME lockctl COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lockctl_test.py)
  add_test(NAME commands COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/commands_test.py)
  # Files with several tests.
  foreach(name agent workers)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/agent_test.py ${name})
  endforeach()
  foreach(name recovery why)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/recovery_test.py ${name})
  endforeach()
  foreach(name watch elect)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/watch_test.py ${name})
  endforeach()
  foreach(name transport keys)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/transport_test.py ${name})
  endforeach()
  foreach(group scripts logins)
    add_test(NAME lock_${group} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lock_scripts_test.py ${group})
  endforeach()
  add_test(NAME typed_words COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/typed_words_test.py words)
  add_test(NAME completion COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/typed_words_test.py completion)
  add_test(NAME released COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/released_test.py released)
  add_test(NAME released_update COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/released_test.py update)
  add_test(NAME released_programs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/released/programs ${PROJECT_BINARY_DIR}/released)
  set_tests_properties(released_programs PROPERTIES FIXTURES_SETUP released SKIP_RETURN_CODE 77 PROCESSORS 2)
  add_test(NAME promise COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/promise_test.py)
  set_tests_properties(released released_update promise PROPERTIES FIXTURES_REQUIRED released)
  set_tests_properties(released_update PROPERTIES SKIP_RETURN_CODE 77)
  foreach(name members members_guards rules setup python)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  endforeach()
  add_test(NAME lock_commands COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lock_commands_test.py)
  add_test(NAME barrier COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/barrier_test.py)
  add_test(NAME long_job COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.py long_job)
  add_test(NAME value_examples
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.py shared_value
      ${PROJECT_BINARY_DIR} ${CMAKE_C_COMPILER} ${CMAKE_CXX_COMPILER} ${example_flags})
  add_test(NAME consumers
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/examples_test.py consumers
      ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER} ${example_flags})
  add_test(NAME journal_recovery COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/journal_recovery_test.py)
  add_test(NAME journal_plants
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/journal_recovery_test.py plants
      ${PROJECT_BINARY_DIR} ${CMAKE_CXX_COMPILER} ${example_flags})
  add_test(NAME relay COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/relay_test.py)
  add_test(NAME relay_tcp COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/relay_tcp_test.py)
  add_test(NAME evs COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/evs_test.py)
  add_test(NAME evs_trace COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/evs_trace_test.py)
  add_test(NAME chaos COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/chaos --seconds 30)
  add_test(NAME demo_partition
    COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/tools/drill/partition.py --seconds 23
      --script ${PROJECT_SOURCE_DIR}/tools/drill/partition.script --report ${CMAKE_CURRENT_BINARY_DIR}/partition-report)
  # The same against other systems, if they are there (tools/install-deps --against NAME).
  foreach(system etcd redlock)
    add_test(NAME demo_against_${system}
      COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/partition_test.py against ${system})
    set_tests_properties(demo_against_${system} PROPERTIES SKIP_RETURN_CODE 77)
  endforeach()
  # The page of that demo, if there is a browser; and monitoring, if there is a Prometheus.
  add_test(NAME browser COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/partition_test.py browser)
  foreach(name web monitoring)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/web_test.py ${name})
  endforeach()
  foreach(name browser web monitoring)
    set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
  endforeach()
  add_test(NAME demo_recovery COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/tools/demos/demo_recovery.py)
  add_test(NAME demo COMMAND ${Python3_EXECUTABLE} ${PROJECT_SOURCE_DIR}/tools/demos/demo.py)
  add_test(NAME readme COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/../documents_test.py commands README.md)
  foreach(name locks barriers groups journal-recovery drop-ins)
    add_test(NAME tutorial_${name}
      COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/../documents_test.py commands docs/tutorials/${name}.md)
  endforeach()
  set_tests_properties(chaos demo_partition demo_against_etcd demo_against_redlock browser web monitoring
    agent workers elect lockctl commands released members members_guards recovery released_update rules python consumers lock_commands lock_scripts lock_logins typed_words barrier watch long_job value_examples journal_recovery
    journal_plants demo_recovery keys why transport relay
    relay_tcp evs evs_trace completion demo readme setup promise PROPERTIES
    TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  set_tests_properties(tutorial_locks tutorial_barriers tutorial_groups tutorial_journal-recovery tutorial_drop-ins PROPERTIES
    TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  # Their daemons have short time-outs, and are judged by what they lose without a fault. Or the planted faults show only
  # when all has its usual pace.
  set_tests_properties(chaos demo_partition demo_against_etcd demo_against_redlock browser journal_plants
    PROPERTIES RUN_SERIAL TRUE)
  add_test(NAME libcman COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/libcman_test.py)
  set_tests_properties(libcman PROPERTIES TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  add_test(NAME slow_disk COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/slow_disk_test.py)
  set_tests_properties(slow_disk PROPERTIES TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  add_test(NAME links COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/links_test.py)
  set_tests_properties(links PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  # Its healthy nodes must not be short of processor time, so it runs alone.
  add_test(NAME sick_nodes COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/sick_nodes_test.py)
  set_tests_properties(sick_nodes PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77 RUN_SERIAL TRUE
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  # The drop-ins for libdlm, and a real program that uses one, if it is there (tools/install-deps --ci).
  foreach(name libdlm lvmlockd ctdb pacemaker)
    add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
    set_tests_properties(${name} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
      ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  endforeach()
  # corosync's client libraries, with programs that only know the originals.
  add_test(NAME corosync COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/corosync_test.py)
  set_tests_properties(corosync PROPERTIES TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
endif()

# Bad input of every kind, each test with daemons of its own.
if(TARGET lockd AND TARGET lockctl)
  foreach(kind files datagram)
    add_test(NAME bad_input_${kind} COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/bad_input_test.py ${kind})
  endforeach()
  add_test(NAME bad_input_client COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/bad_input_client_test.py)
  foreach(kind files client datagram)
    set_tests_properties(bad_input_${kind} PROPERTIES TIMEOUT 600
      ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endif()
