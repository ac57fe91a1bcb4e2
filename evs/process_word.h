// The control messages ("words") of process groups, and their encoding. evs/process_groups.h
// handles them, and docs/internals/wire.md has the grammar.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <tuple>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/group_grants.h"
#include "base/group_ids.h"
#include "base/ids.h"

namespace evs {

using base::GroupKey;
using base::Processor;

// The limits of one node.
struct ProcessLimits {
  std::size_t all = 0;
  std::size_t in_group = 0;
};
constexpr ProcessLimits kProcessLimits{4096, 1024};

// The limit of one group in the whole ring.
constexpr std::size_t kViewMembersMax = 4096;

constexpr std::size_t kProcessNameBytesMax = 64;
constexpr std::size_t kGroupTitleBytesMax = 128;
constexpr std::size_t kStopReasonBytesMax = 255;

// Identifies a node's process in a group.
struct ProcessPlace {
  GroupKey group;
  std::uint32_t pid = 0;     // As seen by the process itself.
  std::uint64_t number = 0;  // See base::MemberId. It equals `pid` in an unnumbered word.

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io("pid", v.pid);
    if (io.grown()) io("number", v.number);
  }

  friend bool operator==(const ProcessPlace&, const ProcessPlace&) = default;
  friend bool operator<(const ProcessPlace& a, const ProcessPlace& b) {
    return std::tie(a.group, a.pid, a.number) < std::tie(b.group, b.pid, b.number);
  }
};

struct ProcessEntry {
  ProcessPlace place;
  std::string name;   // The process name, for display.
  std::string title;  // The group name, if the key does not contain it.
  base::MemberRole role = base::MemberRole::stateless;
  base::CopyId copy{};  // See ProcessWord::has_copies.

  static void fields(auto& io, auto& v) {
    io("place", v.place);
    io.short_text("name", v.name, kProcessNameBytesMax);
    io.short_text("title", v.title, kGroupTitleBytesMax);
    if (io.grown())
      io.word("role", v.role, base::MemberRole::stateless, base::MemberRole::rejoiner);
  }

  friend bool operator==(const ProcessEntry&, const ProcessEntry&) = default;
};

// All of the sender's processes at the start of this ring. A member without processes sends no
// list, unless it has ever received a numbered word.
struct ProcessList {
  std::vector<ProcessEntry> processes;

  // A digest of the sender's configurations since the last ring that it has settled.
  std::uint64_t history = 0;
  std::uint64_t highest_attempt = 0;  // See ProcessGroups::on_quorum().

  static void fields(auto& io, auto& v) {
    io.long_list("processes", v.processes, kProcessLimits.all);
    if (!io.grown()) return;
    io("history", v.history);
    io("highest_attempt", v.highest_attempt);
  }

  friend bool operator==(const ProcessList&, const ProcessList&) = default;
};

struct ProcessEnters {
  ProcessEntry process;

  static void fields(auto& io, auto& v) { io("process", v.process); }

  friend bool operator==(const ProcessEnters&, const ProcessEnters&) = default;
};

struct ProcessLeaves {
  ProcessPlace place;
  bool ended = false;  // The process exited without leaving.

  static void fields(auto& io, auto& v) {
    io("place", v.place);
    io("ended", v.ended);
  }

  friend bool operator==(const ProcessLeaves&, const ProcessLeaves&) = default;
};

// Orders a member's daemon to stop. It carries no processes, but its sender supports process
// groups.
struct StopOrder {
  Processor member;
  std::string reason;

  static void fields(auto& io, auto& v) {
    io("member", v.member);
    io.short_text("reason", v.reason, kStopReasonBytesMax);
  }

  friend bool operator==(const StopOrder&, const StopOrder&) = default;
};

struct ProcessWord {
  using Body = std::variant<ProcessList, ProcessEnters, ProcessLeaves, StopOrder>;

  base::RingId ring;  // The message is ignored if it is ordered in any other ring.
  Body body;

  // The word has the fields of format 12. A StopOrder never has. Other words lack them only if they
  // come from a node of 0.11.0 that has missed the rise of the format.
  bool numbered = false;

  // The copy ids of the processes follow the body (format 13). Only a numbered ProcessList or
  // ProcessEnters can have them.
  bool has_copies = false;
};

base::Buffer encode(const ProcessWord& word);

// Returns nothing unless the bytes are exactly one valid message.
std::optional<ProcessWord> decode_process_word(base::Bytes bytes);

}  // namespace evs
