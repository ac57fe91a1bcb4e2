// Implements libvotequorum, which reports the votes of the nodes. The witnesses together appear as
// the quorum device, and no other device can register.
#include <algorithm>
#include <cstdint>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "liblock/corosync/ring_handle.h"

namespace corosync {

// ---- As programs were compiled with it ----

struct votequorum_info {
  unsigned node;
  unsigned state;
  unsigned votes;
  unsigned expected;
  unsigned highest_expected;
  unsigned total;
  unsigned quorum;
  unsigned flags;
  unsigned device_votes;
  char device_name[255];
};
static_assert(sizeof(votequorum_info) == 292);

struct votequorum_node {
  std::uint32_t node;
  std::uint32_t state;
};
using votequorum_quorum_fn = void(std::uint64_t, std::uint64_t context, std::uint32_t quorate,
                                  std::uint32_t nodes_len, votequorum_node* nodes);
using votequorum_nodelist_fn = void(std::uint64_t, std::uint64_t context, RingNumber,
                                    std::uint32_t nodes_len, std::uint32_t* nodes);
using votequorum_expected_fn = void(std::uint64_t, std::uint64_t context, std::uint32_t votes);
struct votequorum_callbacks {
  votequorum_quorum_fn* quorum;
  votequorum_expected_fn* expected;
  votequorum_nodelist_fn* nodelist;
};

namespace {

constexpr std::uint32_t kMember = 1;  // States of nodes.
constexpr std::uint32_t kDead = 2;
constexpr unsigned kTwoNode = 1;  // Flags.
constexpr unsigned kQuorate = 2;
constexpr unsigned kWaitForAll = 4;
constexpr unsigned kDeviceRegistered = 64;
constexpr unsigned kDeviceAlive = 128;
constexpr unsigned kDeviceCastsVote = 256;

class VoteQuorum : public RingHandle {
 public:
  explicit VoteQuorum(const votequorum_callbacks& callbacks) : callbacks_(callbacks) {}

  // Of node 0: of this one.
  base::Result<votequorum_info, cs_error_t> look_up(std::uint32_t node);
  cs_error_t set_votes(std::uint32_t node, unsigned votes);
  cs_error_t track_for(std::uint64_t about, unsigned flags);

 private:
  void tell_nodes(NodeIds joined, NodeIds left) override;
  void tell_quorum(bool quorate) override;
  void tell_expected(std::uint32_t votes) override;

  const votequorum_callbacks callbacks_;

