# Processes that are a ring and nothing else.
ringlock_program(ring_member SOURCES ring_member.cc LINKS evs evs_net)
ringlock_pytest(ring_of_processes ring_test.py -k "not multicast")
ringlock_pytest(ring_by_multicast ring_test.py -k multicast)

# The judges of traces and of lock histories (docs/internals/histories.md), and the report of a drill.
foreach(name evs_judge lock_judge lock_judge_random)
  ringlock_pytest(${name} ${name}_test.py)
endforeach()
ringlock_pytest(drill_report partition_test.py -k "not browser and not test_against")

# These tests build examples against the installed files. A sanitized library needs a sanitized program.
set(toolchain RINGLOCK_CC=${CMAKE_C_COMPILER} RINGLOCK_CXX=${CMAKE_CXX_COMPILER})
if(RINGLOCK_SANITIZE)
  list(APPEND toolchain RINGLOCK_EXAMPLE_FLAGS=-fsanitize=${RINGLOCK_SANITIZE})
endif()
ringlock_pytest(chat examples_test.py -k test_chat ENVIRONMENT ${toolchain})
ringlock_pytest(fence_examples fence_examples_test.py ENVIRONMENT ${toolchain})

# Programs that tests/cluster/evs_test.py runs.
ringlock_program(evs_api SOURCES evs_api.cc LINKS liblock)
ringlock_program(evs_compat SOURCES evs_compat.c LINKS libevs)

ringlock_program(evs_members SOURCES evs_members.cc LINKS liblock Threads::Threads)
ringlock_pytest(evs_members evs_members_test.py)
set_tests_properties(evs_members PROPERTIES FIXTURES_REQUIRED released)

