// What the simulated world hears of its machines, and passes on to the judges.
#include <algorithm>
#include <bit>
#include <chrono>
#include <iterator>

#include "base/hash.h"
#include "evs/flight_recorder.h"
#include "evs/ring.h"
#include "lockd/replica/ring_message.h"
#include "tests/sim/read_barriers.h"
#include "tests/sim/read_copies.h"
#include "tests/sim/world.h"

namespace sim {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

// FNV-1a: good enough to tell commands apart.
std::uint64_t digest_of(base::Bytes bytes) {
  std::uint64_t hash = 0xcbf29ce484222325u;
  for (std::byte b : bytes) hash = (hash ^ std::to_integer<std::uint64_t>(b)) * 0x100000001b3u;
  return hash;
}

// An ACTIVATE is not a command.
std::optional<lockd::Command::Body> command_in(base::Bytes payload) {
  auto message = lockd::decode_ring_message(payload);
  auto* ordered = message ? std::get_if<lockd::Ordered>(&message->body) : nullptr;
  return ordered ? std::optional(std::move(ordered->command.body)) : std::nullopt;
}

bool is_ready_message(base::Bytes payload) {
  if (payload.empty() || payload.back() != static_cast<std::byte>(lockd::PayloadKind::replica))
    return false;
  const auto message = lockd::decode_ring_message(payload.first(payload.size() - 1));
  return message && std::holds_alternative<lockd::Ready>(message->body);
}

bool leaves_by_force(const std::optional<lockd::Command::Body>& command) {
  const auto* leave = command ? std::get_if<lockd::LeaveLockspace>(&*command) : nullptr;
  return leave && leave->force;
}

void read_orphans_and_holds(const lockd::Command::Body& command, const lockd::State& state,
                            Applied& applied) {
  applied.drops_orphans = std::holds_alternative<lockd::DropOrphans>(command);
  const auto* keep = std::get_if<lockd::KeepLock>(&command);
  if (keep && !state.changes().empty() && state.changes().front().status == dlm::Status::ok)
    applied.hold = {state.changes().front().lock, {keep->request.session, keep->request.id}};
  const auto* acquire = std::get_if<lockd::Acquire>(&command);
  if (!acquire || (acquire->flags & base::lock_flag::adopt_orphan) == 0) return;
  for (const auto& [id, session] : state.sessions()) {
    if (session.dead() || session.orphaned()) applied.unsettled.push_back(id);
  }
}

// Any table may be the one that a newcomer gets.
bool loads_again(const lockd::State& state) {
  base::Buffer image;
  state.serialize(image);
  const auto loaded = lockd::State::deserialize(image, state.limits());
  return loaded && loaded->digest() == state.digest();
}

std::string range_in_trace(const base::Range& range) {
  if (range.whole()) return "";
  const std::uint64_t block = Resources::blocks(0, 1).end;
  return " blocks " + std::to_string(range.start / block) + ":" + std::to_string(range.end / block);
}

LockspaceSeen seen_in_table(const std::string& name, const lockd::Lockspace& lockspace) {
  LockspaceSeen seen{name, lockspace.generation, lockspace.gone.empty(), {}, {}};
  for (const auto& member : lockspace.members) {
    seen.members.emplace_back(member.processor.node, member.slot);
  }
  for (const auto& member : lockspace.gone) {
    seen.failed.emplace_back(member.processor.node, member.slot);
  }
  return seen;
}

std::string members_in_trace(const lockd::Lockspace& lockspace) {
  std::string text;
  for (const auto* members : {&lockspace.members, &lockspace.gone}) {
    text += members == &lockspace.gone ? "; failed:" : " members:";
    for (const lockd::LockspaceMember& member : *members)
      text += " " + base::to_string(member.processor) + "@" + std::to_string(member.slot);
  }
  return text;
}

}  // namespace

