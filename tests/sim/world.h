// One simulated run: a cluster of machines with clocks, disks, a network and an attacker, clients
// that take locks, faults by plan and by chance, and the judges of it all. The code under it is the
// real one; only sockets, clocks, disks and the cipher are simulated.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/moment.h"
#include "lockd/admin/recovery_check.h"
#include "lockd/agent_link/link.h"
#include "lockd/members/member_change.h"
#include "tests/sim/aim.h"
#include "tests/sim/ballast.h"
#include "tests/sim/barrier_checker.h"
#include "tests/sim/caller_play.h"
#include "tests/sim/client.h"
#include "tests/sim/coverage.h"
#include "tests/sim/event_queue.h"
#include "tests/sim/evs_checker.h"
#include "tests/sim/group_play.h"
#include "tests/sim/hold_checker.h"
#include "tests/sim/http_client.h"
#include "tests/sim/lease_checker.h"
#include "tests/sim/lock_checker.h"
#include "tests/sim/machine.h"
#include "tests/sim/majority_checker.h"
#include "tests/sim/network.h"
#include "tests/sim/process_play.h"
#include "tests/sim/renewal_checker.h"
#include "tests/sim/run_options.h"
#include "tests/sim/saved_table_checker.h"
#include "tests/sim/seal_checker.h"
#include "tests/sim/wire_tap.h"

namespace sim {

// The property that a run breaks which reaches its time limit.
inline constexpr const char* kRest = "rest";

// Whether it is the record of another cluster.
bool is_foreign(const lockd::Record& record);

std::string agent_name(std::size_t agent);

struct RunResult {
  std::vector<Violation> violations;
  Duration simulated{};
  std::uint64_t events = 0;
  Coverage coverage;
};

class World : public MachineObserver, private base::MomentListener, private ProgramHost {
 public:
  // With `trace`, prints what happens, a line each.
  World(const RunOptions& options, bool trace);
  ~World() override;

  RunResult run();

 private:
  bool violated();
  void step_to_next();
  void step(Occurrence occurrence);
  void to_machine(const Occurrence& occurrence);
  void to_client(const Occurrence& occurrence);
  void to_world(const Occurrence& occurrence);

  // Faults: faults.cc.
  void strike(std::size_t node);
  void crash_some();
  void crash_all();
  void crash(std::size_t node);
  void stop(std::size_t node);
  void leave(std::size_t node);
  void went_down(std::size_t node);
  void restart(std::size_t node);
  Duration pause_length();
  void pause(std::size_t node, Duration how_long);
  void resume(std::size_t node);
  void pause_client(std::size_t client, Duration how_long);
  void resume_client(std::size_t client);
  void fail_client(std::size_t client);
  void lose_result(const lockd::Settled& settled);
  void break_connection(std::size_t client);
  void kill_client(std::size_t client);
  void replace_client(std::size_t client);
  void end_write(std::size_t node, std::uint64_t id);
  void heal();

  // Faults at rare moments: aimed_faults.cc.
  struct Shot {
    std::string_view moment;
    AimedFault fault{};
    std::optional<std::size_t> client;  // The one whose call or request reached the moment.
  };
  void reached(std::string_view moment) override;
  void fire(std::size_t node, Shot shot);
  bool hit(std::size_t node, const Shot& shot);
  void count_hit(std::size_t node, std::string_view moment, AimedFault fault);
  std::optional<std::size_t> client_of(std::size_t node);
  Duration about_a_lease(std::size_t client);
  Duration read_time_in_call(std::size_t client);

  // Runs with a fault plan: sick_nodes.cc.
  struct Sickness {
    Episode episode;
    bool away = false;
    std::uint64_t turn = 0;  // Counts the changes of `away`.
  };
  void begin_plan();
  void begin_episode(const Episode& episode);
  void set_away(std::size_t node, bool away);
  void take_turn(std::size_t node, std::uint64_t turn);
  void change_as_planned();
  void end_plan();
  void judge_configuration(std::size_t node, const evs::Configuration& configuration);
  void judge_client(Client& client);

  // Partitions that never heal: lasting_partition.cc.
  void choose_core();
  bool can_be_core(const std::vector<bool>& core) const;
  bool can_be_in_core(std::size_t node) const;
  std::vector<lockd::MemberSetPtr> sets_that_may_count() const;
  void remove_absent_member();

