# The daemon's decisions: pure, linked by the daemon and by the simulator. One file a line, sorted.
ringlock_library(lockd_state MUTABLE COUNTED
  SOURCES
    members/address_book.cc
    members/ancestry.cc
    members/member_change.cc
    members/member_set.cc
    members/membership.cc
    members/neighbours.cc
    members/notice.cc
    members/relatives.cc
    migrate/format1_record.cc
    migrate/migration.cc
    record/epoch.cc
    record/record.cc
    record/set_codec.cc
    record/set_record.cc
    state/barrier_rules.cc
    state/barrier_uses.cc
    state/command.cc
    state/consistency.cc
    state/failures.cc
    state/group_copies.cc
    state/hold_rules.cc
    state/hold_storage.cc
    state/http_rules.cc
    state/http_sessions.cc
    state/image_loader.cc
    state/image_writer.cc
    state/lease_rules.cc
    state/lease_terms.cc
    state/limit_advice.cc
    state/locks.cc
    state/lockspace_rules.cc
    state/lockspace_table.cc
    state/machine_rules.cc
    state/machines.cc
    state/members_only.cc
    state/minimum_holds.cc
    state/node_boots.cc
    state/node_return_rules.cc
    state/orphan_rules.cc
    state/recovery_rules.cc
    state/retention_rules.cc
    state/revocation_rules.cc
    state/rights.cc
    state/session_table.cc
    state/state.cc
    state/state_queries.cc
    state/stored_results.cc
    state/users.cc
  LINKS base dlm barrier liblock_protocol)
ringlock_library(lockd_replica MUTABLE COUNTED
  SOURCES
    replica/activation.cc
    replica/choice.cc
    replica/choice_by_sets.cc
    replica/config.cc
    replica/expiry.cc
    replica/hold_keeper.cc
    replica/hold_log.cc
    replica/hold_restoration.cc
    replica/hold_timers.cc
    replica/impl.cc
    replica/lease.cc
    replica/member_advice.cc
    replica/orderly_stop.cc
    replica/own_commands.cc
    replica/replica.cc
    replica/restart.cc
    replica/ring_channel.cc
    replica/ring_members.cc
    replica/ring_message.cc
    replica/round.cc
    replica/saved_table.cc
    replica/session_checks.cc
    replica/snapshot_transfer.cc
    replica/status.cc
    replica/stop_announcements.cc
    replica/table.cc
    replica/table_reports.cc
    replica/table_transfer.cc
    replica/table_wait.cc
    replica/token_ceiling.cc
    replica/united.cc
  LINKS lockd_state evs)
ringlock_library(lockd_core MUTABLE COUNTED
  SOURCES
    agent_link/link.cc
    clients/access/access_rules.cc
    clients/access/permissions.cc
    clients/admin/caller_queries.cc
    clients/admin/member_requests.cc
    clients/admin/wait_ends.cc
    clients/cache/lending.cc
    clients/cache/placeholders.cc
    clients/cache/rights.cc
    clients/clients.cc
    clients/connections/client_connection.cc
    clients/connections/client_scheduler.cc
    clients/connections/connections.cc
    clients/copies/copy_clients.cc
    clients/copies/copy_proofs.cc
    clients/copies/copy_queries.cc
    clients/copies/group_claims.cc
    clients/copies/own_copies.cc
    clients/corosync/corosync_clients.cc
    clients/corosync/vote_quorum.cc
    clients/groups/group_flow.cc
    clients/groups/instance_clients.cc
    clients/groups/instances.cc
    clients/groups/message_router.cc
    clients/http/http_calls.cc
    clients/http/http_results.cc
    clients/locks/barrier_outcomes.cc
    clients/locks/deadlock_patrol.cc
    clients/locks/missed_result.cc
    clients/locks/news.cc
    clients/locks/refusal_advice.cc
    clients/locks/requests.cc
    clients/locks/waits.cc
    clients/queries/lease_queries.cc
    clients/queries/outsiders.cc
    clients/queries/queries.cc
    clients/queries/retention_queries.cc
    clients/queries/ring_queries.cc
    clients/queries/watchers.cc
    clients/recovery/fencing_targets.cc
    clients/recovery/notes.cc
    clients/recovery/vouching.cc
    clients/sessions/answers.cc
    clients/sessions/early_renewals.cc
    clients/sessions/lapse_detector.cc
    clients/sessions/loss_detector.cc
    clients/sessions/losses.cc
    clients/sessions/session_leases.cc
    clients/sessions/sessions.cc
    clients/sessions/slots.cc
    clients/sessions/user_queues.cc
    backlog.cc
    daemon.cc
    paths/sizes.cc
  LINKS lockd_replica)

