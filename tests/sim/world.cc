#include "tests/sim/world.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <utility>

namespace sim {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

// After everything healed: how long the workload goes on, how often we look whether the run came to
// rest, and when it should have.
constexpr Duration kTrafficAfterHeal = milliseconds(300);
constexpr Duration kRestStep = milliseconds(250);
// Rings that broke again and again leave each other alone for up to 10 s, a few times in a row.
constexpr Duration kRestBound = seconds(60);
constexpr Duration kCoreRestBound = seconds(300);  // Those outside disturb it all the time.

// An orderly stop waits for as long as the other disks are too slow (docs/operating.md, "Slow
// disks"). If they always are, the administrator sends a second signal after this time.
constexpr Duration kSecondSignalAfter = seconds(20);

// Looks for which a cluster is whole before those who still wait in it are given up; longer than
// any lease.
constexpr int kSettledLooks = 40;

// Bytes a member; more would not be sent before the run has to rest.
constexpr std::size_t kBacklogOfSmallWindows = 128 * 1024;

constexpr evs::TraceEvent kMembershipEvents[] = {
    evs::TraceEvent::enter_gather,         evs::TraceEvent::enter_commit,
    evs::TraceEvent::enter_recovery,       evs::TraceEvent::recovered,
    evs::TraceEvent::install_transitional, evs::TraceEvent::token_lost};

// A daemon adds the drift of both sides to a wait, and then measures it on its slower clock.
LeaseChecker::Bounds lease_bounds(const RunOptions& options) {
  constexpr double kMillion = 1e6;
  constexpr int kRotationsPerCommand = 8;
  const double drift = options.drift_max() / kMillion;
  const double slowest = VirtualClock::fastest_ppm(options.clocks, options.drift_max()) / kMillion;
  const Duration rotation = options.delay_max * static_cast<int>(options.nodes);
  return {options.node_lease_max(), (1 + drift) / (1 - drift) / (1 - slowest),
          milliseconds(400) + kRotationsPerCommand * rotation};
}

}  // namespace

World::World(const RunOptions& options, bool trace)
    : options_(options),
      trace_(trace),
      random_(options.seed),
      network_(options_, random_.fork()),
      lock_checker_(options.nodes, options.clocks != Clocks::astray, options.lease_margin),
      barrier_checker_(VirtualClock::fastest_ppm(options.clocks, options.drift_max()),
                       options.faultless),
      lease_checker_(lease_bounds(options)),
      sickness_(options.nodes),
      liars_checker_(options.nodes),
      deferred_(options.nodes),
      wire_tap_(lock_checker_, barrier_checker_, lease_checker_),
      agents_random_(options.seed ^ 0x6c696e6b73u),
      leases_random_(options.seed ^ 0x6c696d6974u),
      aim_(options_),
      disk_fails_until_(options.nodes),
      core_(options.nodes, true),
      gone_(options.nodes, false) {
  for (std::size_t i = 0; i < options_.nodes; ++i) {
    machines_.push_back(
        std::make_unique<Machine>(i, options_, random_.fork(), seal_checker_, *this));
  }
  lock_checker_.add_listener(&barrier_checker_);
  lock_checker_.add_listener(&http_checker_);
  if (options_.plan) majority_checker_.emplace(options_.plan->promise);
  if (options_.recovery.is_on) begin_recovery();
  begin_members();
  if (options_.barrier_clients > 0) {
    barrier_plan_ =
        BarrierPlan::draw(random_, options_.barrier_clients, serving(), options_.traffic.force);
  }
  const std::size_t clients =
      options_.clients + options_.barrier_clients + options_.storage.repairers;
  for (std::size_t i = 0; with_daemons() && i < clients; ++i) {
    clients_.push_back(new_client(i));
  }
  deferred_clients_.resize(clients_.size());
  pipe_times_.resize(clients_.size());
  // A crash at each step of the membership protocol is planned, over the seeds, one after the
  // other.
  if (options_.crash_every > Duration(0)) {
    crash_at_ = kMembershipEvents[options_.seed % std::size(kMembershipEvents)];
  }
}

World::~World() {
  MomentListener::current = nullptr;
}