  // Users and access rules: users.cc.
  void choose_user(Client& client);
  lockd::Peer peer_of(const Client& client) const;
  std::vector<base::AccessRule> standing_rules() const;
  void change_rules();

  // The client that lies, in runs that have one: liars.cc.
  static constexpr std::size_t kLiar = 1;
  void lie();

  // Members: members.cc.
  void begin_members();
  void found_before();
  void tell_notices();
  void say_notices();
  bool has_to_found_again(std::size_t node) const;
  void crash_for_disk();
  bool update_one();
  bool undo_or_confirm_update();
  bool confirm_update_on_one_node();
  void check_format_hold();
  void change_members();
  void raise_tokens();
  void put_members_right();
  bool format_rises() const;
  bool records_machines() const;
  void change_disk(std::size_t node);
  bool may_lose_disk(std::size_t node) const;
  std::optional<std::size_t> where_members_can_change();
  bool wish(std::size_t at, lockd::MemberWish wish);

  // Rounds that a daemon declines: declines.cc.
  Duration before_daemon(std::size_t node, evs::Event& event) override;
  void check_not_declined(const lockd::Epoch& epoch);

  // A lost majority, and a restore of all nodes: disasters.cc.
  struct RecoverCommand {
    std::size_t node = 0;
    base::Processor daemon;
    lockd::RecoveryCheck check;
    Duration began{};
    bool could_know = false;  // A node that is not on its list has reached the daemon since.
  };
  void continue_disaster();
  void restore_snapshots();
  void begin_recover();
  void continue_recover();
  bool recover_from_full_record();
  void carry_out_recover(const RecoverCommand& command);
  void note_notice(std::size_t from, std::size_t to);
  void switch_off(std::size_t node);
  void switch_on();

  // Orderly stops at any moment, and restores around them: restarts.cc.
  void restart_some();
  void stop_some(std::size_t first);
  void stop_in_order(std::size_t node, Duration second_signal_after);
  void spoil_saved_table(std::size_t node);
  void stop_for_restore(std::size_t node);
  void watch_restarts(std::size_t node);
  void strand(std::size_t node, Duration length);
  void check_warm(const lockd::Activate& activate);

  // Leases and their limit: leases.cc.
  Duration draw_limit();
  void configure_leases(std::size_t node);
  void change_limit();
  void note_lease_terms(std::uint64_t epoch, const lockd::Activate& activate);
  void prepare_limit_for_recover(std::size_t node);
  AskedLease draw_lease(std::size_t client);
  void note_lease_of(Client& client);
  bool end_if_refused(std::size_t index);
  Duration longest_lease_of(base::SessionId session) const;
  LeaseChecker::Waits waits_in(const lockd::State& table) const;
  void check_waits();
  void check_final_limit();

  // Stored minimum holds: holds.cc.
  void on_hold_write(std::size_t node, std::uint64_t number) override;
  void end_hold_write(std::size_t node, std::uint64_t number);
  void damage_holds(std::size_t node);
  bool has_quorum() const;
  void note_restoration(const std::vector<base::Processor>& members,
                        const lockd::Activate& activate, std::uint64_t epoch);
  void check_hold_disks(const lockd::MemberSet& set);
  void read_hold_changes(const lockd::Command::Body& command, const lockd::State& state,
                         const lockd::Effects& effects, Applied& applied);
  void read_hold_answers(const lockd::State& state, const lockd::Effects& effects);
  void check_holds(const lockd::Command::Body& command, const lockd::State& state,
                   const lockd::Effects& effects, Applied& applied);

  // Revocations: revocations.cc.
  std::size_t revoker() const;  // This client is root in runs that have them.
  void revoke();
  void aim_at_holder(base::SessionId holder);
  OrderedRevoke read_revocation(const lockd::Revoke& revoke, const lockd::State& state,
                                const lockd::Effects& effects);

  // Retaining lockspaces and fencing: storage.cc.
  std::unique_ptr<Client> new_repairer(std::size_t node);
  std::size_t any_repairer();
  void mark_lockspace();
  void purge_orphans();
  void fence();
  void cut_power(const liblock::operations::ConfirmFencing& victim);
  void confirm_fencing(std::uint64_t number);
  OrderedRetention read_retention(const lockd::Command::Body* command, const lockd::State& state,
                                  const lockd::Effects& effects);
  void count_change(const lockd::State& state, const lockd::FailureChanged& change);