void World::on_trace(std::size_t node, const evs::TraceRecord& record) {
  const Uncounted checking;
  if (record.event == evs::TraceEvent::token_released && machines_[node]->running())
    renewal_checker_.released_token(machines_[node]->processor(), boot_clock(node));
  if (record.event == evs::TraceEvent::message_numbered) {
    evs_checker_.sent(machines_[node]->processor(), record.ring, record.sequence, record.index);
  }
  if (record.event == evs::TraceEvent::install_regular ||
      record.event == evs::TraceEvent::recovered) {
    temptation_ = 60;
  }
  if (crash_at_ && record.event == *crash_at_ && now_ > milliseconds(200) && !healed_ &&
      machines_[node]->running() && random_.chance(1, 4)) {
    struck_ = node;
    coverage_.add("fault.crash_at." + std::string(evs::to_string(*crash_at_)));
    crash_at_.reset();
  }
  if (!trace_ || (!traces_traffic() && !evs::FlightRecorder::keeps(record.event))) return;
  std::string line(evs::to_string(record.event));
  line += " ring=" + base::to_string(record.ring) + " seq=" + std::to_string(record.sequence);
  if (record.reason != evs::Reason::none) line += " " + std::string(evs::to_string(record.reason));
  if (record.processor.node != base::NodeId{}) line += " " + base::to_string(record.processor);
  if (record.teller != base::NodeId{}) line += " told by " + base::to_string(record.teller);
  say(node, line);
}

void World::on_event(std::size_t node, const evs::Event& event) {
  const Uncounted checking;
  const base::Processor at = machines_[node]->processor();
  if (const auto* change = std::get_if<evs::ConfigurationChange>(&event)) {
    if (trace_) {
      const bool regular = change->configuration.kind == evs::ConfigurationKind::regular;
      std::string line = regular ? "REGULAR " : "TRANSITIONAL ";
      line += base::to_string(change->configuration.id) + " {";
      for (const auto& member : change->configuration.members) {
        line += " " + base::to_string(member);
      }
      say(node, line + " }");
    }
    evs_checker_.configuration(at, *change);
    if (groups_) groups_->installed(at, change->configuration);
    if (majority_checker_) judge_configuration(node, change->configuration);
    if (with_daemons()) lock_checker_.installed(now_, at, change->configuration);
    return;
  }
  const auto& delivery = std::get<evs::Delivery>(event);
  const bool safe = delivery.service == evs::Service::safe;
  if (safe && temptation_ == 0) temptation_ = 60;
  if (traces_traffic()) {
    say(node, "deliver " + base::to_string(delivery.ring) + " seq=" +
                  std::to_string(delivery.sequence) + "/" + std::to_string(delivery.index) +
                  " from " + base::to_string(delivery.sender) + (safe ? " safe" : " agreed"));
  }
  evs_checker_.delivered(at, delivery);
  read_check(node, delivery.payload, &delivery);
  // The sender of a READY has the whole table, although it may deliver that message after others.
  if (with_daemons() && !saved_table_checker_.is_holder(delivery.sender) &&
      is_ready_message(delivery.payload))
    saved_table_checker_.has_table(delivery.sender);
  if (delivery.sequence >> 32 != 0) coverage_.add("numbers.packet_over_32_bits");
}

void World::on_transmit(std::size_t node, evs::NodeMask to, const base::Buffer& sealed) {
  if (options_.multicast && std::popcount(to) > 1) {
    coverage_.add("network.to_group");
    to = evs::all_of(machines_.size());
  }
  for (std::size_t other = 0; other < machines_.size(); ++other) {
    if (machines_[other]->cluster() != machines_[node]->cluster()) continue;  // It would not open.
    if ((to >> other & 1) != 0) network_.send(now_, node, other, sealed, queue_);
  }
}

void World::on_multicast(std::size_t node, evs::Service service, base::Bytes payload) {
  evs_checker_.taken(machines_[node]->processor(), service, payload);
  read_check(node, payload, nullptr);
  boots_.try_emplace(machines_[node]->processor(), machines_[node]->boots());
}

void World::on_life_ends(std::size_t node) {
  count(*machines_[node]);
}