RunResult World::run() {
  if (trace_) std::printf("%s\n", options_.to_string().c_str());
  MomentListener::current = this;
  if (options_.workload == Workload::groups) begin_groups();
  if (options_.workload == Workload::callers) begin_callers();
  for (std::size_t i = 0; i < machines_.size(); ++i) restart(i);
  if (options_.plan) begin_plan();
  if (options_.agents > 0) begin_agents();
  if (options_.http.clients > 0) begin_http();
  if (options_.has_ballast) {
    ballast_.emplace(serving(), options_.barrier_clients == 0, random_.fork());
    run_at(now_, [this] { act_in_ballast(); });
  }
  if (options_.processes) {
    processes_.emplace(options_.seed);
    queue_.push(processes_->next_act(now_), Happening::process_acts, 0);
  }
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    after_client(i);
    queue_.push(now_ + random_.between(milliseconds(1), milliseconds(300)), Happening::client_acts,
                i);
  }
  if (!with_daemons()) schedule(Happening::message, options_.message_every);
  schedule(Happening::partition, options_.partition_every);
  schedule(Happening::flap, options_.flap_every);
  schedule(Happening::crash, options_.crash_every);
  schedule(Happening::pause, options_.pause_every);
  if (!clients_.empty()) {
    schedule(Happening::client_pause, options_.pause_every);
    schedule(Happening::client_fault, options_.client_fault_every);
  }
  schedule(Happening::limit_change, options_.limit_change_every);
  if (options_.has_restarts()) run_at(options_.restarts.every, [this] { restart_some(); });
  schedule(Happening::revocation, options_.revoke_every);
  schedule(Happening::fencing, options_.storage.fence_every);
  schedule(Happening::purge, options_.storage.purge_every);
  if (options_.storage.mark_at) queue_.push(*options_.storage.mark_at, Happening::mark, 0);
  if (options_.liars) queue_.push(now_, Happening::lie, 0);
  queue_.push(options_.faulty_time, Happening::heal, 0);

  const Duration traffic =
      with_daemons() && !options_.plan ? 2 * options_.lease : kTrafficAfterHeal;
  Duration look_at = options_.faultless ? kRestStep : options_.faulty_time + kRestStep;
  int restful = 0;
  bool rested = false;
  while (!queue_.empty() && !violated()) {
    if (queue_.next_at() > look_at) {
      look();
      if (look_at <= options_.faulty_time + traffic) {
        look_at += kRestStep;
        continue;
      }
      // A run with HTTP clients goes on until one of them has had a lock.
      const bool awaits_http = http_network_ && !coverage_.counts().contains("http.grants") &&
                               whole_for_ < kSettledLooks / 2;
      if (traffic_ && !awaits_http && (!options_.plan || whole_for_ > 0)) wind_down();
      tidy_up();
      restful = !(traffic_ && awaits_http) && !unrest() ? restful + 1 : 0;
      if (restful == 3) {
        rested = true;
        check_final_limit();
        break;
      }
      // Each grant may have to wait until a sluggish disk has reserved its token, and a user with
      // little work in flight releases many locks one by one. An HTTP client closes its session
      // once after its last release, and the session has to expire if that server refuses.
      const Duration expiry = http_network_ ? 2 * options_.lease_max() : Duration(0);
      const bool advancing =
          look_at < std::max(disks_idle_from_, last_release_at_ + expiry) + 4 * kRestStep;
      const bool settled =
          restful == 0 && !partition_lasts_ && whole_for_ >= kSettledLooks && !advancing;
      const Duration bound = partition_lasts_ ? kCoreRestBound : kRestBound;
      if (settled || look_at > options_.faulty_time + bound) break;
      look_at += kRestStep;
      continue;
    }
    step_to_next();
  }
  if (!rested && !partition_lasts_ && whole_for_ >= kSettledLooks) {
    lock_checker_.settled(now_);
    barrier_checker_.settled(now_);
  }
  if (!rested) say_notices();
  say(0, "the digest of all bytes is " + std::to_string(bytes_digest_));
  std::vector<Violation> found = std::move(violations_);
  for (Violation& violation : barrier_checker_.violations()) found.push_back(std::move(violation));
  for (Violation& violation : lock_checker_.finish()) found.push_back(std::move(violation));
  std::vector<std::vector<base::Processor>> components;
  if (rested && partition_lasts_) {
    components.emplace_back();
    for (std::size_t i : resting()) components.back().push_back(machines_[i]->processor());
  }
  for (Violation& violation : evs_checker_.finish(rested, components)) {
    found.push_back(std::move(violation));
  }
  if (processes_) {
    const bool with_members = rested && with_daemons();
    if (with_members) {
      const std::size_t one = resting().front();
      processes_->checker().rests(machines_[one]->node().regular().members);
    }
    for (const Violation& violation : processes_->checker().violations()) {
      found.push_back(violation);
    }
    coverage_.add("processes.views", processes_->checker().views());
  }
  if (groups_) {
    groups_->finish(rested || whole_for_ >= kSettledLooks);
    if (groups_->violation()) found.push_back(*groups_->violation());
  }
  if (http_checker_.violation()) found.push_back(*http_checker_.violation());
  if (saved_table_checker_.violation()) found.push_back(*saved_table_checker_.violation());
  if (hold_checker_.violation()) found.push_back(*hold_checker_.violation());
  if (lease_checker_.violation()) found.push_back(*lease_checker_.violation());
  if (renewal_checker_.violation()) found.push_back(*renewal_checker_.violation());
  if (seal_checker_.violation()) found.push_back({"seal", *seal_checker_.violation()});
  if (majority_checker_ && majority_checker_->violation()) {
    found.push_back({"HM", *majority_checker_->violation()});
  }
  if (found.empty() && !rested) {
    found.push_back({kRest, "healed and without traffic, the run did not come to rest: " +
                                unrest().value_or("it was at rest too briefly")});
  }
  collect_coverage();
  return {std::move(found), now_, events_, std::move(coverage_)};
}

