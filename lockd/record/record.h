// The voting record as a value: what a node has promised [safety rules 15, 20, 22, 32].
// lockd/record/set_record.h encodes it, and lockd/shell/disk/record_store.h stores it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "lockd/members/member_set.h"
#include "lockd/record/epoch.h"

namespace lockd {

// Unrefuted attempts that fit into a slot with the largest ring. A node whose record is full stops
// attempting.
constexpr std::size_t kRecordAttemptsMax = 8;

// Attempts that are known never to have been active, and member sets, that a record holds. A
// node that would need more stops attempting.
constexpr std::size_t kRecordOverruledMax = 64;
constexpr std::size_t kRecordSetsMax = 4;

constexpr std::uint32_t kDriftPpmMax = 200'000;

// A voter's record proves what it has promised. An amnesiac lost its record, or comes to a cluster
// that is there: it has no vote, and gets one by a change of members only. Whoever is removed was a
// member, and is none any more.
enum class RecordRole : std::uint8_t { voter = 1, amnesiac = 2, removed = 3 };

struct Record {
  ClusterId cluster{};
  StoreId store{};
  base::NodeId node{};
  std::uint64_t generation = 1;  // Grows by one with each write; the higher valid slot counts.
  RecordRole role = RecordRole::voter;

  // Number 0 with an empty ring: none known to have been active, as `lockd init` writes it.
  Epoch last_active;

  // Every attempt not refuted since, that could have been active above last_active. Sorted by
  // epoch.
  std::vector<Attempt> attempts;

  // No fencing token above it was ever told by an epoch that this record stands for.
  std::uint64_t token_ceiling = 0;

  // The longest lease that was ever promised in an epoch this record stands for.
  base::Duration lease_max{0};

  // The set of last_active, or null if there is none.
  MemberSetPtr set{};

  // Attempts above last_active that never were active: without this an old disk would bring them
  // back. Sorted.
  std::vector<Overruled> overruled{};

  // The largest clock drift of a node that has promised a lease [safety rule 81].
  std::uint32_t drift_max_ppm = 0;

  friend bool operator==(const Record& a, const Record& b);
};

// The slot, 0 or 1, into which the record of this generation goes: never the one that holds its
// predecessor.
constexpr std::size_t slot_of(std::uint64_t generation) {
  return generation % 2;
}

// What `lockd init` writes: a voter that has promised nothing.
Record initial_record(const ClusterId& cluster, const StoreId& store, base::NodeId node);

}  // namespace lockd
