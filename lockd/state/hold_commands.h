// The ordered commands with which daemons count minimum holds down, store them and restore them
// [safety rules 146 to 151]. The request of a program is liblock::operations::KeepLock.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "dlm/lock.h"
#include "lockd/state/request.h"

namespace lockd {

// By the sender's clock, one interval has passed since a minimum hold had this much time left. The
// command has no effect if another node's tick was ordered first.
struct HoldTick {
  SessionId hold{};
  std::uint32_t milliseconds_left = 0;

  static void fields(auto& io, auto& v) {
    io("hold", v.hold);
    io("milliseconds_left", v.milliseconds_left);
  }

  friend bool operator==(const HoldTick&, const HoldTick&) = default;
};

// The sender's disk has all changes of holds up to this version.
struct HoldsStored {
  std::uint64_t version = 0;
  std::array<std::byte, 16> store{};

  static void fields(auto& io, auto& v) {
    io("version", v.version);
    io("store", v.store);
  }

  friend bool operator==(const HoldsStored&, const HoldsStored&) = default;
};

// The requests up to this version have waited too long for the disks, and so has a change of the
// members if one is waiting.
struct HoldsOverdue {
  std::uint64_t version = 0;

  static void fields(auto& io, auto& v) { io("version", v.version); }

  friend bool operator==(const HoldsOverdue&, const HoldsOverdue&) = default;
};

// A minimum hold without its time.
struct NamedHold {
  SessionId id{};
  base::NodeId node{};
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::string lockspace;
  std::string resource;

  static void fields(auto& io, auto& v) {
    io("id", v.id);
    io("node", v.node);
    io("uid", v.uid);
    io("pid", v.pid);
    io.name("lockspace", v.lockspace, dlm::kMaxLockspaceName);
    io.name("resource", v.resource, dlm::kMaxResourceName);
  }

  friend bool operator==(const NamedHold&, const NamedHold&) = default;
};

// A part of the newest holds that a member has on its disk, each with the longest time that any
// member has left for it.
struct RestoreHolds {
  static constexpr std::size_t kPerCommandMax = 32;

  struct Hold {
    NamedHold hold;
    std::uint32_t milliseconds_left = 0;

    static void fields(auto& io, auto& v) {
      io("hold", v.hold);
      io("milliseconds_left", v.milliseconds_left);
    }

    friend bool operator==(const Hold&, const Hold&) = default;
  };

  std::vector<Hold> holds;
  bool is_last = false;

  static void fields(auto& io, auto& v) {
    io.list("holds", v.holds, kPerCommandMax);
    io("is_last", v.is_last);
  }

  friend bool operator==(const RestoreHolds&, const RestoreHolds&) = default;
};

}  // namespace lockd
