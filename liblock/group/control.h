// The control messages with which the members' libraries choose and transfer a state. The view at
// which the choice is made identifies both the choice and its transfer.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>

#include "liblock/group/history.h"

namespace liblock::group {

// What a member's copy of the state is worth.
enum class Copy : std::uint8_t {
  none = 0,
  initial = 1,  // The program started with it, and the member has seen no other.
  outdated = 2,
  current = 3,  // All current copies on one side are equal.
};

struct Offer {
  ViewId view;
  Copy copy = Copy::none;
  std::uint64_t rank = 0;
  History history;

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io.word("copy", v.copy, Copy::none, Copy::current);
    io("rank", v.rank);
    io("history", v.history);
  }
};

// Ends the wait for further offers.
struct Decide {
  ViewId view;

  static void fields(auto& io, auto& v) { io("view", v.view); }
};

// The sender needs the state, so the members repeat their view.
struct Retry {
  static void fields(auto&, auto&) {}
};

// The donor may send `window` bytes beyond those that the joiner has consumed.
struct Credit {
  ViewId view;
  std::uint64_t consumed = 0;
  std::uint32_t window = 0;

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io("consumed", v.consumed);
    io("window", v.window);
  }
};

// An empty chunk that is not the last one serves as a keep-alive.
struct Chunk {
  ViewId view;
  std::uint64_t offset = 0;
  bool is_last = false;
  base::Bytes bytes;  // These are borrowed, and are the end of the encoded message.

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io("offset", v.offset);
    io("is_last", v.is_last);
    io.rest("bytes", v.bytes, kControlBytesMax);
  }
};

// Either end gives up a transfer.
struct Abort {
  enum class Why : std::uint8_t { cancelled = 0, save_failed = 1, too_slow = 2 };

  ViewId view;
  Why why = Why::cancelled;

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io.word("why", v.why, Why::cancelled, Why::too_slow);
  }
};

// Ends the wait for members that may bring back a newer state. It counts only in this view.
struct Resume {
  ViewId view;

  static void fields(auto& io, auto& v) { io("view", v.view); }
};

// The index of the alternative is the first byte on the wire.
using Control = std::variant<Offer, Decide, Retry, Credit, Chunk, Abort, Resume>;

base::Buffer encode_control(const Control& control);
std::optional<Control> decode_control(base::Bytes bytes);

}  // namespace liblock::group
