// What a member of a group sends to its daemon, and the ordered stream that it receives.
// docs/groups.md states the guarantees.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/group_ids.h"

namespace liblock::group {

using base::MemberId;
using base::MemberRole;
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
};

enum class ViewCause : std::uint8_t {
  entered = 1,
  left = 2,
  ended = 3,  // A member exited without leaving.
  ring = 4,   // The ring or its quorum has changed. The members may be the same.
  retry = 5,  // A state transfer starts again. Only members with a state receive such a view.
};

// All members receive the same view under one id, apart from the last three fields.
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
};
using ViewPtr = std::shared_ptr<const View>;

struct Message {
  MemberId sender;
  bool safe = false;
  bool transitional = false;  // Other members of the view may never receive the message.
  bool direct = false;        // The sender listed the recipients.
  bool control = false;       // The message is for the library, and no program receives it.
  base::Buffer payload;

  // Member sets this in the program's own messages, to the result of send().
  std::uint64_t number = 0;
};

// This takes the place of a program's direct message to another member in the sender's own stream.
struct Receipt {
  bool delivered = false;  // The recipient was in the view.
};

// The stream starts with the view in which the member enters. If the member leaves, it ends with a
// view without that member. Each message of the program returns exactly once and in the order of
// sending, as a Message or a Receipt.
using StreamEvent = std::variant<ViewPtr, Message, Receipt>;

struct Outgoing {
  bool safe = false;
  bool control = false;

  // If this is empty, the message is for all members, or, as a control message, for all that are
  // not stateless. A program's message lists at most one.
  std::vector<MemberId> to;
  base::Buffer payload;
};

}  // namespace liblock::group
