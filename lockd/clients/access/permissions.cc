#include "lockd/clients/access/permissions.h"

#include <algorithm>
#include <string_view>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

std::optional<std::string> reservation(const AccessRules& access, const Peer& peer,
                                       std::string_view lockspace) {
  if (lockspace != kReservedLockspace || access.is_owner(peer) || MUTANT("user_blocks_restarts"))
    return std::nullopt;
  return "the lockspace \"lockd\" is reserved for root and the user that runs lockd; use another "
         "one";
}

}  // namespace

// Whether the lock that a process has left behind is another user's; root may have it. The table
// can change before the request is ordered, so it checks again.
bool Permissions::adopts_of_another(const SessionSlot& slot,
                                    const protocol::Acquire& acquire) const {
  const State* table = replica_.last_table();
  if (slot.uid == 0 || table == nullptr) return false;
  const dlm::ResourceName name{base::bytes_of(acquire.lockspace), base::bytes_of(acquire.resource)};
  const auto orphan = table->find_orphan(node_, slot.uid, name, acquire.mode);
  const Session* left_by = orphan ? table->find(orphan->session) : nullptr;
  return left_by != nullptr && left_by->uid != slot.uid;
}

std::optional<std::string> Permissions::lock_refusal(ConnectionId id, const std::string& lockspace,
                                                     const std::string& resource) const {
  if (access_.empty() && lockspace != kReservedLockspace) return std::nullopt;
  const Peer& peer = connections_.find(id)->wire.peer();
  auto why = access_.refusal(peer, base::Access::lock, lockspace, resource);
  if (!why) why = reservation(access_, peer, lockspace);
  return why;
}

std::optional<std::string> Permissions::why_denied(ConnectionId id, const std::string& lockspace,
                                                   const std::string& resource) const {
  return reported(id, lockspace, resource, lock_refusal(id, lockspace, resource));
}

// Which rule keeps the client from this lock; none: it may have it. What the table shows it with
// already was asked for before the rule, and is only asked again. Its name has to be the same: the
// client chooses the numbers. The table of this node knows all that the session had when it came.
std::optional<std::string> Permissions::why_denied(ConnectionId id, const SessionSlot& slot,
                                                   RequestId request, const std::string& lockspace,
                                                   const std::string& resource) const {
  const auto why = lock_refusal(id, lockspace, resource);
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
  if (auto why = reservation(access_, peer, lockspace))
    return reported(id, lockspace, resource, std::move(why));
  const auto judgement = access_.judge(peer, base::Access::administer, lockspace, resource);
  if (judgement.verdict == AccessRules::Verdict::allowed) return std::nullopt;
  if (MUTANT("sessions_anybody_administers")) return std::nullopt;
  return reported(
      id, lockspace, resource,
      access_.refusal(peer, base::Access::administer, lockspace, resource)
          .value_or(
              "only root, the user that runs lockd, and users allowed by a rule may do that"));
}

std::optional<std::string> Permissions::why_no_owner(ConnectionId id) const {
  if (access_.is_owner(connections_.find(id)->wire.peer()) || MUTANT("anybody_revokes"))
    return std::nullopt;
  return reported(id, {}, {},
                  "only root and the user that runs lockd may do that, and only on a node; log in "
                  "to a node and use sudo");
}

std::optional<std::string> Permissions::reported(ConnectionId id, const std::string& lockspace,
                                                 const std::string& name,
                                                 std::optional<std::string> why) const {
  if (why)
    connections_.report(RequestDenied{connections_.find(id)->wire.peer(), lockspace, name, *why});
  return why;
}

}  // namespace lockd
