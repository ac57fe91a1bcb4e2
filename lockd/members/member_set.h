// The member set and its encoding: the cluster's nodes, the disks with which they vote, and what
// counts as a majority. Each epoch has one [safety rules 29 to 31]. lockd/replica/choice_by_sets.cc
// chooses it, and lockd/members/member_change.h plans changes.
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
#include "base/lock_api.h"
#include "base/retention.h"
#include "lockd/members/formats.h"

namespace lockd {

using ClusterId = std::array<std::uint8_t, 16>;

// Identifies a disk. It is chosen at random when a voting record is created, so a disk that loses
// its record gets a new identity.
using StoreId = std::array<std::uint8_t, 16>;

constexpr std::size_t kMemberNameBytesMax = base::kNodeNameBytesMax;
constexpr std::size_t kMemberAddressBytesMax = 262;  // The longest host name, with a port.
constexpr std::size_t kMemberAddressesMax = 2;

// The limit on a set without its lock API, which has base::kLockApiBytesMax of its own. It ensures
// that a voting record can hold all the sets that it needs.
constexpr std::size_t kMemberSetBytesMax = 8192;

// Identifies a machine, or none if it is 0 [safety rule 129].
using MachineId = std::uint64_t;

// `machine_id` is a hash of /etc/machine-id, or 0 if that file is empty.
MachineId identify_machine(base::NodeId node, const StoreId& store, std::uint64_t machine_id);

struct Member {
  base::NodeId id{};
  StoreId store{};  // The disk with which it votes, or all zero.
  std::uint8_t votes = 1;
  bool witness = false;  // Votes and keeps the table, and serves no clients.
  bool joining = false;  // Its votes do not count yet: it has no table, and its disk is not known.
  std::string name;      // Reported by the node or set by an administrator; see name_of().
  bool placed = false;   // An administrator set the addresses, so they override the files.
  std::vector<std::string> addresses;  // As others reach it, one for each link.
  base::Buffer more;                   // Fields of later versions, preserved verbatim.

  // The machine is recorded while the cluster has retaining lockspaces.
  MachineId machine = 0;
  bool replaced = false;  // The id has belonged to another machine before.

  friend bool operator==(const Member&, const Member&) = default;
};

constexpr std::size_t kFormerMembersMax = 32;

// Cluster-wide settings that administrators can change.
struct ClusterSettings {
  std::uint32_t sessions_per_user = 0;  // Per user and node; 0 is the default.
  std::vector<base::AccessRule> rules;  // The first that fits decides.
  base::Buffer more;                    // Fields of later versions, preserved verbatim.

  std::vector<base::AgentBan> bans{};
  std::vector<base::NodeId> former_members{};  // The last one was removed last.

  // All new fencing tokens are above this [safety rule 80].
  std::uint64_t token_floor = 0;

  std::vector<base::RetainingLockspace> retaining{};  // [safety rule 100]

  // The format does not rise [safety rule 107].
  bool holds_format = false;

  base::LockApi lock_api{};

  friend bool operator==(const ClusterSettings&, const ClusterSettings&) = default;
};

struct MemberSet {
  std::uint32_t version = 1;  // Incremented by each change.
  Format format = kOldestFormat;

  // Chosen for each change, to distinguish competing changes that produce the same version.
  std::uint64_t id = 0;
  std::uint64_t after = 0;  // The id of the set that was changed; 0 for the first.

  base::RingId founded;         // The ring that created the first set; identifies the cluster.
  std::string change;           // What was changed and by whom, for display.
  std::vector<Member> members;  // Sorted by id.
  ClusterSettings settings;

  const Member* find(base::NodeId node) const;  // Null if the node is not a member.

  friend bool operator==(const MemberSet&, const MemberSet&) = default;
};

// Sets are written once and shared.
using MemberSetPtr = std::shared_ptr<const MemberSet>;

// Returns the member's name if it is unique. Returns an empty string otherwise, or if the node is
// not a member.
std::string name_of(const MemberSet& set, base::NodeId node);

// A disk and its node.
struct Disk {
  base::NodeId node{};
  StoreId store{};

  friend auto operator<=>(const Disk&, const Disk&) = default;
};

// These return the effective votes of all members, or of the members with the given disks.
std::uint32_t votes_of(const MemberSet& set);
std::uint32_t votes_of(const MemberSet& set, std::span<const Disk> disks);

// Returns the smallest number of votes that is more than half.
inline std::uint32_t majority_of(const MemberSet& set) {
  return votes_of(set) / 2 + 1;
}
inline bool is_majority(const MemberSet& set, std::span<const Disk> disks) {
  return votes_of(set, disks) >= majority_of(set);
}

// Whether this disk is that of a member.
bool has_disk(const MemberSet& set, const Disk& disk);

// This is the size that kMemberSetBytesMax limits.
std::size_t bytes_of(const MemberSet& set);

// These know the layout of every format, because records and messages carry sets from before an
// update. Fields that a layout lacks are not written, and are read as their defaults.
void write_member_set(base::ByteWriter& out, const MemberSet& set);
MemberSet read_member_set(base::ByteReader& in);

}  // namespace lockd