# What tools/demo recovery shows; the test of it builds it as a stranger would.
find_package(Threads REQUIRED)
file(GLOB journal_recovery CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/examples/journal_recovery/*.cc)
ringlock_program(journal_recovery SOURCES ${journal_recovery} LINKS liblock Threads::Threads)

# The shortest programs that hold a lock.
ringlock_program(long_job SOURCES ${PROJECT_SOURCE_DIR}/examples/long_job/long_job.cc LINKS liblock Threads::Threads)
ringlock_program(long_job_c SOURCES ${PROJECT_SOURCE_DIR}/examples/long_job/long_job.c LINKS liblock)
ringlock_program(replicated_store SOURCES ${PROJECT_SOURCE_DIR}/examples/replicated_store/store.cc LINKS liblock)

# A program that tests/cluster/promise_test.py runs. It exports a clock_gettime of its own to liblock.
ringlock_program(stalled_acquire SOURCES stalled_acquire.c LINKS liblock)
set_target_properties(stalled_acquire PROPERTIES ENABLE_EXPORTS TRUE)

# A holder whose memory can run out, and a library that slows the clocks, for holder_faults_test.py.
ringlock_program(watchful_holder SOURCES watchful_holder.cc LINKS liblock)
add_library(slewed_clock MODULE slewed_clock.c)
ringlock_pytest(holder_faults holder_faults_test.py)

# What older versions stored and sent: released_test.py, and a case of lockd_shell_test.
file(GLOB samples CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/released/*.tar.xz)
foreach(archive ${samples})
  file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${CMAKE_CURRENT_BINARY_DIR}/released)
endforeach()

foreach(name addresses agent_admin bad_input_client barrier commands corosync corosync_files corosync_keys corosync_order
    corosync_quorum cpu_quota ctdb evs evs_trace fencing_tokens format_hold job_limits join key_rotation
    background labels
    libcman libdlm links lock_commands lockctl lost_majority lvmlockd members members_guards promise python relay relay_tcp rules
    alerts names passive planned_stop setup slow_disk startup stored_holds waits)
  ringlock_pytest(${name} ${name}_test.py)
endforeach()

# Makes two CTest tests of one file: MARKED runs the tests with the mark, and NAME runs all others.
function(ringlock_pytest_pair name marked file mark)
  ringlock_pytest(${name} ${file} -m "not ${mark}")
  ringlock_pytest(${marked} ${file} -m ${mark} ${ARGN})
endfunction()
ringlock_pytest_pair(agent workers agent_test.py workers)
ringlock_pytest_pair(bad_input_files bad_input_datagram bad_input_test.py datagram)
ringlock_pytest_pair(lock_scripts lock_logins lock_scripts_test.py logins)
ringlock_pytest_pair(recovery why recovery_test.py why)
ringlock_pytest_pair(released released_update released_test.py update)
ringlock_pytest_pair(transport keys transport_test.py keys)
ringlock_pytest_pair(typed_words completion typed_words_test.py completion)
ringlock_pytest_pair(watch elect watch_test.py elect)
ringlock_pytest_pair(web monitoring web_test.py monitoring)
# The planted faults show only when everything runs at its usual pace.
ringlock_pytest_pair(journal_recovery journal_plants journal_recovery_test.py plants SERIAL ENVIRONMENT ${toolchain})

ringlock_pytest(migration migration_test.py)
ringlock_pytest(live_page live_page_test.py)
ringlock_pytest(absences absences_test.py)
ringlock_pytest(long_load long_load_test.py)
ringlock_pytest(lockspaces lockspaces_test.py)
ringlock_pytest(leases leases_test.py -k "not full_length")
ringlock_pytest(revoke revoke_test.py)
ringlock_program(library_shell SOURCES library_shell.cc LINKS liblock Threads::Threads)
ringlock_program(many_locks SOURCES many_locks.cc LINKS liblock libdlm)
foreach(name bank unattended fencer fencer_core group_demo group_faults group_members group_writes library_ranges
    library_recovery many_locks)
  ringlock_pytest(${name} ${name}_test.py -m "not long")
endforeach()
ringlock_pytest(doctor doctor_test.py -m "not long")
ringlock_pytest(procedures procedures_test.py -m "not long")
ringlock_pytest(retention retention_test.py -m "not long")
ringlock_pytest(failures failures_test.py -m "not long")
ringlock_pytest(pacemaker_guard pacemaker_test.py -k guard)
ringlock_pytest(pacemaker pacemaker_test.py -k "not guard")
ringlock_pytest(long_job examples_test.py -k test_long_job)
ringlock_pytest(value_examples examples_test.py -k test_shared_value ENVIRONMENT ${toolchain})
ringlock_pytest(consumers examples_test.py -k test_consumers ENVIRONMENT ${toolchain})

add_test(NAME released_programs COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/released/programs ${PROJECT_BINARY_DIR}/released)
set_tests_properties(released_programs PROPERTIES FIXTURES_SETUP released SKIP_RETURN_CODE 77 PROCESSORS 2 TIMEOUT 7200)
set_tests_properties(released released_update promise absences leases revoke retention failures
  doctor format_hold group_faults group_members library_ranges long_load planned_stop procedures
  group_writes migration unattended
  PROPERTIES FIXTURES_REQUIRED released)

# These tests run alone. Their daemons have short time-outs, and a lock that is lost without a fault is an error.
ringlock_pytest(sick_nodes sick_nodes_test.py SERIAL)
ringlock_pytest(flood flood_test.py SERIAL)
ringlock_pytest(browser partition_test.py -m browser SERIAL)
foreach(system etcd redlock)
  ringlock_pytest(demo_against_${system} partition_test.py -k "test_against and ${system}" SERIAL)
endforeach()

# Programs for people, which are run as people run them.
function(ringlock_script_test name script)
  add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/tools/python ${PROJECT_SOURCE_DIR}/${script} ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 600
    ENVIRONMENT "RINGLOCK_BUILD=${PROJECT_BINARY_DIR};PYTHONDONTWRITEBYTECODE=1")
endfunction()
if(RINGLOCK_SANITIZE)
  set(chaos_load --greedy-locks 1000)  # A sanitized daemon is too slow for the full load.
endif()
ringlock_script_test(chaos tests/cluster/chaos --seconds 30 ${chaos_load})
ringlock_script_test(chaos_beside_release tests/cluster/chaos --seconds 30 --seed 2 --released-nodes 2 ${chaos_load})
ringlock_script_test(demo_partition tools/drill/partition.py --seconds 23
  --script ${PROJECT_SOURCE_DIR}/tools/drill/partition.script --report ${CMAKE_CURRENT_BINARY_DIR}/partition-report)
set_tests_properties(chaos chaos_beside_release demo_partition PROPERTIES RUN_SERIAL TRUE)
set_tests_properties(chaos chaos_beside_release PROPERTIES FIXTURES_REQUIRED released)
ringlock_script_test(demo tools/demos/demo.py)
ringlock_script_test(demo_recovery tools/demos/demo_recovery.py)

# The commands of the tutorials.
ringlock_pytest(tutorial_masking tutorials_test.py -k masking)
foreach(name locks barriers groups journal-recovery shared-file drop-ins)
  ringlock_pytest(tutorial_${name} tutorials_test.py -k ${name})
endforeach()
