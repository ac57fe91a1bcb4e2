#include "lockd/clients/copies/copy_clients.h"

namespace lockd {

namespace protocol = liblock::protocol;

const State* CopyClients::table(Instant now) const {
  return answers_.may_tell(now) ? replica_.table() : nullptr;
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::GroupEnter& wish) {
  if (!clients_.enter(now, id, wish)) return;
  if (wish.role != base::MemberRole::stateless) own_.on_entry(id, wish);
  claims_.add(id, wish.group, table(now));
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::EvsExit& wish) {
  if (!clients_.exit(now, id, wish)) return;
  own_.on_leave(id);
  claims_.remove(id);
}

// What a member says after its request to leave is ignored.
bool CopyClients::is_member(Instant now, ConnectionId id) {
  if (claims_.contains(id)) return clients_.may_use_own_group(now, id);
  const auto* instance = std::get_if<stage::Instance>(&connections_.find(id)->stage);
  if (instance == nullptr || !instance->has_entered) {
    connections_.refuse(now, id, protocol::Refusal::malformed,
                        "only a member of a group can claim a grant or report on its copy");
  }
  return false;
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::GrantClaim& claim) {
  if (is_member(now, id)) claims_.claim(id, claim);
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::CopyStatus& status) {
  if (!is_member(now, id)) return;
  own_.on_status(id, status.complete_in);
  instances_.request_pause(now, id, status.needs_pause);
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::CopiesQuery& query) {
  connections_.send(now, id,
                    queries_.answer(table(now), connections_.find(id)->wire.peer(), query));
}

void CopyClients::on(Instant now, ConnectionId id, const protocol::GiveUpCopies& request) {
  connections_.send(now, id,
                    queries_.answer(now, table(now), connections_.find(id)->wire.peer(), request));
}

void CopyClients::advance(Instant now) {
  for (const ConnectionId id : instances_.take_ended_members()) {
    own_.on_disconnection(now, id);
    claims_.remove(id);
  }
  const State* current = table(now);
  own_.advance(now, current != nullptr && replica_.tokens_reserved());
  claims_.advance(now, current);
}

}  // namespace lockd