// Programs and the other nodes never learn of these events.
void World::on_last_event(std::size_t node, const evs::Event& event) {
  const base::Processor at = machines_[node]->processor();
  if (const auto* change = std::get_if<evs::ConfigurationChange>(&event)) {
    evs_checker_.configuration(at, *change);
    lock_checker_.installed(now_, at, change->configuration);
  } else {
    evs_checker_.delivered(at, std::get<evs::Delivery>(event));
  }
}

void World::on_table_restored(std::size_t node, const base::Processor& predecessor) {
  say(node, "loads the table that " + base::to_string(predecessor) + " has saved");
  const Machine& machine = *machines_[node];
  lock_checker_.restored(machine.processor(), predecessor);
  with_saved_table_.insert(machine.processor());
  const bool knows_time = options_.has_restarts() && options_.wall_clocks == WallClocks::correct;
  const Duration earlier = now_ - milliseconds(500);  // The clocks of the others may be slow.
  saved_table_checker_.loaded(machine.processor(), *machine.disk().record(),
                              knows_time ? machine.clock_ceiling(earlier) : 0);
}

void World::on_record_write(std::size_t node, std::uint64_t id) {
  if (options_.has_restarts()) temptation_ = 30;
  Duration takes = random_.between(microseconds(100), milliseconds(5));
  if (options_.slow_disks && (options_.sluggish_disks || random_.chance(1, 3))) {
    coverage_.add("fault.slow_disk");
    takes = random_.between(milliseconds(5), milliseconds(1500));
    say(node, "begins a slow write of " + std::to_string(takes / milliseconds(1)) + " ms");
    lock_checker_.disk_is_slow_until(now_ + takes);
  }
  disks_idle_from_ = std::max(disks_idle_from_, now_ + takes);
  queue_.push(now_ + takes, Happening::record_written, node, id);
}

void World::on_bytes(std::size_t node, const char* kind, base::Bytes bytes) {
  if (!trace_) return;
  const Uncounted checking;
  const std::uint64_t digest = digest_of(bytes);
  bytes_digest_ = base::mix(bytes_digest_, digest);
  if (options_.trace_bytes) {
    say(node, std::string(kind) + " of " + std::to_string(bytes.size()) + " bytes, digest " +
                  std::to_string(digest));
  }
}

void World::on_output(std::size_t node, lockd::ConnectionId connection, base::Bytes bytes,
                      bool close) {
  const Uncounted checking;
  if (ballast_ && ballast_->hear(connection, bytes, close)) return;
  if (processes_ && processes_->hear(connection, bytes, close)) return;
  const auto number = static_cast<std::uint64_t>(connection);
  if (!connections_[number]) {
    if (!answer_over_link(number, bytes, close)) send_to_program(number, bytes, close);
    return;
  }
  const std::size_t client = *connections_[number];
  const auto promise = wire_tap_.written(now_, machines_[node]->processor(), number,
                                         machines_[clients_[client]->machine()]->clock(), bytes);
  if (promise && !ballast_) {
    renewal_checker_.promised(machines_[node]->processor(), is_loading(node), boot_clock(node),
                              promise->session, promise->remaining);
  }
  if (answer_over_link(number, bytes, close)) return;
  queue_.push(pipe_time(client), Happening::daemon_bytes, client, number,
              base::Buffer(bytes.begin(), bytes.end()));
  if (close) queue_.push(pipe_time(client), Happening::daemon_gone, client, number);
}

// Before the bytes that speak of them, on the way of which the client may hang up.
bool World::on_places(lockd::ConnectionId connection,
                      std::shared_ptr<liblock::protocol::LentPlaces> places) {
  const auto number = static_cast<std::uint64_t>(connection);
  Client& client = *clients_[*connections_[number]];
  if (client.agent) return false;  // It is on another machine.
  if (client.connection != number) return true;
  client.page = places;
  client.wire().attach(std::move(places));
  return true;
}