  // Guarded by the handle's mutex.
  std::uint64_t tracking_context_ = 0;
  std::set<std::uint32_t> seen_;  // Nodes that were in the ring while this handle was there.
};

void VoteQuorum::tell_nodes(NodeIds, NodeIds) {
  tell([this, about = tracking_context_, ring = ring_number(), now = members()]() mutable {
    if (callbacks_.nodelist == nullptr) return;
    now = without_witnesses(now);
    callbacks_.nodelist(number, about, ring, size_of(now), now.data());
  });
}

void VoteQuorum::tell_quorum(bool quorate) {
  const NodeIds now = members();
  seen_.insert(now.begin(), now.end());
  tell([this, about = tracking_context_, quorate, now, seen = NodeIds(seen_.begin(), seen_.end())] {
    if (callbacks_.quorum == nullptr) return;
    std::vector<votequorum_node> nodes;
    for (const std::uint32_t node : without_witnesses(seen))
      nodes.push_back({node, std::ranges::contains(now, node) ? kMember : kDead});
    callbacks_.quorum(number, about, quorate ? 1 : 0, static_cast<std::uint32_t>(nodes.size()),
                      nodes.data());
  });
}

void VoteQuorum::tell_expected(std::uint32_t votes) {
  tell([this, about = tracking_context_, votes] {
    if (callbacks_.expected != nullptr) callbacks_.expected(number, about, votes);
  });
}

cs_error_t VoteQuorum::track_for(std::uint64_t about, unsigned flags) {
  {
    const Lock lock(mutex_);
    tracking_context_ = about;
  }
  return track(flags);
}

base::Result<votequorum_info, cs_error_t> VoteQuorum::look_up(std::uint32_t wanted) {
  const auto found = find(wanted);
  if (!found) return base::error(found.error());
  const auto now = info();
  if (!now) return base::error(now.error());
  const auto all = ask<protocol::Members>(protocol::MembersQuery{});
  if (!all) return base::error(all.error());
  const protocol::VoteState& votes = now->votes;
  votequorum_info result{};
  result.node = found->id;
  result.state = found->in_ring ? kMember : kDead;
  result.votes = found->votes;
  result.expected = result.highest_expected = votes.expected;
  result.total = votes.present;
  result.quorum = votes.needed;
  result.flags = (votes.two_node ? kTwoNode : 0) | (votes.quorate ? kQuorate : 0) |
                 (votes.wait_for_all ? kWaitForAll : 0);
  for (const protocol::Member& member : all->members) {
    if (!member.witness) continue;
    const bool is_present = member.state != protocol::MemberState::absent;
    result.flags |= kDeviceRegistered | (is_present ? kDeviceAlive | kDeviceCastsVote : 0);
    result.device_votes += member.votes;
    std::ranges::copy(std::string_view("Witness"), result.device_name);
  }
  return result;
}

// The same wish again is how to learn what has become of it.
cs_error_t VoteQuorum::set_votes(std::uint32_t wanted, unsigned votes) {
  protocol::ChangeMember wish;
  wish.change = protocol::MemberChange::set_votes;
  wish.node = base::NodeId{wanted == 0 ? node() : wanted};
  wish.votes = votes;
  for (;;) {
    const auto answer = ask<protocol::ChangeAnswer>(wish);
    if (!answer) return answer.error();
    if (answer->outcome == protocol::ChangeOutcome::done) return CS_OK;
    if (answer->outcome == protocol::ChangeOutcome::refused) return CS_ERR_INVALID_PARAM;
    pause();
  }
}

}  // namespace

extern "C" {

cs_error_t votequorum_initialize(std::uint64_t* handle, const votequorum_callbacks* callbacks) {
  const votequorum_callbacks given = callbacks == nullptr ? votequorum_callbacks{} : *callbacks;
  return initialize_following<VoteQuorum>(handle, nullptr, given);
}
cs_error_t votequorum_finalize(std::uint64_t handle) {
  return finalize<VoteQuorum>(handle);
}
cs_error_t votequorum_fd_get(std::uint64_t handle, int* fd) {
  return get_fd<VoteQuorum>(handle, fd);
}
cs_error_t votequorum_context_get(std::uint64_t handle, void** context) {
  return get_context<VoteQuorum>(handle, context);
}
cs_error_t votequorum_context_set(std::uint64_t handle, void* context) {
  return set_context<VoteQuorum>(handle, context);
}
cs_error_t votequorum_dispatch(std::uint64_t handle, cs_dispatch_flags_t how) {
  return dispatch<VoteQuorum>(handle, how);
}

cs_error_t votequorum_getinfo(std::uint64_t handle, unsigned node, votequorum_info* info) {
  return with<VoteQuorum>(handle, [&](VoteQuorum& votes) {
    if (info == nullptr) return CS_ERR_INVALID_PARAM;
    const auto found = votes.look_up(node);
    if (!found) return found.error();
    *info = *found;
    return CS_OK;
  });
}

cs_error_t votequorum_setexpected(std::uint64_t handle, unsigned expected) {
  return with<VoteQuorum>(handle, [&](VoteQuorum& votes) {
    const auto now = votes.info();
    if (!now) return now.error();
    if (expected == now->votes.expected) return CS_OK;
    return votes.change_quorum({0, protocol::CorosyncAction::set_expected, expected});
  });
}
cs_error_t votequorum_setvotes(std::uint64_t handle, unsigned node, unsigned votes) {
  return with<VoteQuorum>(handle, [&](VoteQuorum& all) { return all.set_votes(node, votes); });
}

cs_error_t votequorum_trackstart(std::uint64_t handle, std::uint64_t context, unsigned flags) {
  return with<VoteQuorum>(handle,
                          [&](VoteQuorum& votes) { return votes.track_for(context, flags); });
}
cs_error_t votequorum_trackstop(std::uint64_t handle) {
  return with<VoteQuorum>(
      handle, [](VoteQuorum& votes) { return votes.stop_tracking() ? CS_OK : CS_ERR_NOT_EXIST; });
}

cs_error_t votequorum_qdevice_register(std::uint64_t handle, const char*) {
  return not_supported<VoteQuorum>(handle);
}
cs_error_t votequorum_qdevice_unregister(std::uint64_t handle, const char*) {
  return not_supported<VoteQuorum>(handle);
}
cs_error_t votequorum_qdevice_update(std::uint64_t handle, const char*, const char*) {
  return not_supported<VoteQuorum>(handle);
}
cs_error_t votequorum_qdevice_poll(std::uint64_t handle, const char*, unsigned, RingNumber) {
  return not_supported<VoteQuorum>(handle);
}
cs_error_t votequorum_qdevice_master_wins(std::uint64_t handle, const char*, unsigned) {
  return not_supported<VoteQuorum>(handle);
}

}  // extern "C"

}  // namespace corosync
