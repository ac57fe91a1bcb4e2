// The member set: who belongs to the cluster, by which disks they vote, and what makes a majority.
// Each epoch has one [safety rules 29 to 31 of docs/safety.md]. A value with its bytes; which set
// an epoch has is decided in lockd/replica/choice_by_sets.cc, what a change makes of one in
// lockd/members/member_change.h.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/access_rule.h"
#include "base/agents.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "lockd/members/formats.h"

namespace lockd {

using ClusterId = std::array<std::uint8_t, 16>;

// Of a disk. Drawn when a record is made: a disk that has lost its record is another one
// afterwards.
using StoreId = std::array<std::uint8_t, 16>;

constexpr std::size_t kMemberNameBytesMax = base::kNodeNameBytesMax;
constexpr std::size_t kMemberAddressBytesMax = 262;  // The longest host name, with a port.
constexpr std::size_t kMemberAddressesMax = 2;

// Of all members together, so that a record has room for what it may have to hold.
constexpr std::size_t kMemberSetBytesMax = 8192;

struct Member {
  base::NodeId id{};
  StoreId store{};  // Of the disk that votes for it; all zero: none does.
  std::uint8_t votes = 1;
  bool witness = false;  // Votes and keeps the table, and serves no clients.
  bool joining = false;  // Its votes do not count yet: it has no table, and its disk is not known.
  std::string name;      // As its node has told it, or people have set it; see name_of().
  bool placed = false;   // People have set its addresses: they count before those of files.
  std::vector<std::string> addresses;  // As others reach it, one for each link.
  base::Buffer more;                   // What later versions add: kept as it came.

  friend bool operator==(const Member&, const Member&) = default;
};

constexpr std::size_t kFormerMembersMax = 32;

// What holds for the whole cluster, and people may change.
struct ClusterSettings {
  std::uint32_t sessions_per_user = 0;  // Of one user at one node; 0: the usual number.
  std::vector<base::AccessRule> rules;  // From kFormatOfSlots on; the first that fits decides.
  base::Buffer more;                    // What later versions add: kept as it came.

  // Both are empty before feature::agent_bans.
  std::vector<base::AgentBan> bans{};
  std::vector<base::NodeId> former_members{};  // The last one was removed last.

  friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

struct MemberSet {
  std::uint32_t version = 1;  // One more with each change.
  Format format = kFormatOfSets;

  // Drawn for each change: two changes of one set give sets of one version, and different ids.
  std::uint64_t id = 0;
  std::uint64_t after = 0;  // The id of the set that was changed; 0 for the first.

  base::RingId founded;  // In which ring the cluster got its first set: tells clusters apart.
  std::string change;    // What was changed, and by whom, for people.
  std::vector<Member> members;  // Sorted by id.
  ClusterSettings settings;     // Usual ones below kFormatOfShares.

  const Member* find(base::NodeId node) const;  // Null for a stranger.

  friend bool operator==(const MemberSet&, const MemberSet&) = default;
};

// Sets are written once and shared.
using MemberSetPtr = std::shared_ptr<const MemberSet>;

// Not null, and not the list of the first format.
inline bool is_member_set(const MemberSetPtr& set) {
  return set != nullptr && set->format >= kFormatOfSets;
}

// What people and programs may call this node: the name of the member, if no other member has the
// same. Else empty, also for a stranger.
std::string name_of(const MemberSet& set, base::NodeId node);

// A disk, and whose it is.
struct Disk {
  base::NodeId node{};
  StoreId store{};

  friend auto operator<=>(const Disk&, const Disk&) = default;
};

// Votes that count: of all members, and of those whose disk is among these.
std::uint32_t votes_of(const MemberSet& set);
std::uint32_t votes_of(const MemberSet& set, std::span<const Disk> disks);

// Votes that are more than half of all.
inline std::uint32_t majority_of(const MemberSet& set) {
  return votes_of(set) / 2 + 1;
}
inline bool is_majority(const MemberSet& set, std::span<const Disk> disks) {
  return votes_of(set, disks) >= majority_of(set);
}

// Whether this disk is that of a member.
bool has_disk(const MemberSet& set, const Disk& disk);

std::size_t bytes_of(const MemberSet& set);
void write_member_set(base::ByteWriter& out, const MemberSet& set);
MemberSet read_member_set(base::ByteReader& in);

}  // namespace lockd
