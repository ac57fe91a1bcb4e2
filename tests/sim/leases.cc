// The leases of nodes and clients in the simulated world, an administrator who changes their limit,
// and what the lease checker is told about them.
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "tests/sim/world.h"

namespace sim {

namespace {

bool delays_recovery(const lockd::State& table, const lockd::Session& session,
                     const std::string& lockspace) {
  return session.orphaned() && (table.lockspaces().find(lockspace)->users.contains(session.id) ||
                                table.locks().holds_in(session.id, base::bytes_of(lockspace)));
}

}  // namespace

// ---- Nodes ----

Duration World::draw_limit() {
  const bool varies = options_.limit_change_every > Duration(0);
  if (!varies || leases_random_.chance(1, 2)) return options_.lease_limit;
  return leases_random_.chance(1, 2) ? options_.lease
                                     : leases_random_.between(options_.lease, options_.lease_limit);
}

// The machine is down, and the administrator edits its file.
void World::configure_leases(std::size_t node) {
  Machine& machine = *machines_[node];
  if (options_.longer_node_lease > Duration(0))
    machine.set_lease(leases_random_.chance(1, 3) ? options_.longer_node_lease : options_.lease);
  machine.set_lease_limit(now_, draw_limit());
}

void World::change_limit() {
  if (healed_) return;
  schedule(Happening::limit_change, options_.limit_change_every);
  const Duration limit = draw_limit();
  const bool everywhere = leases_random_.chance(2, 3);
  const std::size_t chosen = leases_random_.below(machines_.size());
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    Machine& machine = *machines_[node];
    if ((!everywhere && node != chosen) || machine.paused || machine.leaving()) continue;
    const Duration before = machine.lease_limit();
    acting_ = node;
    machine.set_lease_limit(now_, limit);
    if (!machine.running() || machine.lease_limit() == before) continue;
    say(node, "reloads with a limit of " + std::to_string(limit.count()) + " ns");
    coverage_.add(limit > before ? "leases.limit_raised" : "leases.limit_lowered");
    after_machine(node);
  }
}

void World::note_lease_terms(std::uint64_t epoch, const lockd::Activate& activate) {
  const Duration limit = activate.leases.limit;
  lease_checker_.activated(limit);
  limits_by_epoch_[epoch] = limit;
  if (options_.lease_limit == Duration(0)) return;
  const Machine& machine = *machines_[acting_];
  const bool voted = std::ranges::count(activate.voters, machine.processor()) > 0;
  if (voted && machine.disk().record()->lease_max < limit)
    violations_.push_back({"LEASE", "an epoch begins before a voter has recorded its limit"});
  if (activate.donor || activate.cold_lease == Duration(0)) return;
  if (activate.cold_lease > options_.node_lease_max()) {
    coverage_.add("leases.long_cold_start");
  } else if (epoch == 1 && activate.cold_lease < limit) {
    coverage_.add("leases.new_uuid_founding");
  }
}

// A survivor cannot know the limit of an epoch that it has missed. As the manual advises, the
// administrator raises the key in its file in that case, and only then [safety rule 73].
void World::prepare_limit_for_recover(std::size_t node) {
  Machine& machine = *machines_[node];
  const std::uint64_t known = machine.disk().record()->last_active.number;
  for (const auto& [epoch, limit] : limits_by_epoch_) {
    if (epoch > known && limit > machine.lease_limit()) machine.set_lease_limit(now_, limit);
  }
}

// ---- Clients ----

AskedLease World::draw_lease(std::size_t client) {
  if (options_.plan) return options_.plan->lease_of_client(client);
  if (options_.lease_limit == Duration(0) || leases_random_.chance(1, 3)) return {};
  AskedLease asked;
  asked.or_less = client >= options_.clients || leases_random_.chance(1, 2);
  if (leases_random_.chance(1, 2)) {
    asked.length = options_.lease_limit;
  } else {
    asked.length = leases_random_.between(options_.lease / 2, options_.lease_limit * 5 / 4);
  }
  return asked;
}