# The decisions of lockctl recover and lockctl callers, which the simulator runs too.
ringlock_library(lockd_recovery MUTABLE SOURCES admin/caller_command.cc admin/recovery_check.cc LINKS base)

# The certificates and the TLS that both the daemon and lockctl use.
ringlock_library(lockd_authority
  SOURCES shell/tls/derived_key.cc admin/inspection.cc admin/agent_page.cc admin/operations.cc shell/tls/psk_tls.cc shell/tls/authority.cc LINKS base mbedtls)

# The notifications of systemd, which all daemons send.
ringlock_library(lockd_systemd SOURCES systemd/service_manager.cc LINKS base)

# The daemon's adapters (files, sockets, clocks) and its program.
ringlock_library(lockd_shell
  SOURCES
    admin/tunnels.cc
    shell/admin/administration.cc
    shell/admin/members_file.cc
    shell/admin/node_secrets.cc
    shell/admin/recovery.cc
    shell/agents/agent_listener.cc
    shell/agents/certificate_renewals.cc
    shell/agents/handshake_thread.cc
    shell/agents/handshakes.cc
    shell/background.cc
    shell/client_server.cc
    shell/config.cc
    shell/config_overrides.cc
    shell/config_table.cc
    shell/cpu_quota.cc
    shell/dev_gateway.cc
    shell/dev_node.cc
    shell/disk/disk_probe.cc
    shell/disk/disk_writer.cc
    shell/disk/hold_store.cc
    shell/disk/marked_file.cc
    shell/disk/note_folder.cc
    shell/disk/record_file.cc
    shell/disk/record_migration.cc
    shell/disk/record_store.cc
    shell/disk/ring_log_file.cc
    shell/disk/saved_table_file.cc
    shell/dlm_tree.cc
    shell/idle_memory.cc
    shell/init.cc
    shell/inspector.cc
    shell/inventory.cc
    shell/log/event_log.cc
    shell/log/evs_trace.cc
    shell/log/link_log.cc
    shell/log/log.cc
    shell/log/path_log.cc
    shell/log/probation_log.cc
    shell/log/refusal_log.cc
    shell/ring/distance_watch.cc
    shell/ring/name_resolver.cc
    shell/ring/relative_notices.cc
    shell/ring/ring_addresses.cc
    shell/ring/ring_counters.cc
    shell/ring/ring_member.cc
    shell/ring/ring_steward.cc
    shell/ring/unplanned_changes.cc
    shell/service.cc
    shell/turn_watch.cc
    shell/web_user.cc
    shell/service_reload.cc
    shell/service_start.cc
    shell/start_check.cc
    shell/tls/carrier.cc
    shell/tls/session_tickets.cc
    shell/tls/tls.cc
  LINKS lockd_core lockd_authority lockd_systemd evs_net mbedtls Threads::Threads)
target_compile_definitions(lockd_shell PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")
ringlock_program(lockd SOURCES shell/main.cc LINKS lockd_shell)
target_compile_definitions(lockd PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")

# The program of machines outside the ring, which has the same socket.
ringlock_library(lockd_agent_parts
  SOURCES agent/agent.cc agent/config.cc agent/seeker.cc agent/state_file.cc
  LINKS lockd_shell)
target_compile_definitions(lockd_agent_parts PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")
ringlock_program(lockd-agent SOURCES agent/main.cc LINKS lockd_agent_parts)
target_compile_definitions(lockd-agent PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")

add_subdirectory(web)
