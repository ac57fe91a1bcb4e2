#include "lockd/clients/access/permissions.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

// Whether the lock that a process has left behind is another user's; root may have it. The table
// can change before the request is ordered, so with feature::checked_adoption it checks again.
bool Permissions::adopts_of_another(const SessionSlot& slot,
                                    const protocol::Acquire& acquire) const {
  const State* table = replica_.last_table();
  if (slot.uid == 0 || table == nullptr) return false;
  const dlm::ResourceName name{base::bytes_of(acquire.lockspace), base::bytes_of(acquire.resource)};
  const auto orphan = table->find_orphan(node_, slot.uid, name, acquire.mode);
  const Session* left_by = orphan ? table->find(orphan->session) : nullptr;
  return left_by != nullptr && left_by->uid != slot.uid;
}

// Which rule keeps the client from this lock; none: it may have it. What the table shows it with
// already was asked for before the rule, and is only asked again. Its name has to be the same: the
// client chooses the numbers. The table of this node knows all that the session had when it came.
std::optional<std::string> Permissions::why_denied(ConnectionId id, const SessionSlot& slot,
                                                   RequestId request, const std::string& lockspace,
                                                   const std::string& resource) const {
  if (access_.empty()) return std::nullopt;
  auto why =
      access_.refusal(connections_.find(id)->wire.peer(), base::Access::lock, lockspace, resource);
  const State* table = why ? replica_.last_table() : nullptr;
  const auto known = table ? table->find_lock(slot.id, request) : std::nullopt;
  const bool again = known && base::text_of(known->on.lockspace) == lockspace &&
                     base::text_of(known->on.resource) == resource;
  return again ? std::nullopt : reported(id, lockspace, resource, why);
}

std::optional<std::string> Permissions::why_denied(ConnectionId id, const SessionSlot& slot,
                                                   RequestId request,
                                                   const liblock::operations::OnBarrier& on) const {
  if (access_.empty()) return std::nullopt;
  auto why = access_.refusal(connections_.find(id)->wire.peer(), base::Access::lock, on.lockspace,
                             on.barrier);
  const State* table = why ? replica_.last_table() : nullptr;
  if (table == nullptr) return reported(id, on.lockspace, on.barrier, why);
  const auto standing = table->barriers().standing_of(slot.id);
  const bool again = std::ranges::any_of(
      standing, [&](const barrier::Standing& one) { return one.request == request; });
  return again ? std::nullopt : reported(id, on.lockspace, on.barrier, why);
}

// Nodes join and leave by the will of who runs them, and of those whom a rule lets do it. Why this
// one may not; none: he may.
std::optional<std::string> Permissions::why_no_administrator(ConnectionId id,
                                                             const std::string& lockspace,
                                                             const std::string& resource) const {
  const Peer& peer = connections_.find(id)->wire.peer();
  const auto judgement = access_.judge(peer, base::Access::administer, lockspace, resource);
  if (judgement.verdict == AccessRules::Verdict::allowed) return std::nullopt;
  if (MUTANT("sessions_anybody_administers")) return std::nullopt;
  return reported(
      id, lockspace, resource,
      access_.refusal(peer, base::Access::administer, lockspace, resource)
          .value_or(
              "only root, the user that runs lockd, and users allowed by a rule may do that"));
}

std::optional<std::string> Permissions::reported(ConnectionId id, const std::string& lockspace,
                                                 const std::string& name,
                                                 std::optional<std::string> why) const {
  if (why)
    connections_.report(RequestDenied{connections_.find(id)->wire.peer(), lockspace, name, *why});
  return why;
}

}  // namespace lockd
