// An administrator who revokes grants in the simulated world: current ones, old ones, and ones with
// a mistyped token. Ordinary users try it too.
#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace sim {

namespace {

using liblock::operations::Revoke;

// Minimum holds and orphans are rare, so they are listed several times.
std::vector<Revoke> grants_in(const lockd::State& table, const std::optional<Ballast>& ballast) {
  constexpr std::size_t kLooksMax = 16;
  constexpr std::size_t kWeightOfRare = 4;
  std::vector<Revoke> grants;
  const auto add = [&](const dlm::LockView& lock) {
    if (!lock.granted || (ballast && ballast->owns(lock.lock.session))) return;
    const bool rare = lock.orphan || table.minimum_holds().find(lock.lock.session) != nullptr;
    grants.insert(grants.end(), rare ? kWeightOfRare : 1,
                  {lock.lock.session, lock.lock.acquired_by, lock.token});
  };
  table.locks().visit_resources({}, kLooksMax, [&](const dlm::ResourceView& resource) {
    table.locks().visit_locks(resource.name, 0, kLooksMax, add);
  });
  for (const base::SessionId house : table.houses()) {
    for (const dlm::LockView& cached : table.locks_of(house, 1)) add(cached);
  }
  return grants;
}

}  // namespace

// The first client may be behind an agent, and the second may be the liar.
std::size_t World::revoker() const {
  return options_.liars ? 2 : 1;
}

void World::revoke() {
  if (healed_) return;
  schedule(Happening::revocation, options_.revoke_every);
  const std::size_t index =
      leases_random_.chance(2, 3) ? revoker() : leases_random_.below(options_.clients);
  Client& client = *clients_[index];
  const Machine& machine = *machines_[client.server];
  if (client.paused || client.lies || !client.wire().ready() || !machine.running()) return;
  const lockd::State* table = machine.daemon().replica().last_table();
  if (table == nullptr) return;
  const std::vector<Revoke> grants =
      leases_random_.chance(1, 4) ? revocations_ : grants_in(*table, ballast_);
  if (grants.empty()) return;
  Revoke grant = grants[leases_random_.below(grants.size())];
  revocations_.push_back(grant);
  if (leases_random_.chance(1, 8)) grant.token = base::Token{base::value(grant.token) - 1};
  grant.force = leases_random_.chance(3, 4);
  say(client.machine(), "client " + std::to_string(index) + " revokes session " +
                            std::to_string(base::value(grant.holder)));
  if (client.uid != 0) coverage_.add("revoke.by_user");
  acting_ = client.server;
  client.revoke(now_, grant);
  after_client(index);
  if (!options_.faultless && leases_random_.chance(1, 3)) aim_at_holder(grant.holder);
}

// The holder, its connection or its daemon fails, during the revocation or the wait that follows.
void World::aim_at_holder(base::SessionId holder) {
  constexpr AimedFault kFaults[] = {
      AimedFault::broken_connection, AimedFault::client_pause, AimedFault::client_death,
      AimedFault::daemon_pause,      AimedFault::crash,        AimedFault::partition};
  for (std::size_t index = 0; index < clients_.size(); ++index) {
    if (clients_[index]->wire().session() != holder) continue;
    const Duration latest =
        leases_random_.chance(1, 2) ? std::chrono::milliseconds(5) : options_.lease;
    queue_.push(now_ + leases_random_.between(Duration(0), latest), Happening::holder_fails,
                clients_[index]->server, shots_.size());
    AimedFault fault = kFaults[leases_random_.below(std::size(kFaults))];
    if (fault == AimedFault::crash && options_.restarts.orderly) fault = AimedFault::orderly_stop;
    shots_.push_back({{}, fault, index});
  }
}

OrderedRevoke World::read_revocation(const lockd::Revoke& revoke, const lockd::State& state,
                                     const lockd::Effects& effects) {
  OrderedRevoke ordered{{revoke.holder, revoke.lock}, revoke.token, revoke.force};
  const lockd::Session* author = state.find(revoke.request.session);
  ordered.by_root = author == nullptr || author->uid == 0;
  const auto is_revoked = [](const lockd::Effect& effect) {
    return std::holds_alternative<lockd::GrantRevoked>(effect);
  };
  if (std::ranges::any_of(effects, is_revoked)) {
    ordered.outcome = OrderedRevoke::Outcome::revoked;
    const lockd::Session* holder = state.find(revoke.holder);
    coverage_.add(holder == nullptr    ? "revoke.minimum_hold"
                  : holder->ended()    ? "revoke.orphan_lock"
                  : holder->orphaned() ? "revoke.absent_holder"
                                       : "revoke.running_holder");
    coverage_.add("revoke.done");
    return ordered;
  }
  for (const lockd::Effect& effect : effects) {
    const auto* replied = std::get_if<lockd::Replied>(&effect);
    if (replied == nullptr) continue;
    const lockd::Status status = replied->reply.status;
    if (status == lockd::Status::in_use) coverage_.add("revoke.needs_force");
    if (status == lockd::Status::not_permitted) coverage_.add("revoke.cached_lock");
    if (status != lockd::Status::done && status != lockd::Status::not_found) continue;
    coverage_.add(status == lockd::Status::done ? "revoke.repeated" : "revoke.late");
    ordered.outcome = OrderedRevoke::Outcome::nothing_to_do;
  }
  return ordered;
}

}  // namespace sim