bool World::violated() {
  return !violations_.empty() || lock_checker_.violated() || barrier_checker_.violated() ||
         lease_checker_.violation() || http_checker_.violation() || seal_checker_.violation() ||
         renewal_checker_.violation() || saved_table_checker_.violation() ||
         hold_checker_.violation() || (groups_ && groups_->violation()) ||
         (processes_ && !processes_->checker().violations().empty()) ||
         (majority_checker_ && majority_checker_->violation());
}

void World::collect_coverage() {
  if (options_.sealed) coverage_.add("runs.sealed");
  if (options_.workload == Workload::focused) coverage_.add("runs.focused");
  if (with_daemons() && options_.witness) coverage_.add("runs.with_witness");
  if (options_.change_every > Duration(0)) coverage_.add("runs.with_member_changes");
  if (coverage_.counts().contains("http.open")) coverage_.add("runs.with_http_sessions");
  if (options_.nodes > 8) coverage_.add("size.over_8");
  if (options_.nodes > 24) coverage_.add("size.over_24");
  if (options_.clocks == Clocks::at_bound) coverage_.add("clocks.at_bound");
  if (options_.clocks == Clocks::one_far) coverage_.add("clocks.one_far");
  if (options_.clocks == Clocks::astray) coverage_.add("clocks.astray");
  if (options_.poor_clock) coverage_.add("clocks.one_poor");
  if (options_.wall_clocks == WallClocks::wrong) coverage_.add("clocks.wrong_time");
  for (const auto& machine : machines_) {
    if (machine->running()) count(*machine);
  }
  for (const auto& client : clients_) count(*client);
}

