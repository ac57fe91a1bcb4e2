// The control messages with which the members' libraries choose and transfer a state. The view at
// which the choice is made identifies both the choice and its transfer.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "liblock/group/history.h"
#include "liblock/group/lineage.h"

namespace liblock::group {

// What a member's copy of the state is worth.
enum class Copy : std::uint8_t {
  none = 0,
  initial = 1,  // The program started with it, and the member has seen no other.
  outdated = 2,
  current = 3,  // All current copies on one side are equal.
};

// Ends the wait for further bids.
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

// ---- Bids and grants (docs/internals/group-grants.md) ----
//
// These name the last key view.

// One bit for each member of that view, starting with the lowest bit of the first byte.
using MemberBits = std::string;
constexpr std::size_t kMemberBitsBytesMax = 512;

// The sender offers its state, or says that it has none.
struct Bid {
  ViewId view;
  Copy copy = Copy::none;
  std::optional<std::uint64_t> rank;  // It is missing if the program has not answered in time.
  History history;
  Lineage lineage;
  StatePosition highest;  // The sender knows that some member has once held this position.
  bool is_final = false;  // No other state can win, so the choice need not wait.
  MemberBits side{};      // These members share the state or are loading it.
  MemberBits heard{};     // These members have no better state.

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io.word("copy", v.copy, Copy::none, Copy::current);
    io("rank", v.rank);
    io("history", v.history);
    io("lineage", v.lineage);
    io("highest", v.highest);
    io("is_final", v.is_final);
    io.text("side", v.side, kMemberBitsBytesMax);
    io.text("heard", v.heard, kMemberBitsBytesMax);
  }
};

// The sender's bid came too late or was not needed, and its state is no better than the chosen one.
struct Accept {
  ViewId view;
  StatePosition highest;

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io("highest", v.highest);
  }
};

// The sender has a better state than the chosen one. This acts like Retry, but its bid is awaited.
struct Appeal {
  static void fields(auto&, auto&) {}
};

// The table has granted the sender's claim. This is a safe message.
struct Granted {
  ViewId view;
  std::uint64_t generation = 0;
  bool is_gap = false;

  static void fields(auto& io, auto& v) {
    io("view", v.view);
    io("generation", v.generation);
    io("is_gap", v.is_gap);
  }
};

// The table has refused the sender's claim, so messages need not wait for a grant.
struct Refused {
  ViewId view;

  static void fields(auto& io, auto& v) { io("view", v.view); }
};

// The first byte on the wire is the index of the alternative plus 1. The value 0 is retired.
using Control = std::variant<Decide, Retry, Credit, Chunk, Abort, Resume, Bid, Accept, Appeal,
                             Granted, Refused>;

base::Buffer encode_control(const Control& control);
std::optional<Control> decode_control(base::Bytes bytes);

}  // namespace liblock::group