  // Notes, reboots and the fencing service: recovery.cc.
  struct Hardware {
    std::size_t generation = 0;  // The number of machines that the node has had.
    std::string host;
    std::map<lockd::MachineId, std::string> hosts;  // These are all that have had this id.
    std::optional<NoteFiles::Folder> backup;
    bool may_need_reboot = false;
    std::map<std::tuple<base::SessionId, base::NodeId, bool>, Duration>
        due_since;  // Its service's.
  };
  void begin_recovery();
  void install_machine(std::size_t node);
  std::string host_of(std::size_t node) const;
  std::string host_of_agent(std::size_t agent) const;
  void prepare_for_recovery(Client& client);
  std::set<std::string> trusting_lockspaces() const;
  void drop_passed_notes(Client& client);
  bool stop_after_loss(std::size_t client);
  void strike_machine();
  void spoil_notes(std::size_t node);
  void replace_machine(std::size_t node);
  void run_fencers();
  void run_fencer(std::size_t node);
  void fence_target(const lockd::State& table, const liblock::protocol::FencingTarget& target);

  // Bans of agents: bans.cc.
  void change_ban();
  bool lift_a_ban(std::size_t at);
  std::string why_refused(std::size_t node, std::size_t agent) const;
  void dismiss_banned(std::size_t node);
  void check_not_banned(std::size_t node, std::size_t agent);

  // Wrong files: files.cc.
  void change_file(std::size_t node);
  void bring_foreign_disk(std::size_t node, const std::vector<lockd::ReplicaNode>& listed);

  // Clients: clients.cc.
  std::unique_ptr<Client> new_client(std::size_t client);
  void after_client(std::size_t client);
  void connect(std::size_t client);
  void disconnect(std::size_t client);
  void wind_down();
  void tidy_up();
  std::size_t serving() const;
  bool accepts_connections(std::size_t node) const;
  Duration pipe_time(std::size_t client);

  // Agents: agents.cc.
  struct Agent {
    std::size_t node = 0;               // Where it is linked, or was last.
    std::optional<std::uint64_t> link;  // Its number.
  };
  struct AgentLink {
    std::size_t agent = 0;
    std::size_t node = 0;
    std::optional<lockd::Link> agent_end;  // None: that end knows nothing of the link any more.
    std::optional<lockd::Link> node_end;
    bool open = false;  // The agent was let in.
    Duration last_to_node{};
    Duration last_to_agent{};
    std::vector<std::uint64_t> connections;              // Of channel 1, 2, 3, ...
    std::vector<lockd::Peer> peers;                      // Likewise.
    std::map<std::uint64_t, lockd::ChannelId> channels;  // By connection.
  };
  void begin_agents();
  void schedule_agent_fault();
  void link_agent(std::size_t agent);
  void carry(std::uint64_t link);
  void look_at_link(std::uint64_t link);
  void to_node_end(const Occurrence& occurrence);
  void to_agent_end(const Occurrence& occurrence);
  bool answer_over_link(std::uint64_t connection, base::Bytes bytes, bool close);
  AgentLink* link_of(std::size_t agent);
  void connect_to_agent(std::size_t client);
  void open_channel(std::size_t agent, std::uint64_t connection, const lockd::Peer& peer);
  void pass_on(std::uint64_t connection, Happening what, base::Bytes bytes);
  void say_to_agent(std::size_t agent, std::uint64_t connection, base::Bytes bytes);
  void leave_agent(std::size_t agent, std::uint64_t connection, lockd::HangUp how);
  void cut_links_of(std::size_t node);
  bool reset_links_of(std::size_t node);
  void close_links_of(std::size_t node);
  void fail_agent();
  void kill_agent(std::size_t index);

  // HTTP servers and programs in groups: programs.cc.
  void begin_groups();
  void begin_callers();
  Duration now() const override { return now_; }
  void run_at(Duration at, std::function<void()> action) override;
  void run_program_action(std::uint64_t number);
  void trace(const char* kind, std::size_t index, const std::string& what) override;
  void aim_at(std::size_t place, std::string_view moment, AimedFault fault) override;
  std::optional<std::uint64_t> connect_program(std::size_t place) override;
  void send_from_program(std::uint64_t connection, base::Buffer bytes) override;
  void disconnect_program(std::uint64_t connection) override;
  void send_to_program(std::uint64_t connection, base::Bytes bytes, bool ends);