void World::count(const Machine& machine) {
  const evs::Statistics& s = machine.node().statistics();
  coverage_.add("ring.installs", s.installs);
  if (machine.node().regular().id.sequence >> 32 != 0) coverage_.add("numbers.ring_over_32_bits");
  coverage_.add("ring.safe_delivered_regular", s.safe_delivered_regular);
  coverage_.add("ring.delivered_transitional", s.delivered_transitional);
  coverage_.add("ring.delivered_beyond_gap", s.delivered_beyond_gap);
  coverage_.add("ring.recoveries_failed", s.recoveries_failed);
  coverage_.add("ring.recoveries_with_obligation", s.recoveries_with_obligation);
  coverage_.add("ring.obligations_outside_transitional", s.obligations_outside_transitional);
  coverage_.add("ring.packets_retransmitted", s.packets_retransmitted);
  coverage_.add("ring.token_retransmissions", s.token_retransmissions);
  coverage_.add("ring.tokens_refused", s.tokens_refused);
  coverage_.add("ring.failures_to_receive", s.failures_to_receive);
  coverage_.add("ring.failures_forced", s.failures_forced);
  coverage_.add("ring.sick_nodes_removed", s.sick_nodes_removed);
  coverage_.add("ring.strangers_barred", s.strangers_barred);
  coverage_.add("ring.acknowledgements_sent", s.acknowledgements_sent);
  coverage_.add("ring.safe_by_acknowledgement", s.safe_by_acknowledgement);
  coverage_.add("ring.packets_solo", s.packets_solo);
  coverage_.add("ring.acknowledgements_passive", s.acknowledgements_passive);
  coverage_.add("ring.packets_in_turns", s.packets_in_turns);
  coverage_.add("ring.floors_left", s.floors_left);
  coverage_.add("ring.floors_handed_on", s.floors_handed_on);
  const auto& opener = machine.opener();
  coverage_.add("seal.replays_refused", opener.refused(evs::net::Refusal::replayed));
  coverage_.add("seal.forgeries_refused", opener.refused(evs::net::Refusal::forged));
  coverage_.add("seal.unproved_refused", opener.refused(evs::net::Refusal::unproved));
  coverage_.add("seal.as_offered", machine.sealer().sealed_as_offered());
  if (!with_daemons()) return;
  const lockd::SessionsStatistics& sessions = machine.daemon().clients().statistics();
  coverage_.add("locks.held_back", sessions.requests_held_back);
  coverage_.add("loads.renewals", sessions.renewals_during_load);
  if (options_.rules) coverage_.add("rules.denied", sessions.requests_denied);
  coverage_.add("limits.sessions_refused", sessions.sessions_refused);
  const lockd::RightsStatistics& rights = machine.daemon().rights();
  coverage_.add("rights.given", rights.given);
  coverage_.add("rights.lent", rights.lent);
  coverage_.add("rights.granted_under", rights.granted);
  coverage_.add("rights.asked_back", rights.asked);
  coverage_.add("rights.published_lasting", rights.lasting);
  coverage_.add("rights.published_needed", rights.needed);
  coverage_.add("rights.unused", rights.unused);
  coverage_.add("rights.doubted", rights.doubted);
  coverage_.add("rights.locks_lost", rights.lost);
  const lockd::ReplicaStatistics& r = machine.daemon().replica().statistics();
  coverage_.add("replica.activations", r.activations);
  coverage_.add("replica.activations_in_transition", r.activations_in_transition);
  coverage_.add("replica.cold_starts", r.cold_starts);
  coverage_.add("replica.saved_tables_used", r.saved_tables_used);
  coverage_.add("replica.snapshots_loaded", r.snapshots_loaded);
  coverage_.add("replica.snapshots_restarted", r.snapshots_restarted);
  coverage_.add("replica.stagings_kept", r.stagings_kept);
  coverage_.add("replica.held_told", r.held_told);
  coverage_.add("replica.held_discarded", r.held_discarded);
  coverage_.add("replica.applied_in_transition", r.applied_in_transition);
  coverage_.add("replica.before_activate_ignored", r.before_activate_ignored);
  coverage_.add("replica.resent", r.resent);
  coverage_.add("replica.orphans_marked", r.orphans_marked);
  coverage_.add("replica.orphans_expired", r.orphans_expired);
  coverage_.add("replica.orphans_resumed", r.orphans_resumed);
  coverage_.add("replica.attempts_refuted", r.attempts_refuted);
  coverage_.add("replica.observers", r.observers);
  coverage_.add("replica.digest_comparisons", r.digest_comparisons);
  coverage_.add("replica.renewals", r.renewals);
  coverage_.add("replica.ceilings_raised", r.ceilings_raised);
  coverage_.add("tokens.cache_limited", r.cache_entries_limited);
  coverage_.add("members.changes_in_force", r.changes_of_members);
}

void World::count(const Client& client) {
  coverage_.add(client.counters);
  coverage_.add("client.grants", client.grants);
  if (client.is_gateway()) coverage_.add("client.gateway_grants", client.grants);
  if (client.uid != 0) coverage_.add("client.user_grants", client.grants);
  coverage_.add("client.losses", client.losses);
  coverage_.add("client.conversions", client.conversions);
  coverage_.add("client.conversion_deadlocks", client.deadlocks);
  coverage_.add("client.adoptions", client.adoptions);
  coverage_.add("client.blocks", client.blocks);
  coverage_.add("client.lockspace_changes", client.lockspace_changes);
}