void World::note_lease_of(Client& client) {
  const AskedLease asked = client.asked_lease();
  if (asked.length == Duration(0) || !client.wire().session()) return;
  asked_leases_[*client.wire().session()] = asked.length;
  if (!client.wire().ready()) return;
  const Duration lease = client.wire().granted_lease();
  lease_checker_.granted(now_, asked, lease);
  if (lease == std::exchange(client.last_lease, lease)) return;
  if (lease < asked.length) coverage_.add("leases.lowered");
  if (lease > asked.length) coverage_.add("leases.raised");
  if (lease <= options_.node_lease_max()) return;
  coverage_.add("leases.long");
  if (client.agent) coverage_.add("leases.long_behind_agent");
}

// The program exits once it has nothing to finish, and another one takes its place.
bool World::end_if_refused(std::size_t index) {
  Client& client = *clients_[index];
  if (!client.disabled || client.paused || client.wire().held() > 0) return false;
  say(client.machine(), "client " + std::to_string(index) + " is refused its lease");
  coverage_.add("leases.refused");
  lease_checker_.refused(now_, client.asked_lease());
  if (options_.recovery.is_on) client.end_work(false, trusting_lockspaces());
  replace_client(index);
  return true;
}

// ---- Waits ----

Duration World::longest_lease_of(base::SessionId session) const {
  const auto asked = asked_leases_.find(session);
  const Duration length = asked == asked_leases_.end() ? Duration(0) : asked->second;
  return std::clamp(length, options_.node_lease_max(), options_.lease_max());
}

LeaseChecker::Waits World::waits_in(const lockd::State& table) const {
  LeaseChecker::Waits waits;
  if (table.cold()) waits["the cold start"] = options_.lease_max();
  for (const auto& [id, session] : table.sessions()) {
    if (!session.mark() && !session.lease_state.revoked) continue;
    const std::string name = "session " + std::to_string(base::value(id)) + " in generation " +
                             std::to_string(base::value(session.generation));
    // Each renewal begins a new generation.
    if (session.unattached()) {
      waits["the silent HTTP " + name] = table.lease_of(session);
      continue;
    }
    if (session.failed()) {
      waits["the failed " + name] = table.lease_of(session);
      continue;
    }
    // A refused resume after a failure starts the wait again, and so does a forced leave.
    const int leases = options_.faultless && !session.ended() ? 1 : 2;
    if (session.lease_state.revoked) waits["the revoked " + name] = longest_lease_of(id) * leases;
    if (session.orphaned()) waits["the orphaned " + name] = longest_lease_of(id);
  }
  for (const base::Processor& gone : table.lockspaces().gone()) {
    if (table.lockspaces().keeper_of(gone)) continue;  // A running program still has its locks.
    for (const std::string& name : table.lockspaces().gone_from(gone)) {
      Duration& lease = waits["the recovery of " + base::to_string(gone) + " in " + name];
      lease = longest_lease_of({});
      for (const auto& [id, session] : table.sessions()) {
        if (delays_recovery(table, session, name)) lease = std::max(lease, longest_lease_of(id));
      }
    }
  }
  return waits;
}

// A daemon acts on no result while a slow disk reserves tokens.
void World::check_waits() {
  if (!with_daemons()) return;
  const bool healthy = whole_for_ > 0 && !(options_.slow_disks && now_ < disks_idle_from_);
  const lockd::State* table =
      healthy ? machines_[resting().front()]->daemon().replica().table() : nullptr;
  lease_checker_.waiting(now_, table != nullptr ? waits_in(*table) : LeaseChecker::Waits{});
}

// In a settled cluster the limit follows the files, and no record is higher than it has to be.
void World::check_final_limit() {
  if (!with_daemons() || partition_lasts_ || now_ <= disks_idle_from_) return;
  const lockd::State& table = *machines_.front()->daemon().replica().table();
  Duration needed{};
  for (const auto& machine : machines_) needed = std::max(needed, machine->lease_limit());
  if (table.lease_terms()->limit != needed)
    violations_.push_back({"LEASE", "the limit is not the largest one that a node has"});
  for (const auto& [id, session] : table.sessions())
    needed = std::max(needed, longest_lease_of(id));
  needed = std::chrono::ceil<std::chrono::milliseconds>(needed);  // As the record stores it.
  for (const auto& machine : machines_) {
    if (machine->disk().record()->lease_max > needed)
      violations_.push_back({"LEASE", "a record has a longer lease than any session can have"});
  }
}

}  // namespace sim
