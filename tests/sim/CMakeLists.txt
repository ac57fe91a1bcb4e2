# Checks of sealing, and the fake cryptography of the simulator.
ringlock_library(sim_seal_checker MUTABLE SOURCES seal_checker.cc LINKS evs_net)
ringlock_test(seal_checker_test SOURCES seal_checker_test.cc LINKS sim_seal_checker)
if(NOT RINGLOCK_SANITIZE)
  ringlock_program(seal_checker_test_mutable MUTABLE SOURCES seal_checker_test.cc LINKS sim_seal_checker doctest_main)
  ringlock_compile_quickly(seal_checker_test_mutable)
  set(seal_mutants
    seal_replay_window_before_authentication
    seal_no_replay_window
    seal_nonce_reset_at_subkey
    seal_tag_ignored
    seal_old_boot_accepted
    seal_any_answer_proves
    seal_offered_to_all
    seal_offered_to_strangers)
endif()
foreach(mutant ${seal_mutants})
  add_test(NAME seal_checker_finds_${mutant} COMMAND seal_checker_test_mutable)
  set_tests_properties(seal_checker_finds_${mutant} PROPERTIES ENVIRONMENT SEAL_MUTANT=${mutant})
endforeach()

# The judge of the ring: needs the types of evs, none of its code.
add_library(sim_evs_checker STATIC evs_checker.cc evs_history.cc evs_order.cc)
target_link_libraries(sim_evs_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(evs_checker_test SOURCES evs_checker_test.cc LINKS sim_evs_checker)

# The judge of locks and replicas: needs the types of dlm and evs, none of their code.
add_library(sim_lock_checker STATIC
  lock_absences.cc lock_beliefs.cc lock_checker.cc lock_epochs.cc lock_holds.cc lock_order.cc lock_queues.cc
  lock_failures.cc lock_results.cc lock_retention.cc lock_revocations.cc lock_spaces.cc lock_values.cc)
target_link_libraries(sim_lock_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(lock_checker_test SOURCES lock_checker_test.cc LINKS sim_lock_checker)

# The judge of barriers, in the order that the judge of locks finds.
add_library(sim_barrier_checker STATIC barrier_checker.cc barrier_order.cc barrier_rounds.cc barrier_told.cc)
target_link_libraries(sim_barrier_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(barrier_checker_test SOURCES barrier_checker_test.cc LINKS sim_barrier_checker)

# The checker of the healthy majority.
add_library(sim_majority_checker STATIC majority_checker.cc)
target_link_libraries(sim_majority_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(majority_checker_test SOURCES majority_checker_test.cc LINKS sim_majority_checker)

# The checker of leases and of the length of waits.
add_library(sim_lease_checker STATIC lease_checker.cc)
target_link_libraries(sim_lease_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(lease_checker_test SOURCES lease_checker_test.cc LINKS sim_lease_checker)

# HTTP clients and servers around the product's gateway, and their checker.
ringlock_library(sim_http MUTABLE
  SOURCES http_checker.cc http_client.cc http_client_script.cc http_network.cc http_server.cc
  LINKS web_gateway sim_lease_checker sim_lock_checker)
ringlock_compile_quickly(sim_http)

# The checkers of a group's streams and states.
add_library(sim_group_checker STATIC
  group_event_checker.cc group_promise_checker.cc group_state_checker.cc group_stream_checker.cc)
target_link_libraries(sim_group_checker PUBLIC base PRIVATE ringlock_warnings)
ringlock_test(group_checker_test SOURCES group_checker_test.cc LINKS sim_group_checker liblock_group)

# Programs around the product's group members.
ringlock_library(sim_groups MUTABLE
  SOURCES
    group_churn.cc group_end_checker.cc group_raw_program.cc group_play.cc group_process.cc group_program.cc group_program_script.cc
    group_trace.cc
  LINKS sim_group_checker liblock_core sim_plans)
ringlock_compile_quickly(sim_group_checker sim_groups)

# The choice of aimed faults, and the fault plans of the workloads with unhealthy nodes.
add_library(sim_plans STATIC
  aim.cc dead_link_plans.cc fault_plan.cc outage_plans.cc sick_plans.cc slow_plans.cc staged_plans.cc)
target_link_libraries(sim_plans PUBLIC base PRIVATE ringlock_warnings)

# The planted bugs by name. What links a mutable library links this.
add_library(sim_mutants STATIC mutants.cc)
target_link_libraries(sim_mutants PRIVATE base ringlock_warnings)
target_compile_definitions(sim_mutants PRIVATE RINGLOCK_MUTABLE)

# The clocks that leases of the simulated world rest upon.
ringlock_test(virtual_clock_test SOURCES virtual_clock_test.cc LINKS base)

# The simulated world and its programs.
ringlock_library(sim_world MUTABLE
  SOURCES
    agents.cc aimed_faults.cc barrier_script.cc client.cc client_hoard.cc client_probe.cc client_script.cc
    client_timeouts.cc clients.cc disk.cc faults.cc files.cc lasting_partition.cc liars.cc lossy_ring.cc machine.cc
    format_holds.cc members.cc network.cc observe.cc process_checker.cc process_play.cc read_barriers.cc run_options.cc
    sick_nodes.cc traits.cc users.cc wire_tap.cc world.cc bans.cc disasters.cc leases.cc revocations.cc http.cc
    client_ranges.cc client_recovery.cc storage.cc programs.cc restarts.cc saved_table_checker.cc ballast.cc
    work_checker.cc work_counter.cc renewal_checker.cc renewals.cc recovery.cc read_copies.cc caller_checker.cc
    caller_play.cc declines.cc hold_checker.cc holds.cc
  LINKS
    lockd_core liblock_core sim_mutants sim_barrier_checker sim_evs_checker sim_lock_checker sim_seal_checker
    sim_lease_checker sim_majority_checker sim_plans sim_http sim_groups lockd_recovery)

# ringlock-sim links the mutable variants, so it can switch planted bugs in and aim faults at rare moments.
# ringlock-sim-plain links the ordinary cores, which the short run has compiled anyway.
ringlock_program(ringlock-sim MUTABLE SOURCES runner.cc sim_main.cc LINKS sim_world)
ringlock_program(ringlock-sim-plain SOURCES runner.cc sim_main.cc LINKS sim_world)
ringlock_compile_quickly(ringlock-sim ringlock-sim-plain)

# ringlock-sim-counted also checks the work of each call into a daemon, which nearly halves its speed. The linker takes
# these objects instead of the members of the mutable libraries.
if(NOT RINGLOCK_SANITIZE)
  ringlock_program(ringlock-sim-counted MUTABLE SOURCES runner.cc sim_main.cc
    LINKS barrier_counted dlm_counted lockd_state_counted lockd_replica_counted lockd_core_counted sim_world)
  ringlock_compile_quickly(ringlock-sim-counted)
endif()

# The simulator as a test. In each run, the workloads http, storage, groups and updates get at least a third of its time,
# because they cover the newest code and have no share of the default mix.
ringlock_short_test(sim_seeds $<TARGET_FILE:ringlock-sim-plain> --seeds 1-200)
set(short_workloads recovery http storage groups updates restarts members barriers sick onset lossy outages slow staged links callers declines holds)
set(short_seeds     40       60   70      100    30      60       20      20       1    5     1     10      1    16     20    30      30       20)
foreach(workload count IN ZIP_LISTS short_workloads short_seeds)
  ringlock_short_test(sim_${workload} $<TARGET_FILE:ringlock-sim-plain> --workload ${workload} --seeds 1-${count})
endforeach()

# Under sanitizers a seed costs many times more.
set(seeds 2000)
set(workload_seeds 400)
set(newest_seeds 800)
set(planned_seeds 6)
set(onset_seeds 100)
set(update_seeds 400)
set(staged_seeds 16)
if(RINGLOCK_SANITIZE)
  set(seeds 100)
  set(workload_seeds 40)
  set(newest_seeds 40)
  set(update_seeds 40)
  set(planned_seeds 1)
  set(onset_seeds 10)
  set(staged_seeds 4)
endif()
# These runs keep every processor busy, and must not delay the real processes of other tests.
set(sim_test nice ${CMAKE_CURRENT_SOURCE_DIR}/sim_test.py $<TARGET_FILE:ringlock-sim>)
add_test(NAME sim_seeds COMMAND ${sim_test} seeds ${seeds})
add_test(NAME sim_members COMMAND ${sim_test} members ${workload_seeds})
add_test(NAME sim_barriers COMMAND ${sim_test} barriers ${workload_seeds})
add_test(NAME sim_http COMMAND ${sim_test} http ${newest_seeds})
add_test(NAME sim_storage COMMAND ${sim_test} storage ${newest_seeds})
add_test(NAME sim_groups COMMAND ${sim_test} groups ${newest_seeds})
add_test(NAME sim_callers COMMAND ${sim_test} callers ${workload_seeds})
add_test(NAME sim_declines COMMAND ${sim_test} declines ${workload_seeds})
add_test(NAME sim_holds COMMAND ${sim_test} holds ${workload_seeds})
add_test(NAME sim_updates COMMAND ${sim_test} updates ${update_seeds})
add_test(NAME sim_restarts COMMAND ${sim_test} restarts ${newest_seeds})
add_test(NAME sim_backlogs COMMAND ${sim_test} backlogs ${newest_seeds})
add_test(NAME sim_recovery COMMAND ${sim_test} recovery ${workload_seeds})
add_test(NAME sim_loads COMMAND ${sim_test} loads ${workload_seeds})
add_test(NAME sim_sick COMMAND ${sim_test} sick ${planned_seeds})
add_test(NAME sim_onset COMMAND ${sim_test} onset ${onset_seeds})
add_test(NAME sim_lossy COMMAND ${sim_test} lossy ${planned_seeds})
add_test(NAME sim_outages COMMAND ${sim_test} outages ${onset_seeds})
add_test(NAME sim_slow COMMAND ${sim_test} slow ${planned_seeds})
add_test(NAME sim_staged COMMAND ${sim_test} staged ${staged_seeds})
add_test(NAME sim_replay COMMAND ${sim_test} replay)
add_test(NAME sim_usage COMMAND ${sim_test} usage)
add_test(NAME sim_loss COMMAND ${sim_test} loss)
if(NOT RINGLOCK_SANITIZE)
  add_test(NAME sim_links COMMAND ${sim_test} links 1)
  add_test(NAME sim_ballast
    COMMAND nice ${CMAKE_CURRENT_SOURCE_DIR}/sim_test.py $<TARGET_FILE:ringlock-sim-counted> ballast 8)
  set_tests_properties(sim_links sim_ballast PROPERTIES PROCESSORS 2)
  add_test(NAME sim_canaries COMMAND ${sim_test} canaries)
  add_test(NAME planted_bugs_rules
    COMMAND ${Python3_EXECUTABLE} -B -m mutants.rules_test ${PROJECT_BINARY_DIR} $<TARGET_FILE:table_vs_model_test_mutable>
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests)
endif()
set_tests_properties(sim_seeds sim_members sim_barriers sim_http sim_sick sim_onset sim_outages sim_slow sim_staged
  sim_callers sim_declines sim_holds sim_recovery sim_storage sim_groups sim_updates sim_restarts sim_backlogs sim_loads sim_lossy
  PROPERTIES TIMEOUT 1200 PROCESSORS 2)
