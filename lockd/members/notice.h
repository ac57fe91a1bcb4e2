// The notice that a daemon periodically sends to nodes outside its ring: its cluster, the members,
// and the formats that it supports (wire.md). Notices can be lost or stale, so they are used
// only for discovery and display.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "lockd/members/member_set.h"

namespace lockd {

// The maximum size, which fits into a datagram that no network fragments.
constexpr std::size_t kNoticeBytesMax = 1200;
constexpr std::size_t kProgramVersionBytesMax = 32;

struct Notice {
  // The values of `in_use` while the sender has no member set: before its first attempt, and after.
  static constexpr Format kNoCluster = 1;
  static constexpr Format kFounding = 2;

  base::Processor sender;
  std::string program;  // Its version, for display.
  Format reads = 0;
  Format in_use = 0;

  base::RingId founded;       // Identifies its cluster; sequence 0 means none.
  std::uint64_t epoch = 0;    // The number of the last one that it knows to have been active.
  std::uint32_t version = 0;  // Of its member set.
  bool done = false;          // No change of members is under way there.
  bool removed = false;       // It was a member, and still has the record of one.

  // The nodes allowed in its ring, with as many addresses as fit.
  struct Contact {
    base::NodeId node{};
    std::string address;

    friend bool operator==(const Contact&, const Contact&) = default;
  };
  std::vector<Contact> members;  // Sorted.

  bool names(base::NodeId node) const;

  friend bool operator==(const Notice&, const Notice&) = default;
};

base::Buffer encode(const Notice& notice);

// Returns nothing if the bytes are invalid. Trailing fields of later versions are ignored.
std::optional<Notice> decode_notice(base::Bytes bytes);

}  // namespace lockd