  // HTTP sessions: http.cc.
  void begin_http();
  void read_http(const lockd::Command::Body* command, const lockd::State& state,
                 const lockd::Effects& effects, Applied& applied);

  void after_machine(std::size_t node);
  void act_in_groups();
  void act_in_ballast();
  void multicast();
  bool whole() const;
  std::optional<std::string> unrest() const;  // Says what keeps the run from being at rest.
  void look();
  void collect_coverage();
  void count(const Machine& machine);
  void count(const Client& client);
  void schedule(Happening what, Duration mean);
  void say(std::size_t node, const std::string& what);
  std::vector<std::size_t> running() const;
  // The core, and whoever is in a ring with it although a link is dead: where nothing more is sent,
  // it need not be missed. None if the core is not there.
  std::vector<std::size_t> resting() const;
  bool with_daemons() const { return options_.with_daemons(); }
  bool traces_traffic() const { return trace_ && (!options_.plan || options_.trace_traffic); }

  // renewals.cc
  bool is_loading(std::size_t node) const;
  Duration boot_clock(std::size_t node) const;
  void read_sessions(const lockd::State& state, const OrderedPlace& place);
  void read_check(std::size_t node, base::Bytes payload, const evs::Delivery* delivery);

  void on_trace(std::size_t node, const evs::TraceRecord& record) override;
  void on_event(std::size_t node, const evs::Event& event) override;
  void on_transmit(std::size_t node, evs::NodeMask to, const base::Buffer& sealed) override;
  void on_multicast(std::size_t node, evs::Service service, base::Bytes payload) override;
  void on_life_ends(std::size_t node) override;
  void on_last_event(std::size_t node, const evs::Event& event) override;
  void on_table_restored(std::size_t node, const base::Processor& predecessor) override;
  void on_record_write(std::size_t node, std::uint64_t id) override;
  void on_bytes(std::size_t node, const char* kind, base::Bytes bytes) override;
  bool on_places(lockd::ConnectionId connection,
                 std::shared_ptr<liblock::protocol::LentPlaces> places) override;
  void on_output(std::size_t node, lockd::ConnectionId connection, base::Bytes bytes,
                 bool close) override;
  void activated(const lockd::Epoch& epoch, const std::vector<base::Processor>& members,
                 const std::vector<base::Processor>& holders, const lockd::Activate& activate,
                 const evs::Configuration& configuration) override;
  void applied(const lockd::Epoch& epoch, const evs::Delivery& delivery,
               const evs::Configuration& configuration, const lockd::State& state,
               const lockd::Effects& effects) override;
  void check_work(const lockd::State& state);
  void read_absences(const lockd::State& state, const lockd::Effects& effects, Applied& applied);
  void check_table(const lockd::State& state, const Applied& applied);