void World::step_to_next() {
  Occurrence next = queue_.pop();
  if (!hold_checker_.is_idle() && !has_quorum())
    hold_checker_.add_time_without_quorum(next.at - now_);
  now_ = next.at;
  ++events_;
  step(std::move(next));
  constexpr std::size_t kPendingMax = 500'000;
  if (queue_.size() > kPendingMax)
    violations_.push_back({"storm", "datagrams multiply without a bound"});
}

void World::step(Occurrence occurrence) {
  acting_client_.reset();
  in_library_ = false;
  pause_in_call_.reset();
  if (occurrence.what <= Happening::client_gone) {
    Machine& machine = *machines_[occurrence.node];
    if (!machine.running()) return;
    if (machine.paused) {
      deferred_[occurrence.node].push_back(std::move(occurrence));
      return;
    }
    to_machine(occurrence);
  } else if (occurrence.what <= Happening::client_acts) {
    if (clients_[occurrence.node]->paused) {
      deferred_clients_[occurrence.node].push_back(std::move(occurrence));
      return;
    }
    to_client(occurrence);
  } else {
    to_world(occurrence);
  }
}

void World::to_machine(const Occurrence& occurrence) {
  Machine& machine = *machines_[occurrence.node];
  acting_ = occurrence.node;
  const lockd::ConnectionId connection{occurrence.number};
  switch (occurrence.what) {
    case Happening::datagram:
      machine.receive(now_, occurrence.bytes);
      break;
    case Happening::timer:
      if (occurrence.number != machine.timer_number) return;
      machine.handle_timeout(now_);
      break;
    case Happening::record_written:
      end_write(occurrence.node, occurrence.number);
      break;
    case Happening::holds_written:
      end_hold_write(occurrence.node, occurrence.number);
      break;
    case Happening::link_bytes:
    case Happening::link_ends:
      to_node_end(occurrence);
      break;
    case Happening::client_bytes:
      acting_client_ = connections_[occurrence.number];
      machine.client_bytes(now_, connection, occurrence.bytes);
      break;
    case Happening::client_broken:
      machine.client_gone(now_, connection, lockd::HangUp::broken);
      break;
    case Happening::client_gone:
      machine.client_gone(now_, connection, lockd::HangUp::closed_by_client);
      break;
    default:
      break;
  }
  after_machine(occurrence.node);
}