void World::activated(const lockd::Epoch& epoch, const std::vector<base::Processor>& members,
                      const std::vector<base::Processor>& holders, const lockd::Activate& activate,
                      const evs::Configuration& configuration) {
  const Uncounted checking;
  Activation told;
  temptation_ = 12;
  const std::uint64_t offset = machines_[acting_]->epoch_offset;
  told.epoch = epoch.number + offset;
  told.ring = epoch.ring;
  told.members = members;
  for (const base::Processor& voter : activate.voters) told.voters.push_back(voter.node);
  told.votes_in_all = votes_of(activate.set);
  for (const lockd::Member& member : activate.set.members) {
    const bool voted = std::ranges::find(told.voters, member.id) != told.voters.end();
    told.votes += voted && !member.joining ? member.votes : 0;
  }
  for (const lockd::Departure& departure : activate.departures)
    told.departed.push_back(departure.processor.node);
  std::vector<base::NodeId> absent;
  std::ranges::copy_if(told.departed, std::back_inserter(absent), [&](base::NodeId node) {
    return std::ranges::count(members, node, &base::Processor::node) == 0 &&
           !with_saved_table_.contains(holders.front());
  });
  absent_in_epoch_.try_emplace(told.epoch, std::move(absent));
  with_saved_table_.erase(machines_[acting_]->processor());
  renewal_checker_.activated(machines_[acting_]->processor());
  told.cold = !activate.donor;
  told.donor = holders.front();
  epoch_numbers_.try_emplace(epoch, told.epoch);
  told.donor_epoch = activate.donor ? epoch_numbers_[activate.donor->epoch] : 0;
  if (groups_)
    groups_->activated(told.epoch, told.cold ? std::nullopt : std::optional(told.donor_epoch));
  check_warm(activate);
  note_restoration(members, activate, told.epoch);
  saved_table_checker_.activated(machines_[acting_]->processor(), epoch, told, activate.token_base,
                                 configuration.kind == evs::ConfigurationKind::regular);
  note_lease_terms(told.epoch, activate);
  check_format_hold();
  check_not_declined(epoch);
  lock_checker_.activated(now_, machines_[acting_]->processor(), configuration.kind, told);
  say(acting_, "ACTIVATE epoch " + std::to_string(epoch.number) + " in format " +
                   std::to_string(activate.set.format) +
                   (told.cold ? " cold"
                              : " with the table of epoch " + std::to_string(told.donor_epoch) +
                                    " at " + base::to_string(told.donor)));
}

void World::check_work(const lockd::State& state) {
  if (state.work() <= state.work_bound()) return;
  violations_.push_back({"WORK", "a command visited " + std::to_string(state.work()) +
                                     " records, and its bound is " +
                                     std::to_string(state.work_bound())});
}

// Requests may be passed only if their node is outside the ring, and not because of a restart.
void World::read_absences(const lockd::State& state, const lockd::Effects& effects,
                          Applied& applied) {
  for (const lockd::Effect& effect : effects) {
    const auto* orphan = std::get_if<lockd::BecameOrphan>(&effect);
    const lockd::Session* session = orphan != nullptr ? state.find(orphan->mark.session) : nullptr;
    if (session != nullptr && session->absent() &&
        std::ranges::count(absent_in_epoch_[applied.place.epoch], session->at.node) == 0)
      violations_.push_back({"FIFO", "a session loses its turn, although its node has not left"});
  }
  const std::set<base::SessionId>& absent = state.session_table().absent();
  if (!ballast_) {
    applied.absent = absent;
    return;
  }
  // The ballast has thousands of absent sessions, and no checker asks for them.
  for (const base::SessionId id : ballast_->other_sessions())
    if (absent.contains(id)) applied.absent.insert(id);
}

// A table near its limits is small, and the most likely one not to load, so it is loaded more
// often.
void World::check_table(const lockd::State& state, const Applied& applied) {
  const bool at_limit =
      options_.limits && std::ranges::any_of(state.changes(), [&](const auto& one) {
        return one.kind != dlm::Effect::Kind::refused &&
               state.locks().count_of(one.lock.session) >= options_.limits->locks_per_session;
      });
  const std::uint64_t one_in = ballast_ ? 16'383 : options_.many_holders > 0 ? 255 : 31;
  if ((at_limit || applied.command % one_in == 0) && !loads_again(state)) {
    violations_.push_back({"LOAD", "the image of a table does not load to that table"});
  }
}

