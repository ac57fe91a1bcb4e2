// The membership state in the replicated table: the current set, the proposed set, and the cluster
// formats that the members last reported.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "lockd/members/member_set.h"

namespace lockd {

struct Membership {
  MemberSetPtr in_force;
  MemberSetPtr wanted;                   // Null: no change is under way.
  std::map<base::NodeId, Format> reads;  // Includes absent members.

  // Begins an epoch with this set. Any proposed change has either taken effect or been dropped.
  void begin(const MemberSet& set, std::span<const std::pair<base::NodeId, Format>> heard);

  // Proposes this set, unless it is not based on the current one or another change came first
  // [safety rule 34].
  void change(const MemberSet& wanted);

  std::uint64_t digest() const;
};

void write_membership(base::ByteWriter& out, const Membership& membership);
Membership read_membership(base::ByteReader& in);

}  // namespace lockd
