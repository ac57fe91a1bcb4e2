# Mirrors the tree: one test program per folder.
add_subdirectory(liblock)

# Several test programs share these fixtures.
ringlock_library(test_ring MUTABLE SOURCES evs/test_ring.cc LINKS evs)
ringlock_library(test_cluster MUTABLE SOURCES lockd/test_cluster.cc LINKS lockd_core)
ringlock_library(ideal_evs MUTABLE SOURCES lockd/replica/ideal_evs.cc LINKS lockd_core doctest_main)
ringlock_compile_quickly(test_cluster ideal_evs)

ringlock_test(barrier_test MUTABLE
  SOURCES
    barrier/image_test.cc barrier/late_test.cc barrier/members_test.cc barrier/release_test.cc barrier/table_test.cc
  LINKS barrier)
ringlock_test(base_test SOURCES base/address_test.cc base/bytes_test.cc
    base/crc32c_test.cc
    base/random_test.cc
    base/near_word_test.cc
    base/histogram_test.cc
    base/key_set_test.cc
    base/last_words_test.cc LINKS base)
ringlock_test(dlm_test MUTABLE
  SOURCES
    dlm/deadlock_test.cc dlm/freeze_test.cc dlm/modes_test.cc dlm/ranges_test.cc dlm/rights_test.cc
    dlm/snapshot_test.cc dlm/table_test.cc
  LINKS dlm)
ringlock_test(evs_test MUTABLE
  SOURCES
    evs/codec_test.cc evs/candidates_test.cc
    evs/readmission_test.cc
    evs/congestion_test.cc
    evs/acquaintances_test.cc evs/packets_test.cc evs/passive_members_test.cc evs/ring_acknowledgement_test.cc
    evs/ring_faults_test.cc evs/ring_floor_test.cc evs/ring_flow_test.cc evs/ring_member_test.cc evs/ring_membership_test.cc evs/ring_recovery_test.cc
    evs/direct_acknowledgements_test.cc evs/ordering_test.cc evs/sequencer_test.cc evs/token_hold_test.cc evs/token_retention_test.cc
    evs/link_monitor_test.cc evs/sick_nodes_test.cc evs/stall_budget_test.cc evs/status_test.cc
  LINKS test_ring)
ringlock_test(evs_net_test
  SOURCES
    evs_net/address_test.cc
    evs_net/udp_socket_test.cc
    evs_net/alarm_test.cc
    evs_net/aead_test.cc
    evs_net/key_file_test.cc evs_net/handshake_test.cc evs_net/member_links_test.cc evs_net/member_test.cc evs_net/peer_test.cc evs_net/records_test.cc
  LINKS evs_net)
# The pure parts of examples/journal_recovery: records, places, replay, and the checker.
set(journal_recovery ${PROJECT_SOURCE_DIR}/examples/journal_recovery)
ringlock_test(examples_test
  SOURCES
    examples/journal_test.cc
    ${journal_recovery}/check.cc ${journal_recovery}/journal.cc)
ringlock_test(tools_test
  SOURCES
    tools/ancestry_test.cc tools/answers_test.cc tools/barriers_test.cc tools/cached_test.cc tools/duration_test.cc
    tools/name_test.cc
    tools/retention_test.cc
    tools/narrow_paths_test.cc
    tools/watch_json_test.cc
    tools/directory_test.cc
    tools/keys_test.cc tools/guard_test.cc
    tools/doctor_test.cc tools/health_test.cc tools/keeper_test.cc tools/lists_test.cc lockd/web/web_test.cc
    tools/cluster_file_test.cc tools/corosync_file_test.cc tools/screen_test.cc
    tools/joining_test.cc tools/options_test.cc tools/relay_test.cc tools/words_test.cc
  LINKS lockctl_parts relay_parts web_parts base)
ringlock_test(lockd_test MUTABLE
  SOURCES
    lockd/link_test.cc
    lockd/clients/access_rules_test.cc
    lockd/clients/cpg_rules_test.cc
    lockd/clients/fair_share_test.cc
    lockd/clients/group_pauses_test.cc
    lockd/clients/deadlock_patrol_test.cc
    lockd/clients/group_flow_test.cc
    lockd/clients/lock_times_test.cc
    lockd/clients/ring_queries_test.cc
    lockd/clients/instances_test.cc
    lockd/clients/process_groups_test.cc
    lockd/clients/gone_holders_test.cc
    lockd/clients/promise_test.cc
    lockd/clients/rights_test.cc
    lockd/clients/session_barriers_test.cc
    lockd/clients/session_locks_test.cc
    lockd/clients/sessions_test.cc
    lockd/clients/minimum_holds_test.cc
    lockd/clients/missed_result_test.cc
    lockd/clients/client_scheduler_test.cc
    lockd/clients/vote_quorum_test.cc
    lockd/clients/watchers_test.cc
    lockd/replica/own_commands_test.cc
    lockd/state/barriers_test.cc
    lockd/state/commands_test.cc
    lockd/state/history_test.cc
    lockd/state/locks_test.cc
    lockd/state/lockspaces_test.cc
    lockd/state/node_returns_test.cc
    lockd/state/sessions_test.cc
    lockd/state/state_test.cc
    lockd/daemon_test.cc
  LINKS test_cluster)
