# The parts of lockctl that can be tested without a daemon. List one file per line, sorted.
ringlock_library(lockctl_parts
  SOURCES
    lockctl/admin/invitations.cc
    lockctl/admin/join_messages.cc
    lockctl/admin/join_token.cc
    lockctl/admin_verbs.cc
    lockctl/ask/barrier_text.cc
    lockctl/ask/changes.cc
    lockctl/ask/evs_text.cc
    lockctl/ask/leader.cc
    lockctl/ask/reports.cc
    lockctl/ask/settings.cc
    lockctl/barrier_verb.cc
    lockctl/callers_verb.cc
    lockctl/command_line.cc
    lockctl/common/help.cc
    lockctl/common/keeper_message.cc
    lockctl/common/machine.cc
    lockctl/common/proc.cc
    lockctl/common/shared_options.cc
    lockctl/common/words.cc
    lockctl/complete_cursor.cc
    lockctl/corosync/reload_plan.cc
    lockctl/doctor/agreement_checks.cc
    lockctl/doctor/diagnosis.cc
    lockctl/doctor/lock_checks.cc
    lockctl/doctor/membership_checks.cc
    lockctl/doctor/node_checks.cc
    lockctl/doctor/remedy.cc
    lockctl/evs_verbs.cc
    lockctl/failures_verb.cc
    lockctl/groups_verb.cc
    lockctl/hold/ancestry.cc
    lockctl/hold/hold_verbs.cc
    lockctl/hold/keeper_place.cc
    lockctl/lockspace_verb.cc
    lockctl/members_verb.cc
    lockctl/restart_verbs.cc
    lockctl/revoke_verb.cc
    lockctl/rules_verb.cc
    lockctl/run/background.cc
    lockctl/run/cgroup.cc
    lockctl/run/child.cc
    lockctl/run/descendants.cc
    lockctl/run/family.cc
    lockctl/run/guard.cc
    lockctl/run/guard_process.cc
    lockctl/run/run_verb.cc
    lockctl/run/signals.cc
    lockctl/setup/cluster_file.cc
    lockctl/setup/corosync_advice.cc
    lockctl/setup/corosync_cluster.cc
    lockctl/setup/corosync_file.cc
    lockctl/setup/corosync_options.cc
    lockctl/setup/import.cc
    lockctl/setup/keys.cc
    lockctl/setup/local_node.cc
    lockctl/setup/setup.cc
    lockctl/setup/setup_verb.cc
    lockctl/top/screen.cc
  LINKS liblock_reports)
target_compile_definitions(lockctl_parts PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")

# Linked with the static library, so that the program can be copied anywhere.
ringlock_program(lockctl
  SOURCES
    lockctl/admin/admission.cc
    lockctl/admin/agent_list.cc
    lockctl/admin/agents.cc
    lockctl/admin/bans.cc
    lockctl/admin/callers.cc
    lockctl/admin/cluster_nodes.cc
    lockctl/admin/cold_start.cc
    lockctl/admin/format.cc
    lockctl/admin/group_copies.cc
    lockctl/admin/may_stop.cc
    lockctl/admin/invite.cc
    lockctl/admin/join.cc
    lockctl/admin/join_connection.cc
    lockctl/admin/join_server.cc
    lockctl/admin/key_rotation.cc
    lockctl/admin/node_entries.cc
    lockctl/admin/recover.cc
    lockctl/admin/survivor_view.cc
    lockctl/admin/tunnel.cc
    lockctl/admin/web_servers.cc
    lockctl/ask/lease_query.cc
    lockctl/ask/revocable.cc
    lockctl/backup.cc
    lockctl/barrier.cc
    lockctl/complete.cc
    lockctl/corosync/configure.cc
    lockctl/corosync/linked_files.cc
    lockctl/corosync/reload.cc
    lockctl/doctor/doctor.cc
    lockctl/doctor/web_secrets.cc
    lockctl/evs.cc
    lockctl/failures.cc
    lockctl/hold/caller.cc
    lockctl/hold/hold.cc
    lockctl/hold/keeper.cc
    lockctl/hold/process_file.cc
    lockctl/hold/revocation_notes.cc
    lockctl/lockspaces.cc
    lockctl/main.cc
    lockctl/revoke.cc
    lockctl/run/acquire.cc
    lockctl/run/enclosing_runs.cc
    lockctl/run/executable.cc
    lockctl/run/obstacles.cc
    lockctl/run/patience.cc
    lockctl/run/run.cc
    lockctl/run/service.cc
    lockctl/run/wrapped.cc
    lockctl/setup/agent.cc
    lockctl/top/top.cc
  LINKS lockctl_parts lockd_authority lockd_recovery ncurses)
set_target_properties(lockctl PROPERTIES PORTABLE ON)
target_compile_definitions(lockctl PRIVATE RINGLOCK_VERSION="${PROJECT_VERSION}")

ringlock_install(lockctl lockd lockd-agent lockd-web)

ringlock_program(lockbench
  SOURCES
    lockbench/cluster.cc
    lockbench/load.cc
    lockbench/main.cc
    lockbench/report.cc
  LINKS base liblock_static)
target_compile_definitions(lockbench PRIVATE RINGLOCK_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

# The relay, and what of it can be tested without a socket.
ringlock_library(relay_parts SOURCES relay/links.cc relay/socks.cc LINKS base)
ringlock_program(relay
  SOURCES
    relay/main.cc
    relay/server.cc
    relay/streams.cc
  LINKS relay_parts evs_net)

ringlock_program(demo_client SOURCES demos/demo_client.cc LINKS base liblock_static)

ringlock_program(evs_load
  SOURCES
    evs_load/load.cc
    evs_load/main.cc
    evs_load/ringlock_bus.cc
  LINKS base liblock_static)

add_subdirectory(man)

# These programs mostly wait for the daemon, but CLI11 and JSON make them the slowest to optimise. Packages optimise them.
option(RINGLOCK_QUICK_TOOLS "Compile lockctl and lockd-web with little optimisation, for a shorter build" OFF)
if(RINGLOCK_QUICK_TOOLS)
  ringlock_compile_quickly(liblock_reports lockctl lockctl_parts lockd-web web_parts)
endif()
