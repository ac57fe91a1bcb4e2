// The queries for locks together with their ranges.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/lock_cursor.h"
#include "base/range.h"
#include "liblock/protocol/query_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

struct LockId {
  SessionId session{};
  RequestId lock{};

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("lock", v.lock);
  }

  friend bool operator==(const LockId&, const LockId&) = default;
};

// It asks about locks that Show has reported with lock_flag::ranged. The daemon answers
// with Ranges.
struct RangesQuery {
  std::uint32_t query = 0;
  std::vector<LockId> locks;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("locks", v.locks, kShowLocksMax);
  }

  friend bool operator==(const RangesQuery&, const RangesQuery&) = default;
};

struct LockRanges {
  bool found = false;
  base::Range range{};   // What the lock holds or, if it is not granted, waits for.
  base::Range wanted{};  // What it waits for.

  static void fields(auto& io, auto& v) {
    io("found", v.found);
    io("range", v.range);
    io("wanted", v.wanted);
  }

  friend bool operator==(const LockRanges&, const LockRanges&) = default;
};

struct Ranges {
  std::uint32_t query = 0;
  std::vector<LockRanges> locks{};  // They are in the order of the query.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("locks", v.locks, kShowLocksMax);
  }

  friend bool operator==(const Ranges&, const Ranges&) = default;
};

// It asks for the locks of one resource that hold or want a part of `range`. The daemon
// answers with a LocksPage.
struct LocksQuery {
  std::uint32_t query = 0;
  std::string lockspace;
  std::string resource;
  base::Range range{};
  base::LockCursor after{};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("resource", v.resource, kResourceBytesMax);
    io("range", v.range);
    io("after", v.after);
  }

  friend bool operator==(const LocksQuery&, const LocksQuery&) = default;
};

// It may be empty although there is more.
struct LocksPage {
  std::uint32_t query = 0;
  bool has_table = true;
  ShowPage page{};
  std::vector<LockRanges> ranges{};  // Each lock of the page has one.
  base::LockCursor next{};
  std::string refusal{};  // It names the access rule that hides the locks.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("has_table", v.has_table);
    io("page", v.page);
    io.list("ranges", v.ranges, kShowLocksMax);
    io("next", v.next);
    io.text("refusal", v.refusal, kAdviceBytesMax);
  }

  friend bool operator==(const LocksPage&, const LocksPage&) = default;
};

}  // namespace liblock::protocol