void World::to_world(const Occurrence& occurrence) {
  switch (occurrence.what) {
    case Happening::message:
      if (!traffic_) break;
      multicast();
      schedule(Happening::message, options_.message_every);
      break;
    case Happening::partition:
      if (healed_) break;
      if (network_.cut() && random_.chance(1, 2)) {
        network_.heal();
        say(0, "network healed");
      } else {
        network_.partition();
        say(0, "network cut");
        coverage_.add("fault.partition");
        if (options_.adjacency) coverage_.add("fault.adjacency");
      }
      schedule(Happening::partition, options_.partition_every);
      break;
    case Happening::flap:
      if (healed_) break;
      network_.flap();
      coverage_.add("fault.flap");
      schedule(Happening::flap, options_.flap_every);
      break;
    case Happening::crash:
      if (healed_) break;
      crash_some();
      schedule(Happening::crash, options_.crash_every);
      break;
    case Happening::restart:
      if (!machines_[occurrence.node]->running() && !gone_[occurrence.node]) {
        restart(occurrence.node);
      }
      break;
    case Happening::pause: {
      if (healed_) break;
      const auto up = running();
      if (!up.empty()) {
        pause(up[random_.below(up.size())], pause_length());
      }
      schedule(Happening::pause, options_.pause_every);
      break;
    }
    case Happening::resume:
      if (machines_[occurrence.node]->paused &&
          occurrence.number == machines_[occurrence.node]->timer_number) {
        resume(occurrence.node);
      }
      break;
    case Happening::client_pause:
      if (healed_) break;
      if (const std::size_t client = random_.below(clients_.size()); !clients_[client]->paused) {
        const Duration any = random_.between(milliseconds(1), milliseconds(2500));
        pause_client(client, random_.chance(1, 2) ? about_a_lease(client) : any);
      }
      schedule(Happening::client_pause, options_.pause_every);
      break;
    case Happening::client_resume:
      resume_client(occurrence.node);
      break;
    case Happening::client_fault:
      if (healed_) break;
      fail_client(random_.below(clients_.size()));
      schedule(Happening::client_fault, options_.client_fault_every);
      break;
    case Happening::heal:
      heal();
      break;
    case Happening::notices:
      tell_notices();
      break;
    case Happening::member_change:
      change_members();
      break;
    case Happening::put_right:
      put_members_right();
      break;
    case Happening::agent_links:
      link_agent(occurrence.node);
      break;
    case Happening::agent_bytes:
    case Happening::agent_cut:
      to_agent_end(occurrence);
      break;
    case Happening::process_acts:
      if (!traffic_) break;
      act_in_groups();
      queue_.push(processes_->next_act(now_), Happening::process_acts, 0);
      break;
    case Happening::agent_fault:
      if (healed_) break;
      fail_agent();
      schedule_agent_fault();
      break;
    case Happening::link_look:
      look_at_link(occurrence.number);
      break;
    case Happening::aimed_fault:
      fire(occurrence.node, shots_[occurrence.number]);
      break;
    case Happening::network_heals:
      if (!healed_) network_.heal();
      break;
    case Happening::rule_change:
      change_rules();
      break;
    case Happening::ban:
      change_ban();
      break;
    case Happening::raise_tokens:
      raise_tokens();
      break;
    case Happening::disaster:
      continue_disaster();
      break;
    case Happening::limit_change:
      change_limit();
      break;
    case Happening::revocation:
      revoke();
      break;
    case Happening::holder_fails:
      if (!healed_ && hit(occurrence.node, Shot(shots_[occurrence.number])))
        coverage_.add("revoke.holder_failed");
      break;
    case Happening::program_action:
      run_program_action(occurrence.number);
      break;
    case Happening::mark:
      mark_lockspace();
      break;
    case Happening::purge:
      purge_orphans();
      break;
    case Happening::fencing:
      fence();
      break;
    case Happening::fencing_ends:
      confirm_fencing(occurrence.number);
      break;
    case Happening::lie:
      lie();
      break;
    case Happening::episode:
      if (!healed_) begin_episode(options_.plan->episodes[occurrence.number]);
      break;
    case Happening::sick_turn:
      take_turn(occurrence.node, occurrence.number);
      break;
    case Happening::planned_change:
      change_as_planned();
      break;
    default:
      break;
  }
}

void World::after_machine(std::size_t node) {
  Machine& machine = *machines_[node];
  if (machine.running()) {
    if (machine.long_step()) {
      violations_.push_back(
          {"STEP", "at node " + std::to_string(node + 1) + ", " + *machine.long_step()});
    }
    // With ballast, each check takes as long as a thousand events.
    if (options_.check_invariants && (!ballast_ || events_ % 1024 == 0)) {
      machine.node().check_invariants();
      if (with_daemons()) machine.daemon().check_invariants();
    }
    if (with_daemons() && machine.daemon().failure()) {
      violations_.push_back(
          {"E11", "node " + std::to_string(node + 1) + " stopped: " + *machine.daemon().failure()});
      return;
    }
  }
  // Departures are applied without a command.
  if (machine.running() && with_daemons() && machine.daemon().replica().last_table() != nullptr) {
    check_work(*machine.daemon().replica().last_table());
  }
  if (machine.running() && options_.has_restarts()) watch_restarts(node);
  if (machine.running() && machine.has_backlog())
    coverage_.add(machine.node().config().congested ? "backlogs.congested" : "backlogs.short");
  if (machine.running() && !machine.paused) dismiss_banned(node);
  if (struck_ && !healed_) {
    const std::size_t victim = *struck_;
    struck_.reset();
    if (machines_[victim]->running()) crash(victim);
  }
  const std::uint64_t temptation = std::exchange(temptation_, 0);
  if (temptation != 0 && options_.strike_at_delivery && !healed_ && machine.running() &&
      random_.chance(1, temptation)) {
    strike(node);
  }
  if (machine.running() && !machine.paused && machine.leaving()) {
    // As in Service::before_waiting(), the links end only after the daemon's last words.
    if (with_daemons() && machine.daemon().has_dismissed_clients()) close_links_of(node);
    if (machine.may_leave(now_)) leave(node);
  }
  if (!machine.running() || machine.paused) return;
  const auto deadline = machine.next_timeout();
  const Duration at = deadline ? std::max(*deadline, now_ + Duration(1)) : Duration::max();
  if (machine.timer == std::pair(machine.timer_number, at)) return;
  machine.timer = {++machine.timer_number, at};
  if (deadline) queue_.push(at, Happening::timer, node, machine.timer_number);
}

