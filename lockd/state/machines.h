// The machines behind the ids of members and of former members [safety rules 129, 130].
#pragma once

#include <cstdint>
#include <map>

#include "base/bytes.h"
#include "base/ids.h"
#include "lockd/members/member_set.h"
#include "lockd/state/session_table.h"

namespace lockd {

class Machines {
 public:
  struct Node {
    Host announced;                  // The latest daemon with this id has run there.
    MachineId recorded = 0;          // The member set has this one, or had it last.
    std::uint64_t first_ticket = 0;  // An older ticket may be about another machine.
  };

  // It returns an empty record for an unknown id.
  Node of(base::NodeId node) const;

  void announce(base::NodeId node, const Host& host);

  // Returns whether an id has changed machines. Tickets are then valid for it from `first_ticket`.
  bool follow(const MemberSet& set, std::uint64_t first_ticket);

  // It is 0 while no node is known.
  std::uint64_t digest() const;

  void serialize(base::ByteWriter& out) const;

  // Marks the reader as failed if the bytes are invalid.
  static Machines deserialize(base::ByteReader& in);

 private:
  std::map<base::NodeId, Node> nodes_;
};

}  // namespace lockd
