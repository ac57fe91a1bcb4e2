// The administrator who marks lockspaces as retaining, and a fencer that cuts the power of machines
// and confirms that late. This file also reads for the checker what commands do to failures.
#include <algorithm>
#include <chrono>
#include <limits>
#include <set>
#include <string>

#include "tests/sim/world.h"

namespace sim {

std::unique_ptr<Client> World::new_repairer(std::size_t node) {
  // Deadlocks between transactions are detected only if all requests have owners.
  const Traffic traffic{.transactions = options_.traffic.transactions};
  auto client = std::make_unique<Client>(node, machines_[node]->clock(), random_.fork(),
                                         lock_checker_, resources_, traffic, ++clients_made_);
  client->recovery_pace = options_.storage.recovery_pace;
  client->host = host_of(node);
  client->is_unattended = options_.recovery.is_unattended;
  return client;
}

std::size_t World::any_repairer() {
  return options_.clients + options_.barrier_clients + random_.below(options_.storage.repairers);
}

// A change can be lost with its ring, so the administrator keeps looking.
void World::mark_lockspace() {
  if (healed_) return;
  schedule(Happening::mark, std::chrono::milliseconds(100));
  const auto at = where_members_can_change();
  if (!at) return;
  const lockd::State& table = *machines_[*at]->daemon().replica().table();
  for (const base::RetainingLockspace& mark : options_.storage.marks) {
    const base::RetainingLockspace* stored = table.find_retaining(base::bytes_of(mark.name));
    if (stored != nullptr && *stored == mark) continue;
    const bool has_cached_locks = table.counts().rights > 0;
    lockd::MemberWish retain;
    retain.kind = lockd::MemberWish::Kind::retain;
    retain.lockspace = mark;
    retain.lockspace.members_only &= stored != nullptr;
    if (!wish(*at, retain) || !has_cached_locks) return;
    coverage_.add("storage.marked_while_cached");
    // A node that fails now cannot return its cached locks.
    const std::size_t node = random_.below(serving());
    if (node != *at && machines_[node]->running() && random_.chance(2, 3)) crash(node);
    return;
  }
}

// Most purges are aimed at a node that is absent.
void World::purge_orphans() {
  if (healed_) return;
  schedule(Happening::purge, options_.storage.purge_every);
  const std::size_t index = any_repairer();
  if (clients_[index]->paused || !clients_[index]->wire().ready()) return;
  for (std::size_t node = 0; node < serving(); ++node) {
    const bool is_absent =
        !accepts_connections(node) || !network_.connected(node, clients_[index]->server);
    if (is_absent || random_.chance(1, 12)) clients_[index]->drop_orphans(now_, node_id(node));
  }
  after_client(index);
}

// ---- Fencing ----

// The victim usually has a failure. It may have returned since, or be the wrong machine.
void World::fence() {
  if (healed_) return;
  schedule(Happening::fencing, options_.storage.fence_every);
  const liblock::protocol::Retention listing = clients_[any_repairer()]->last_listing;
  if (!listing.quorate || client_is_behind_) return;
  const bool fences_nodes = !options_.recovery.is_on;  // Otherwise, run_fencer() does that.
  std::vector<liblock::operations::ConfirmFencing> victims;
  for (const liblock::protocol::FailureInfo& failure : listing.failures) {
    if (failure.harmless || failure.cause == base::FailureCause::cold_start) continue;
    if (fences_nodes) victims.push_back({failure.node, "", listing.ticket});
    const std::string instance = failure.instance.empty() ? "" : "/" + failure.instance;
    if (base::is_agent_name(failure.agent))
      victims.push_back({{}, failure.agent + instance, listing.ticket});
  }
  if (!fences_nodes) victims.push_back({{}, host_of_agent(0), listing.ticket});
  if (fences_nodes && random_.chance(1, 6))
    victims.push_back({node_id(random_.below(serving())), "", listing.ticket});
  if (victims.empty()) return;
  fencings_.push_back(victims[random_.below(victims.size())]);
  cut_power(fencings_.back());
  const Duration latest = random_.chance(1, 2) ? options_.lease / 4 : 4 * options_.lease;
  queue_.push(now_ + random_.between(Duration(0), latest), Happening::fencing_ends, 0,
              fencings_.size() - 1);
}

// The daemon or agent ends first, so nobody sees the programs exit.
void World::cut_power(const liblock::operations::ConfirmFencing& victim) {
  const std::string host =
      victim.agent.empty() ? host_of(base::value(victim.node) - 1) : victim.agent;
  say(0, "machine " + host + " is fenced with ticket " + std::to_string(victim.ticket));
  coverage_.add(victim.agent.empty() ? "storage.node_fenced" : "storage.agent_fenced");
  lock_checker_.machine_fenced(host);
  if (victim.agent.empty()) {
    const std::size_t node = base::value(victim.node) - 1;
    if (machines_[node]->running()) crash(node);
    machines_[node]->reboot();
  }
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    if (host_of_agent(i) == host && agents_[i].link) kill_agent(i);
  }
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i]->host != host) continue;
    const bool paused = clients_[i]->paused;
    replace_client(i);
    clients_[i]->paused = paused;  // Its next step has been deferred until the pause ends.
  }
}