void World::multicast() {
  const auto up = running();
  if (up.empty()) return;
  const bool lone = options_.lone_sender && random_.chance(31, 32);
  const std::size_t node = up[lone ? 0 : random_.below(up.size())];
  Machine& machine = *machines_[node];
  if (machine.paused) return;
  constexpr evs::Service kServices[] = {evs::Service::safe, evs::Service::safe,
                                        evs::Service::agreed, evs::Service::fifo,
                                        evs::Service::unordered};
  const std::size_t kept_free =
      options_.small_windows ? evs::Config().send_queue_bytes_max - kBacklogOfSmallWindows : 0;
  const std::uint64_t burst =
      random_.chance(1, 10) ? random_.between(std::uint64_t{2}, std::uint64_t{30}) : 1;
  for (std::uint64_t i = 0; i < burst && machine.running() && !machine.paused; ++i) {
    evs::Service service = kServices[random_.below(std::size(kServices))];
    if (options_.turns && random_.chance(15, 16)) service = evs::Service::safe;
    std::uint64_t size = random_.between(std::uint64_t{0}, std::uint64_t{120});
    if (random_.chance(1, 20)) size = random_.between(std::uint64_t{500}, std::uint64_t{6000});
    if (options_.large_messages && random_.chance(1, 50)) size = random_.below(1024 * 1024);
    base::Buffer payload(size);
    for (std::size_t at = 0; at < payload.size() && at < 16; ++at) {
      payload[at] = static_cast<std::byte>(random_.below(256));
    }
    if (machine.node().send_room() <= payload.size() + kept_free) return;
    acting_ = node;
    if (!machine.multicast(now_, service, payload)) {
      violations_.push_back({"send", "a message was not taken although the queue had room"});
      return;
    }
    after_machine(node);
  }
}

// One ring of all who are to be together, and with daemons one active epoch whose table all hold.
bool World::whole() const {
  const std::vector<std::size_t> resting = this->resting();
  if (resting.empty()) return false;
  const evs::Node& first = machines_[resting.front()]->node();
  for (std::size_t i : resting) {
    const auto& machine = machines_[i];
    if (!machine->running() || machine->leaving()) return false;
    if (machine->node().state() != evs::NodeState::operational) return false;
    if (machine->node().regular().id != first.regular().id) return false;
    if (!with_daemons()) continue;
    if (machine->has_backlog()) return false;
    const lockd::ReplicaStatus status = machine->daemon().status(machine->clock().at(now_));
    if (status.phase != lockd::ReplicaPhase::active || status.holders != resting.size()) {
      return false;
    }
  }
  return first.regular().members.size() == resting.size();
}

void World::look() {
  if (majority_checker_) majority_checker_->advance(now_);
  if (options_.sluggish_disks && now_ > options_.faulty_time + kSecondSignalAfter) {
    for (const std::size_t node : running()) {
      if (machines_[node]->leaving()) stop(node);
    }
  }
  whole_for_ = whole() ? whole_for_ + 1 : 0;
  check_waits();
  barrier_checker_.whole(whole_for_ > 0 ? std::optional(now_ - (whole_for_ - 1) * kRestStep)
                                        : std::nullopt);
  // The fencing service may still reboot a node.
  if (options_.recovery.is_on) return;
  if (undisturbed_ || partition_lasts_ || whole_for_ == 0 || !members_right_ || format_rises() ||
      records_machines())
    return;
  // Who has not found a daemon yet may still lose its locks, and so does a client that says no more
  // after nonsense.
  const auto is_away = [](const auto& client) { return !client->wire().open(); };
  if (std::ranges::any_of(clients_, is_away)) return;
  // Nobody here knows of the locks from before a blackout, whose holders go on till their leases
  // end.
  const auto is_cold = [this](std::size_t i) {
    return machines_[i]->daemon().status(machines_[i]->clock().at(now_)).cold;
  };
  if (with_daemons() && std::ranges::any_of(resting(), is_cold)) return;
  undisturbed_ = true;
  coverage_.add(healed_ ? "undisturbed.healed" : "undisturbed.from_the_start");
  lock_checker_.undisturbed(now_);
  // The response to a renewal waits while a slow disk reserves tokens.
  if (!options_.slow_disks) http_checker_.undisturbed(now_);
}

