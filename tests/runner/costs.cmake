# The rough duration of the long tests, in seconds. CTest starts them first, so that a run does not end by waiting for one.
set_tests_properties(planted_bugs released_programs PROPERTIES COST 600)
set_tests_properties(http_clients http_deadlines http_interfaces http_failover PROPERTIES COST 120)
set_tests_properties(http_calls http_counter http_expiry http_go http_installed http_java http_node http_proxies
  http_server http_sessions PROPERTIES COST 45)
set_tests_properties(machines_lockd_unit commands sim_seeds machines_restart lost_majority PROPERTIES COST 150)
set_tests_properties(evs_trace ctdb machines_manual PROPERTIES COST 100)
set_tests_properties(join lock_judge_random lvmlockd machines_jobs machines_corosync_switch members_guards monitoring
  machines_operating journal_recovery absences lock_scripts key_rotation PROPERTIES COST 70)
set_tests_properties(released consumers machines_released_packages promise agent_admin
  relay lockctl corosync members bad_input_client web evs barrier released_update PROPERTIES COST 50)
set_tests_properties(liblock_test lockd_shell_test evs_net_test table_vs_model_test sim_staged sim_replay PROPERTIES COST 20)
