// Tells the renewal checker what the daemons send and apply. Runs with ballast are left out,
// because each command would visit thousands of sessions.
#include <utility>

#include "lockd/replica/ring_message.h"
#include "tests/sim/world.h"

namespace sim {

bool World::is_loading(std::size_t node) const {
  const Machine& machine = *machines_[node];
  return with_daemons() && !ballast_ && machine.running() &&
         machine.daemon().replica().phase() == lockd::ReplicaPhase::loading;
}

Duration World::boot_clock(std::size_t node) const {
  return machines_[node]->clock().at(now_).boot;
}

void World::read_sessions(const lockd::State& state, const OrderedPlace& place) {
  if (ballast_ || !(newest_place_ < place)) return;
  newest_place_ = place;
  RenewalChecker::Sessions sessions;
  for (const auto& [id, session] : state.sessions()) {
    if (session.ended() || session.lease_state.revoked) continue;
    sessions[id] = {session.orphaned() ? std::nullopt : std::optional(session.at),
                    state.lease_of(session) - options_.lease_margin};
  }
  renewal_checker_.ordered({place.ring, place.sequence, place.index}, std::move(sessions));
}

// Without `delivery`, the node is sending this message.
void World::read_check(std::size_t node, base::Bytes payload, const evs::Delivery* delivery) {
  if (!is_loading(node) || payload.back() != static_cast<std::byte>(lockd::PayloadKind::replica))
    return;
  const auto message = lockd::decode_ring_message(payload.first(payload.size() - 1));
  if (!message) return;
  const base::Processor daemon = machines_[node]->processor();
  if (const auto* check = std::get_if<lockd::CheckSessions>(&message->body)) {
    if (delivery == nullptr)
      return renewal_checker_.sent_check(daemon, boot_clock(node), check->sessions);
    if (delivery->sender != daemon) return;
    return renewal_checker_.delivered_check(daemon, check->number,
                                            {delivery->ring, delivery->sequence, delivery->index});
  }
  const auto* result = std::get_if<lockd::CheckResult>(&message->body);
  if (result == nullptr || result->asker != daemon) return;
  for (const lockd::CheckedSession& session : result->sessions) {
    renewal_checker_.got_answer(daemon, boot_clock(node), result->number, session.id,
                                session.kind == lockd::CheckedSession::Kind::orphan);
  }
}

}  // namespace sim