// A confirmation stays true, so the fencer may repeat it at any time.
void World::confirm_fencing(std::uint64_t number) {
  if (traffic_ && random_.chance(3, 4))
    queue_.push(now_ + random_.between(Duration(0), options_.lease), Happening::fencing_ends, 0,
                number);
  const std::size_t index = any_repairer();
  if (clients_[index]->paused) return;
  clients_[index]->confirm_fencing(now_, fencings_[number]);
  after_client(index);
}

// ---- The order ----

OrderedRetention World::read_retention(const lockd::Command::Body* command,
                                       const lockd::State& state, const lockd::Effects& effects) {
  OrderedRetention retention;
  std::set<base::SessionId> failures;
  bool has_ended = false;
  for (const auto& [id, failure] : state.failures().all()) failures.insert(id);
  for (const lockd::Effect& effect : effects) {
    if (const auto* orphaned = std::get_if<lockd::BecameOrphan>(&effect)) {
      retention.unreachable.push_back(orphaned->mark.session);
    } else if (const auto* revoked = std::get_if<lockd::SessionRevoked>(&effect)) {
      retention.unreachable.push_back(revoked->session);
    } else if (const auto* changed = std::get_if<lockd::FailureChanged>(&effect)) {
      failures.insert(changed->failure);
      has_ended |= changed->kind == lockd::FailureChanged::Kind::ended;
      count_change(state, *changed);
    }
  }
  for (const base::SessionId id : failures) houses_.erase(id);
  if (const auto* recover = std::get_if<lockd::Recover>(command)) {
    const bool finishes = recover->step == lockd::Recover::Step::finish;
    if (!finishes || has_ended) retention.statement = {recover->failure, finishes};
  }
  dlm::LockName previous;
  for (const dlm::Effect& change : state.changes()) {
    if (change.kind == dlm::Effect::Kind::granted && failures.contains(change.lock.session)) {
      retention.retained.emplace(previous, change.lock);
      lock_resources_[change.lock] = lock_resources_[previous];
      if (!change.range.whole()) coverage_.add("storage.range_retained");
    }
    previous = change.lock;
  }
  for (const base::RetainingLockspace& mark : options_.storage.marks) {
    retention.lockspaces.push_back(mark.name);
    if (state.find_retaining(base::bytes_of(mark.name)) != nullptr)
      retention.repaired_first.push_back(mark.name);
    const auto cold = state.cold_failure_of(base::bytes_of(mark.name));
    if (!cold) continue;
    retention.closed.emplace(mark.name, *cold);
    for (const auto& gate : state.locks_of(*cold, std::numeric_limits<std::uint32_t>::max())) {
      lock_resources_[gate.lock] = base::text_of(gate.on.resource);
      retention.gates.emplace(gate.lock, lock_resources_[gate.lock]);
    }
  }
  return retention;
}

void World::count_change(const lockd::State& state, const lockd::FailureChanged& change) {
  constexpr const char* kFailureEvents[] = {"created", "extended",       "waited",
                                            "fenced",  "holder_stopped", "tokens_checked",
                                            "ended",   "vouched"};
  std::string what = kFailureEvents[static_cast<std::size_t>(change.kind)];
  const lockd::Failure* failure = state.failures().find(change.failure);
  if (failure != nullptr && change.kind == lockd::FailureChanged::Kind::created)
    what = base::to_string(failure->cause);
  coverage_.add("failure." + what);
  say(acting_, "failure " + std::to_string(base::value(change.failure)) + " " + what);
}

}  // namespace sim
