// What becomes of a member set when somebody wants other members: the next set, or why there is
// none, in words for people. Pure; when a change is ordered and comes into force is the replica's
// business.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "lockd/members/membership.h"

namespace lockd {

struct MemberWish {
  enum class Kind : std::uint8_t {
    add,
    remove,
    replace,
    set_votes,
    set_addresses,
    set_sessions,
    set_rules,
    set_name,
    ban,
    unban
  };

  Kind kind{};
  base::NodeId node{};
  std::uint8_t votes = 1;  // Of add and set_votes.
  bool witness = false;    // Of add.
  std::string address;     // Of add and set_addresses, as is the second one, which may be empty.
  std::string second_address;
  std::string name;            // Of set_name, ban and unban; and of add, where it may be empty.
  std::uint32_t sessions = 0;  // Of set_sessions: for each user and node; 0: the usual number.
  std::vector<base::AccessRule> rules;  // Of set_rules: all that there are to be.
  std::optional<std::uint32_t> from;  // The version that the person has seen; none: whatever it is.
  std::string by;                     // Who wants it, for the others: "root on node 1".
};

struct ChangePlan {
  enum class Outcome : std::uint8_t {
    refused,
    fulfilled,  // It is as wished.
    under_way,  // As wished, or something else that has to end first.
    possible,   // With `set`, whose id is still to be drawn.
  };
  Outcome outcome{};
  std::string text;
  std::optional<MemberSet> set;
};

// `here` are the disks of those in the ring. Whoever calls is in an active epoch; `done` is whether
// its set is settled [safety rule 36].
ChangePlan plan_change(const MemberWish& wish, const Membership& membership,
                       std::span<const Disk> here, bool done);

// Why the addresses of add or set_addresses can not be those of this node: they are the same, or
// another member has one of them. Empty if they can.
std::string address_clash(const MemberWish& wish, const MemberSet& set);

// A member without a name gets the one that its node tells, unless another member has it or there
// is no room.
void learn_name(MemberSet& set, base::NodeId node, const std::string& told);

// False if next_by_itself() has nothing, whoever is here. Quick enough to ask after each command.
bool may_change_by_itself(const Membership& membership);

// What no person needs to ask for: a vote for a member that has joined and holds the table, or a
// higher format that all members can read. None if there is nothing to do, or not now. Its id is to
// be drawn.
std::optional<MemberSet> next_by_itself(const Membership& membership, std::span<const Disk> holders,
                                        std::span<const Disk> here);

// Its votes, and how many members may fail while these disks are here: "3 votes, 2 needed. One node
// can fail".
std::string outlook(const MemberSet& set, std::span<const Disk> here);

// "node 3", "the nodes 1, 3 and 4".
std::string nodes_in_words(std::span<const base::NodeId> nodes);

}  // namespace lockd