void World::act_in_groups() {
  const auto up = running();
  if (up.empty()) return;
  const std::size_t node = up[events_ % up.size()];
  Machine& machine = *machines_[node];
  if (machine.paused || machine.leaving() || node >= serving()) return;
  acting_ = node;
  processes_->act(now_, node, machine);
  after_machine(node);
}

void World::act_in_ballast() {
  if (!traffic_) ballast_->wind_down();
  for (std::size_t node = 0; node < serving(); ++node) {
    if (!accepts_connections(node)) continue;
    acting_ = node;
    ballast_->act(now_, node, *machines_[node]);
    after_machine(node);
  }
  if (const auto at = healed_ ? std::nullopt : where_members_can_change()) {
    lockd::MemberWish retain;
    retain.kind = lockd::MemberWish::Kind::retain;
    retain.lockspace.name = Ballast::kRetaining;
    const lockd::State& table = *machines_[*at]->daemon().replica().table();
    if (table.find_retaining(base::bytes_of(retain.lockspace.name)) == nullptr) wish(*at, retain);
  }
  run_at(now_ + milliseconds(25), [this] { act_in_ballast(); });
}

std::optional<std::string> World::unrest() const {
  if (!whole()) return "the nodes are not active in one ring";
  if (!members_right_) return "the member set has not been restored";
  if (format_rises()) return "the cluster format has not risen";
  for (std::size_t i : resting()) {
    const auto& machine = machines_[i];
    const evs::NodeStatus order = machine->node().status(machine->clock().at(now_));
    if (order.waiting_messages != 0) return "a message has not been sent";
    if (order.stable != order.highest || order.delivered != order.highest)
      return "a message is not yet stable and delivered";
    if (!with_daemons()) continue;
    const lockd::ReplicaStatus status = machine->daemon().status(machine->clock().at(now_));
    if (status.cold) return "the cold start has not ended";
    if (status.orphans > 0) return "an orphaned session remains";
    const lockd::State& table = *machine->daemon().replica().table();
    if (table.counts().locks > 0) return "a lock remains";
    if (table.counts().outcomes > 0) return "an outcome remains";
    if (!table.http_sessions().all().empty()) return "an HTTP session remains";
    if (!table.failures().all().empty()) return "a failure has not been recovered";
    if (std::ranges::distance(table.barriers().open_steps()) > 0) return "a barrier step is open";
    const auto is_revoked = [](const auto& one) {
      return one.second.lease_state.revoked.has_value();
    };
    if (std::ranges::any_of(table.sessions(), is_revoked)) return "a revoked session remains";
  }
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (core_[clients_[i]->server] && !clients_[i]->at_rest())
      return "client " + std::to_string(i) + " has not finished";
  }
  if (groups_ && !groups_->at_rest()) return "a group member has not finished";
  if (http_network_ && http_network_->has_late_requests()) return "an HTTP request is in transit";
  if (!std::ranges::all_of(http_clients_, &HttpClient::at_rest))
    return "an HTTP client has not finished";
  return std::nullopt;
}

void World::schedule(Happening what, Duration mean) {
  if (mean > Duration(0)) queue_.push(now_ + random_.between(Duration(0), 2 * mean), what, 0);
}

std::vector<std::size_t> World::running() const {
  std::vector<std::size_t> up;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    if (machines_[i]->running()) up.push_back(i);
  }
  return up;
}

std::vector<std::size_t> World::resting() const {
  const auto first = std::ranges::find(core_, true) - core_.begin();
  const Machine& one = *machines_[static_cast<std::size_t>(first)];
  std::vector<std::size_t> found;
  if (!one.running()) return found;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    const bool in_ring =
        machines_[i]->running() && machines_[i]->node().regular().id == one.node().regular().id;
    if (core_[i] || in_ring) found.push_back(i);
  }
  return found;
}

void World::say(std::size_t node, const std::string& what) {
  if (!trace_) return;
  std::printf("%12.6f  node %zu  %s\n", static_cast<double>(now_.count()) / 1e9, node + 1,
              what.c_str());
}

}  // namespace sim
