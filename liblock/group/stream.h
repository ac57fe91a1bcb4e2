// What a member of a group sends to its daemon, and the ordered stream that it receives.
// docs/concepts/groups.md states the guarantees.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/group_grants.h"
#include "base/group_ids.h"

namespace liblock::group {

using base::CopyStatus;
using base::GrantClaim;
using base::GrantVerdict;
using base::MemberId;
using base::MemberRole;
using base::StatePosition;
using base::ViewId;

constexpr std::size_t kMessageBytesMax = std::size_t{1024} * 1024;

// A control message has at most this size, and can therefore list a whole group as its recipients.
constexpr std::size_t kControlBytesMax = std::size_t{512} * 1024;

struct Peer {
  MemberId id;
  std::uint32_t pid = 0;
  std::string name;
  MemberRole role = MemberRole::stateless;

  // Members with the same number come from the same view, and received the same messages in it. The
  // sides are numbered from 0 without gaps. A member that has just entered is a side of its own.
  std::uint32_t side = 0;

  friend bool operator==(const Peer&, const Peer&) = default;
};

enum class ViewCause : std::uint8_t {
  entered = 1,
  left = 2,
  ended = 3,  // A member exited without leaving.
  ring = 4,   // The ring or its quorum has changed. The members may be the same.

  // A state transfer starts again, or a grant reports a gap. Only members with a state receive
  // such a view.
  retry = 5,
};

// All members receive the same view under one id, apart from the fields from `self` on.
struct View {
  ViewId id;
  ViewCause cause = ViewCause::entered;
  bool quorate = false;

  // This orders the rings that had a quorum, and is 0 without one. Its upper half is the epoch of
  // the lock table.
  std::uint64_t epoch = 0;
  bool transitional = false;
  std::vector<Peer> members;  // All three lists are sorted by id.

  MemberId self;
  std::vector<Peer> joined;  // This is the member that has entered, or else all other sides.
  std::vector<Peer> left;    // These members of the previous view are not on the receiver's side.

  // Every member with a state has a copy id, as internals/group-grants.md requires. A daemon of
  // version 0.11.0 also admits members without one.
  bool uses_grants = false;

  // The library sets the next two. The sides may still have different states in an undecided view.
  bool is_undecided = false;
  bool may_have_lost = false;
};
using ViewPtr = std::shared_ptr<const View>;

inline bool has_state(const Peer& peer) {
  return peer.role != MemberRole::stateless;
}

// In a key view, the ring or the members with a state have changed, or a member has asked for the
// state. A view that a grant has repeated is none.
inline bool is_key_view(const View& view) {
  if (view.cause == ViewCause::retry) return !view.may_have_lost;
  return view.cause == ViewCause::ring || std::ranges::any_of(view.joined, has_state) ||
         std::ranges::any_of(view.left, has_state);
}

struct Message {
  MemberId sender;
  bool safe = false;
  bool transitional = false;  // Other members of the view may never receive the message.
  bool direct = false;        // The sender listed the recipients.
  bool control = false;       // The message is for the library, and no program receives it.
  base::Buffer payload;

  // Member sets this in the program's own messages, to the result of send().
  std::uint64_t number = 0;

  // A member without a state cannot tell whether a state has kept the message.
  bool may_confirm = true;
};

// This takes the place of a program's direct message to another member in the sender's own stream.
struct Receipt {
  bool delivered = false;  // The recipient was in the view.
};

// The stream starts with the view in which the member enters. If the member leaves, it ends with a
// view without that member. Each message of the program returns exactly once and in the order of
// sending, as a Message or a Receipt. Verdicts are outside the order, and can come first.
using StreamEvent = std::variant<ViewPtr, Message, Receipt, GrantVerdict>;

// These are for the daemon itself.
using DaemonRequest = std::variant<GrantClaim, CopyStatus>;

struct Outgoing {
  bool safe = false;
  bool control = false;

  // If this is empty, the message is for all members, or, as a control message, for all that are
  // not stateless. A program's message lists at most one.
  std::vector<MemberId> to;
  base::Buffer payload;
};

}  // namespace liblock::group