  const RunOptions options_;
  const bool trace_;
  base::Random random_;
  EventQueue queue_;
  Network network_;
  EvsChecker evs_checker_;
  SealChecker seal_checker_;
  LockChecker lock_checker_;
  BarrierChecker barrier_checker_;
  LeaseChecker lease_checker_;
  RenewalChecker renewal_checker_;
  OrderedPlace newest_place_;  // No node has applied a later command.
  HttpChecker http_checker_;
  SavedTableChecker saved_table_checker_;
  HoldChecker hold_checker_{options_.traffic.good_clocks && !options_.poor_clock &&
                            !options_.has_backlogs() && !options_.has_ballast};
  OrderedPlace newest_hold_place_;
  std::uint64_t hold_members_ = 0;  // The id of the set whose disks were last checked.
  std::set<std::uint64_t> restoring_epochs_;
  base::Random holds_random_{options_.seed ^ 0x686f6c6473U};
  std::map<std::size_t, Duration> holds_fail_until_;  // By machine.
  std::optional<MajorityChecker> majority_checker_;   // In runs with a fault plan.
  std::vector<Sickness> sickness_;
  BarrierPlan barrier_plan_;
  Resources resources_;
  LockChecker liars_checker_;  // Its verdict is ignored.
  Resources liars_resources_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<std::vector<Occurrence>> deferred_;  // What waits for a paused machine.
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::vector<Occurrence>> deferred_clients_;
  std::vector<Duration> pipe_times_;                     // A client's bytes keep their order.
  std::vector<std::optional<std::size_t>> connections_;  // The client, or none for a program.
  std::map<std::uint64_t, std::size_t> place_of_;        // For each open connection of a program.
  std::optional<HttpNetwork> http_network_;
  std::deque<HttpClient> http_clients_;
  std::vector<std::function<void()>> program_actions_;
  WireTap wire_tap_;
  base::Random agents_random_;
  base::Random leases_random_;
  std::map<base::SessionId, Duration> asked_leases_;
  std::map<std::uint64_t, Duration> limits_by_epoch_;
  std::vector<liblock::operations::Revoke> revocations_;
  std::vector<liblock::operations::ConfirmFencing> fencings_;
  std::vector<Hardware> hardware_;
  Duration next_fencing_at_{};
  std::vector<Agent> agents_;
  std::optional<GroupPlay> groups_;
  std::optional<CallerPlay> callers_;
  std::optional<ProcessPlay> processes_;
  std::optional<Ballast> ballast_;
  std::set<base::Processor> with_saved_table_;  // They have not been in an epoch since.
  std::map<std::uint64_t, std::vector<base::NodeId>> absent_in_epoch_;
  std::map<std::uint64_t, AgentLink> links_;        // By number.
  std::map<std::uint64_t, std::uint64_t> link_of_;  // Of a connection.
  std::uint64_t links_made_ = 0;
  std::map<dlm::LockName, std::string> lock_resources_;
  std::map<base::Processor, std::uint64_t> boots_;  // Of each daemon's machine.
  std::set<base::SessionId> houses_;                // In whose names nodes have rights.
  std::uint64_t highest_ceiling_ = 0;               // Of tokens, that was ever on a disk.
  Duration disks_idle_from_{};  // When the last write that was begun is durable.
  Duration last_release_at_{};  // When a table last released a lock.
  std::uint64_t clients_made_ = 0;
  Duration now_{};
  std::size_t acting_ = 0;                    // The machine that is handling an input.
  std::optional<std::size_t> acting_client_;  // The client whose call or request is being handled.
  bool in_library_ = false;                   // That client is running, and not its daemon.
  Aim aim_;
  std::vector<Shot> shots_;
  std::optional<std::string_view> pause_in_call_;  // The moment at which the acting client pauses.
  bool client_is_behind_ = false;  // A client stands inside a call, or is reading what it missed.
  std::optional<std::size_t> administrator_;  // The client that drops orphans at the end.
  std::vector<Duration> disk_fails_until_;
  std::vector<lockd::MemberSetPtr> wished_;
  bool founded_with_rules_ = false;
  bool removal_tried_ = false;
  std::optional<RecoverCommand> recover_;  // It is listening for the lost nodes.
  std::set<base::NodeId> survivors_;       // It is empty until the majority is lost.
  struct Snapshot {
    Disk disk;
    std::optional<Machine::SavedFile> file;  // Only a mutant puts it on the disk.
  };
  std::map<std::size_t, Snapshot> snapshots_;  // By machine.
  std::map<std::size_t, Duration> off_until_;  // These machines stay down after a restore.
  std::map<lockd::Epoch, std::uint64_t> epoch_numbers_;  // As the checkers know them.
  std::set<base::Processor> awaited_table_;  // These daemons have waited for an absent table.
  std::map<base::RingId, std::set<base::Processor>> decliners_;
  Duration calm_until_{};  // No orderly stops come until then, so that a cold start can finish.
  bool has_been_whole_ = false;
  bool healed_ = false;
  bool partition_lasts_ = false;
  std::vector<bool> core_;  // Those that are to come to rest together.
  std::vector<bool> gone_;  // Down for good.
  bool disk_lost_ = false;
  std::vector<std::optional<Disk>> drawer_;  // Of each machine a disk that was taken out.
  bool members_right_ = true;                // All are members, with a vote each.
  bool traffic_ = true;
  std::optional<evs::TraceEvent> crash_at_;  // A crash is planned for when a member does this.
  std::optional<std::size_t> struck_;        // The member that is to crash now.
  std::uint64_t temptation_ = 0;             // Now a fault is worth while, once in so many times.
  bool undisturbed_ = false;                 // Nothing goes wrong any more, and all are together.
  int whole_for_ = 0;                        // So many looks.
  std::vector<Violation> violations_;
  Coverage coverage_;
  std::uint64_t events_ = 0;
  std::uint64_t bytes_digest_ = 0;  // Of all that on_bytes() was given, if there is a trace.
};

}  // namespace sim
