// The messages about the copies of a group's state (docs/internals/group-grants.md).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/group_grants.h"
#include "liblock/protocol/group_messages.h"

namespace liblock::protocol {

// A member uses these three.
using base::CopyStatus;
using base::GrantClaim;
using base::GrantVerdict;

constexpr std::size_t kCopiesPerPage = 256;

// Lists the members and the absent copies of all groups that have a member with a state, a member
// that rejoins, or a record. Copies answers it, and an empty page is the end.
struct CopiesQuery {
  std::uint32_t query = 0;
  GroupKey after_group;
  base::MemberId after_member;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("after_group", v.after_group);
    io("after_member", v.after_member);
  }

  friend bool operator==(const CopiesQuery&, const CopiesQuery&) = default;
};

enum class CopyState : std::uint8_t {
  stateless = 0,
  unprotected = 1,  // The group's view follows the rules without grants.
  unlisted = 2,     // The group has no record, because it has confirmed no write.
  incomplete = 3,   // The member is loading, or is waiting for a grant.
  complete = 4,
  absent = 5,
  running = 6,  // The copy is absent, but its node knows that its process is alive.
};

struct ListedCopy {
  GroupKey group;
  base::MemberId member;   // An absent copy had this id last.
  std::uint64_t copy = 0;  // This is CopyId::number.
  std::uint32_t pid = 0;
  std::string name;
  CopyState state = CopyState::stateless;
  bool rejoins = false;
  std::uint64_t generation = 0;  // It is 0 if the table does not list the copy.

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io("member", v.member);
    io("copy", v.copy);
    io("pid", v.pid);
    io.text("name", v.name, kProcessNameBytesMax);
    io.word("state", v.state, CopyState::stateless, CopyState::running);
    io("rejoins", v.rejoins);
    io("generation", v.generation);
  }

  friend bool operator==(const ListedCopy&, const ListedCopy&) = default;
};

struct Copies {
  std::uint32_t query = 0;
  bool quorate = false;            // Otherwise the node has no current table, and lists nothing.
  std::vector<ListedCopy> copies;  // They are sorted by group and member.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("quorate", v.quorate);
    io.list("copies", v.copies, kCopiesPerPage);
  }

  friend bool operator==(const Copies&, const Copies&) = default;
};

// Gives up one absent copy, or all of them if `copy` is 0. ChangeAnswer answers it at once, with
// `under_way` if the command was submitted. The client then watches the listing.
struct GiveUpCopies {
  std::uint32_t query = 0;
  GroupKey group;
  std::uint64_t copy = 0;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("group", v.group);
    io("copy", v.copy);
  }

  friend bool operator==(const GiveUpCopies&, const GiveUpCopies&) = default;
};

}  // namespace liblock::protocol