void World::applied(const lockd::Epoch& epoch, const evs::Delivery& delivery,
                    const evs::Configuration& configuration, const lockd::State& state,
                    const lockd::Effects& effects) {
  machines_[acting_]->end_command(state.work() + effects.size());
  const Uncounted checking;
  if (ballast_) {
    ballast_->note(state, effects);
    if (state.failures().all().size() > Ballast::kScale) coverage_.add("ballast.many_failures");
    if (state.http_sessions().all().size() > Ballast::kScale)
      coverage_.add("ballast.many_http_sessions");
  }
  const auto is_ballast = [&](base::SessionId id) { return ballast_ && ballast_->owns(id); };
  Applied told;
  told.at = now_;
  told.by = machines_[acting_]->processor();
  told.sender = delivery.sender;
  told.place = {epoch.number + machines_[acting_]->epoch_offset, delivery.ring, delivery.sequence,
                delivery.index};
  told.kind = configuration.kind;
  told.configuration = configuration.id;
  told.command = digest_of(delivery.payload);
  told.state = state.digest();
  told.postponed = state.locks().has_postponed();
  if (told.postponed) coverage_.add("locks.steps_postponed");
  const auto command = command_in(delivery.payload);
  if (http_network_) read_http(command ? &*command : nullptr, state, effects, told);
  if (options_.traffic.retention)
    told.retention = read_retention(command ? &*command : nullptr, state, effects);
  if (command) {
    // Every other command follows its daemon's NODE_PRESENT [safety rule 116].
    if (!std::holds_alternative<lockd::NodeStopping>(*command))
      told.sender_boot = boots_.at(told.sender);
    read_orphans_and_holds(*command, state, told);
    check_holds(*command, state, effects, told);
    if (auto copies = groups_ ? read_copies(*command, state) : std::nullopt) {
      copies->epoch = told.place.epoch;
      copies->place = {delivery.ring, delivery.sequence, delivery.index};
      groups_->applied(*copies);
    }
    if (told.hold) houses_.erase(told.hold->hold.session);
    if (const auto* revoke = std::get_if<lockd::Revoke>(&*command))
      told.revoke = read_revocation(*revoke, state, effects);
  }
  check_work(state);
  read_absences(state, effects, told);
  read_sessions(state, told.place);
  if (told.by == told.sender) {
    check_table(state, told);
    if (options_.traffic.force && leaves_by_force(command)) coverage_.add("locks.forced_leaves");
  }
  if (traces_traffic()) {
    say(acting_, "applied " + std::to_string(delivery.sequence) + "/" +
                     std::to_string(delivery.index) + " state " + std::to_string(told.state));
  }
  // A house whose id no disk had reserved is forgotten by a cold start, and a client may get it.
  for (const lockd::Effect& effect : effects) {
    if (const auto* opened = std::get_if<lockd::Opened>(&effect)) houses_.erase(opened->session);
  }
  houses_.insert(state.houses().begin(), state.houses().end());
  if (ballast_ && state.purge_pending()) last_release_at_ = now_;  // Its small steps take seconds.
  for (const dlm::Effect& change : state.changes()) {
    // Session 0 is nobody: what keeps a cold table from granting.
    if (base::value(change.lock.session) == 0 || is_ballast(change.lock.session)) continue;
    if (change.kind == dlm::Effect::Kind::released) last_release_at_ = now_;
    // A lock can be granted and freed by one command: then only its request tells what it was on.
    std::string& resource = lock_resources_[change.lock];
    std::uint64_t tokens = 0;
    if (const auto lock = state.find_lock(change.lock.session, change.lock.acquired_by)) {
      resource = base::text_of(lock->on.resource);
      tokens = dlm::is_placeholder(lock->flags) ? 0 : dlm::tokens_of_right(lock->flags);
      if (tokens == 0 && change.kind == dlm::Effect::Kind::granted) {
        coverage_.add("rights.placeholders");
      }
      if (state.locks().count_of(change.lock.session) > state.limits().locks.locks) {
        violations_.push_back({"LIM", "a session has more locks than its limit allows"});
      }
      if (change.kind == dlm::Effect::Kind::granted && houses_.count(change.lock.session) == 0) {
        told.granted_in.emplace_back(change.lock, base::text_of(lock->on.lockspace));
      }
    }
    told.effects.push_back({change, resource, houses_.count(change.lock.session) != 0, tokens});
    if (traces_traffic()) {
      say(acting_, "applied " + std::to_string(delivery.sequence) + " lock " +
                       std::to_string(base::value(change.lock.session)) + "/" +
                       std::to_string(base::value(change.lock.acquired_by)) + " " +
                       told.effects.back().resource + " " +
                       std::string(dlm::to_string(change.kind)) + " " +
                       std::string(base::to_string(change.mode)) + " by " +
                       std::to_string(base::value(change.request)) + " token " +
                       std::to_string(base::value(change.token)) + " " +
                       std::string(dlm::to_string(change.status)) + " notes " +
                       std::to_string(change.notes) + range_in_trace(change.range));
    }
  }
  for (const lockd::Effect& effect : effects) {
    // Unless its client has closed it, whatever ends a session must have waited for its last
    // promise, or ended it by force.
    if (const auto* ended = std::get_if<lockd::SessionEnded>(&effect)) {
      const bool forced = leaves_by_force(command);
      if (forced) coverage_.add("locks.sessions_ended_by_force");
      const bool with_node = ended->reason == lockd::SessionEnded::Reason::expired;
      told.ended.push_back({ended->session,
                            forced ? OrderedEnd::How::forced : OrderedEnd::How::expired,
                            with_node || forced});
    } else if (const auto* opened = std::get_if<lockd::Opened>(&effect)) {
      told.attached.emplace_back(opened->session, opened->at);
      const lockd::Session* session = state.find(opened->session);
      if (session && session->uid >= base::kFirstUidOfAgents)
        told.behind_agents.emplace_back(session->id, session->uid);
    } else if (const auto* settled = std::get_if<lockd::Settled>(&effect)) {
      lose_result(*settled);
    } else if (const auto* revoked = std::get_if<lockd::GrantRevoked>(&effect)) {
      if (told.kind == evs::ConfigurationKind::regular && state.find(revoked->holder) != nullptr)
        lease_checker_.revoked(now_, told.by, revoked->holder);
    } else if (std::holds_alternative<lockd::OrphansReturned>(effect)) {
      coverage_.add("locks.orphans_returned");
    } else if (const auto* resumed = std::get_if<lockd::Resumed>(&effect)) {
      if (resumed->outcome == lockd::Resumed::Outcome::resumed) {
        told.attached.emplace_back(resumed->session, resumed->at);
      }
    } else if (const auto* deadlocked = std::get_if<lockd::Deadlocked>(&effect)) {
      told.deadlocks.push_back(deadlocked->deadlock);
      coverage_.add("locks.deadlocks");
    } else if (const auto* replied = std::get_if<lockd::Replied>(&effect)) {
      if (replied->reply.status == lockd::Status::too_many_locks)
        coverage_.add("limits.locks_refused");
      if (replied->reply.status == lockd::Status::deadlock)
        told.refused_as_deadlock.push_back({replied->session, replied->reply.request});
    }
  }
  for (const auto& [name, lockspace] : state.lockspaces().all()) {
    told.lockspaces.push_back(seen_in_table(name, lockspace));
    if (traces_traffic()) say(acting_, "lockspace " + name + members_in_trace(lockspace));
  }
  for (const auto& [session, daemon] : told.attached) {
    if (trace_ && !is_ballast(session))
      say(acting_,
          "session " + std::to_string(base::value(session)) + " is at " + base::to_string(daemon));
  }
  if (options_.barrier_clients > 0) {
    for (const lockd::Effect& effect : effects) {
      const auto* opened = std::get_if<lockd::BarrierOpened>(&effect);
      if (opened) barrier_checker_.opened(now_, {opened->key.generation, opened->key.step});
    }
    told.barriers = read_barriers(delivery, state, effects);
  }
  lock_checker_.applied(told);
}

}  // namespace sim
