#include "lockd/admin/recovery_check.h"

#include <cstring>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/mutant.h"

namespace lockd {

namespace {

using liblock::protocol::Outsider;
using liblock::protocol::OutsiderState;

std::string objection_to(const Outsider& outsider, bool survives) {
  const std::string node = "node " + base::to_string(outsider.node);
  if (outsider.state == OutsiderState::quorum && outsider.other_cluster) {
    return node +
           " already grants locks in another cluster; to add this node to it, run \"lockctl "
           "invite\" there and \"lockctl join --force\" here";
  }
  if (outsider.state == OutsiderState::quorum) {
    return node +
           " reports that the majority is working without this node; run \"lockctl why\" there, "
           "and check this node's network and load";
  }
  if (survives || outsider.state == OutsiderState::no_cluster) return "";
  if (outsider.state == OutsiderState::recovering) {
    return node +
           " is running and has already been recovered; name the same survivors on both nodes, "
           "and see \"lockctl status\" for its list";
  }
  return node +
         " is running outside this node's ring, so the majority may still be working; run "
         "\"lockctl ready\" there. If it has no quorum either, name it among the survivors";
}

}  // namespace

std::string RecoveryCheck::objection(const SurvivorView& view, base::Duration listened) const {
  if (view.has_majority)
    return "the cluster has a majority; use \"lockctl members remove\" for lost nodes";
  std::uint32_t surviving = 0;
  std::uint32_t lost = 0;
  for (const auto& [node, count] : votes) (survivors.contains(node) ? surviving : lost) += count;
  if (surviving > lost && view.is_blocked && survivors.size() > 1) {
    return "these nodes are a majority, but cannot resume; see \"lockctl status\". To recover, "
           "stop lockd on all nodes but one, and name only that node";
  }
  if (surviving > lost && !view.is_blocked) {
    return "these nodes are a majority, so the cluster will resume once they are all running; "
           "leave out any that have lost their disks";
  }
  for (const base::NodeId node : view.voters_in_ring) {
    if (!survivors.contains(node)) {
      return "node " + base::to_string(node) +
             " is running; name it among the survivors, or stop and wipe it";
    }
  }
  if (MUTANT("recovery_sees_only_ring")) return "";
  for (const Outsider& outsider : view.outsiders) {
    if (outsider.heard_ago >= listened) continue;  // It may have been switched off since.
    std::string why = objection_to(outsider, survivors.contains(outsider.node));
    if (!why.empty()) return why;
  }
  return "";
}

std::array<std::uint8_t, 16> RecoveryCheck::successor_of(const std::string& uuid) const {
  std::string input = uuid;
  for (const base::NodeId node : survivors) input += " " + base::to_string(node);
  base::Buffer bytes;
  for (const std::uint64_t seed : {1U, 2U})
    base::ByteWriter(bytes).u64(base::hash_bytes(seed, base::bytes_of(input)));
  std::array<std::uint8_t, 16> successor{};
  std::memcpy(successor.data(), bytes.data(), successor.size());
  return successor;
}

}  // namespace lockd