ringlock_test(lockd_load_test MUTABLE
  SOURCES
    lockd/backlog_test.cc
    lockd/clients/early_renewals_test.cc
    lockd/clients/load_test.cc
    lockd/state/absent_waiters_test.cc
    lockd/state/listing_test.cc
    lockd/state/purge_test.cc
  LINKS test_cluster)
ringlock_test(lockd_groups_test MUTABLE
  SOURCES lockd/clients/group_claims_test.cc lockd/clients/group_members_test.cc lockd/state/group_copies_test.cc
  LINKS test_cluster liblock_core)
ringlock_test(lockd_callers_test MUTABLE
  SOURCES lockd/clients/callers_test.cc lockd/web/cluster_tokens_test.cc
  LINKS test_cluster lockd_recovery web_gateway)
ringlock_test(gateway_test
  SOURCES lockd/web/gateway_test.cc lockd/web/session_relay_test.cc
  LINKS test_cluster web_gateway)
ringlock_test(lockd_steps_test MUTABLE
  SOURCES
    lockd/state/bounded_steps_test.cc
    lockd/state/every_table_loads_test.cc
    ${PROJECT_SOURCE_DIR}/tests/bench/worst_shapes.cc
  LINKS lockd_state)
ringlock_test(lockd_members_test MUTABLE
  SOURCES
    lockd/clients/member_requests_test.cc
    lockd/members/bans_test.cc
    lockd/members/address_book_test.cc
    lockd/members/neighbours_test.cc
    lockd/members/member_change_test.cc
    lockd/paths/sizes_test.cc
    lockd/replica/choice_by_sets_test.cc
    lockd/replica/members_random_test.cc
    lockd/replica/members_test.cc
  LINKS ideal_evs)
ringlock_test(lockd_migrate_test MUTABLE SOURCES lockd/migrate/migration_test.cc LINKS lockd_state)
ringlock_test(lockd_recovery_test MUTABLE
  SOURCES
    lockd/admin/recovery_check_test.cc
    lockd/clients/cached_tokens_test.cc
    lockd/replica/clocks_test.cc
    lockd/replica/relatives_test.cc
    lockd/replica/saved_table_test.cc
  LINKS ideal_evs test_cluster lockd_recovery)
ringlock_test(lockd_leases_test MUTABLE
  SOURCES
    lockd/clients/leases_test.cc
    lockd/clients/losses_test.cc
    lockd/clients/revocation_test.cc
    lockd/state/leases_test.cc
  LINKS test_cluster)
ringlock_test(lockd_holds_test MUTABLE
  SOURCES lockd/clients/stored_holds_test.cc lockd/replica/hold_log_test.cc lockd/state/hold_storage_test.cc
  LINKS test_cluster)
ringlock_test(lockd_http_test MUTABLE
  SOURCES lockd/clients/http_calls_test.cc lockd/state/http_barriers_test.cc
    lockd/state/http_test.cc
  LINKS test_cluster)
ringlock_test(lockd_failures_test MUTABLE
  SOURCES lockd/state/random_retention_test.cc lockd/state/recovery_test.cc lockd/state/retention_test.cc
    lockd/state/whole_failures_test.cc
  LINKS lockd_state)
ringlock_test(lockd_loss_test MUTABLE
  SOURCES lockd/clients/loss_detector_test.cc lockd/clients/retention_daemon_test.cc
    lockd/clients/vouching_test.cc lockd/clients/machines_test.cc
  LINKS test_cluster)
ringlock_test(lockd_replica_test MUTABLE
  SOURCES
    lockd/replica/ring_policy_test.cc
    lockd/replica/activation_test.cc
    lockd/replica/watches_test.cc
    lockd/replica/messages_test.cc
    lockd/replica/lease_test.cc
    lockd/record/record_test.cc
    lockd/replica/random_test.cc
    lockd/replica/slow_disk_test.cc
    lockd/replica/snapshot_test.cc
    lockd/replica/transition_test.cc
  LINKS ideal_evs)
ringlock_test(lockd_shell_test
  SOURCES
    lockd/admin/tunnels_test.cc
    lockd/agent_test.cc
    lockd/sent_before_test.cc
    lockd/shell/agents_test.cc
    lockd/shell/client_server_test.cc
    lockd/shell/config_test.cc
    lockd/shell/cpu_quota_test.cc
    lockd/shell/disk/record_migration_test.cc
    lockd/shell/disk/record_test.cc
    lockd/shell/disk/ring_log_file_test.cc
    lockd/shell/dlm_tree_test.cc
    lockd/shell/init_test.cc
    lockd/shell/start_check_test.cc
    lockd/shell/name_resolver_test.cc
    lockd/shell/unplanned_changes_test.cc
    lockd/shell/idle_memory_test.cc
    lockd/shell/busy_polling_test.cc
    lockd/shell/passive_mode_test.cc
    lockd/shell/log/log_test.cc
    lockd/tls_test.cc
  LINKS lockd_agent_parts)
target_link_options(lockd_shell_test PRIVATE -Wl,--wrap=mbedtls_ssl_set_verify)  # See lockd/tls_test.cc.
target_compile_definitions(lockd_shell_test PRIVATE
  RINGLOCK_SOURCE_DIR="${PROJECT_SOURCE_DIR}" RINGLOCK_SAMPLES="${PROJECT_BINARY_DIR}/tests/cluster/released")
