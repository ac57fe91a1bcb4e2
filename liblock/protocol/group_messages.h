// The messages between a member of a group and its daemon (concepts/groups.md). A member is an EVS
// instance that sends GroupEnter. It also uses EvsMulticast and EvsExit.
#pragma once

#include <string>
#include <vector>

#include "base/group_grants.h"
#include "base/group_ids.h"
#include "liblock/protocol/evs_messages.h"

namespace liblock::protocol {

constexpr std::size_t kGroupControlBytesMax = std::size_t{512} * 1024;

// A member uses only this part of its window, so that 500 busy members fit into a user's share.
constexpr std::uint64_t kGroupWindow = kEvsWindow / 2;

// The daemon answers with EvsDone or EvsDenied, and a GroupView follows. The instance can enter no
// other group, neither before nor afterwards.
struct GroupEnter {
  std::uint32_t query = 0;
  GroupKey group;
  std::uint32_t pid = 0;
  std::string name;
  base::MemberRole role = base::MemberRole::stateless;
  base::CopyId copy{};  // Its number is 0 only for a member without a state.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("group", v.group);
    io("pid", v.pid);
    io.text("name", v.name, kProcessNameBytesMax);
    io.word("role", v.role, base::MemberRole::stateless, base::MemberRole::rejoiner);
    io("copy", v.copy);
  }

  friend bool operator==(const GroupEnter&, const GroupEnter&) = default;
};

// A direct message or a control message. A control message without recipients goes to all members
// that are not stateless.
struct GroupSend {
  bool safe = false;
  bool control = false;
  std::vector<base::MemberId> to;
  base::Buffer payload;

  bool is_valid() const {
    if (control) return to.size() <= kViewProcessesMax && payload.size() <= kGroupControlBytesMax;
    return to.size() == 1 && payload.size() <= kEvsPayloadBytesMax;
  }

  static void fields(auto& io, auto& v) {
    io("safe", v.safe);
    io("control", v.control);
    io.list("to", v.to, kViewProcessesMax);
    io.rest("payload", v.payload, kEvsPayloadBytesMax);
  }

  friend bool operator==(const GroupSend&, const GroupSend&) = default;
};

// Returns how much of the window a member's message uses.
constexpr std::uint64_t group_cost(std::size_t recipients, std::size_t payload) {
  return evs_cost(1 + recipients, payload);
}
static_assert(group_cost(kViewProcessesMax, kGroupControlBytesMax) <= kGroupWindow);

struct GroupPeer {
  base::MemberId id;
  std::uint32_t pid = 0;
  std::string name;
  base::MemberRole role = base::MemberRole::stateless;
  std::uint8_t side = 0;

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io("pid", v.pid);
    io.text("name", v.name, kProcessNameBytesMax);
    io.word("role", v.role, base::MemberRole::stateless, base::MemberRole::rejoiner);
    io("side", v.side);
  }

  friend bool operator==(const GroupPeer&, const GroupPeer&) = default;
};

// A whole view. A member receives one when it enters, and one for each ring that settles.
struct GroupView {
  base::ViewId id;
  bool transitional = false;
  std::uint64_t epoch = 0;         // It is 0 without a quorum.
  std::uint64_t own_number = 0;    // It is set only in the member's first view.
  std::vector<GroupPeer> members;  // They are sorted by id.

  // Every member with a state has a copy id.
  bool uses_grants = false;

  bool grown() const { return uses_grants; }

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io("transitional", v.transitional);
    io("epoch", v.epoch);
    io("own_number", v.own_number);
    io.list("members", v.members, kViewProcessesMax);
    if (io.grown()) io("uses_grants", v.uses_grants);
  }

  friend bool operator==(const GroupView&, const GroupView&) = default;
};

// The next view differs from the last one by a single member.
struct GroupChange {
  enum class Cause : std::uint8_t { entered = 1, left = 2, ended = 3 };

  base::ViewId id;
  bool transitional = false;
  Cause cause = Cause::entered;
  GroupPeer member;
  bool uses_grants = false;  // See GroupView.

  bool grown() const { return uses_grants; }

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io("transitional", v.transitional);
    io.word("cause", v.cause, Cause::entered, Cause::ended);
    io("member", v.member);
    if (io.grown()) io("uses_grants", v.uses_grants);
  }

  friend bool operator==(const GroupChange&, const GroupChange&) = default;
};

template <typename Payload>
struct BasicGroupDelivery {
  base::MemberId sender;
  bool safe = false;
  bool transitional = false;
  bool direct = false;
  bool control = false;
  Payload payload;

  static void fields(auto& io, auto& v) {
    io("sender", v.sender);
    io("safe", v.safe);
    io("transitional", v.transitional);
    io("direct", v.direct);
    io("control", v.control);
    io.rest("payload", v.payload, kEvsPayloadBytesMax);
  }

  friend bool operator==(const BasicGroupDelivery&, const BasicGroupDelivery&) = default;
};

using GroupDelivery = BasicGroupDelivery<base::Buffer>;
using GroupDeliveryView = BasicGroupDelivery<base::Bytes>;

// The sender of a direct message to another member receives this in its place.
struct GroupReceipt {
  bool delivered = false;  // The recipient was in the view.

  static void fields(auto& io, auto& v) { io("delivered", v.delivered); }

  friend bool operator==(const GroupReceipt&, const GroupReceipt&) = default;
};

}  // namespace liblock::protocol
