// Encodes member sets and attempts, for records and for messages on the ring.
#pragma once

#include <compare>
#include <cstddef>
#include <vector>

#include "base/bytes.h"
#include "lockd/record/epoch.h"

namespace lockd {

// Encodes data that refers to member sets, such as the attempts in voting records and exchanges.
// Each set is written once at the start, and the rest refers to it by index.
class SetWriter {
 public:
  // The set's place among those that finish() writes; 0 for none.
  void set(const MemberSetPtr& set);
  void basis(const BasisPtr& basis);
  void attempt(const Attempt& attempt);

  // The writer for all other fields.
  base::ByteWriter& out() { return out_; }

  std::size_t sets() const { return sets_.size(); }

  // Appends the sets, and then what was written.
  void finish(base::ByteWriter& to) const;

 private:
  std::vector<MemberSetPtr> sets_;
  base::Buffer buffer_;
  base::ByteWriter out_{buffer_};
};

class SetReader {
 public:
  // Reads at most `most` sets.
  SetReader(base::ByteReader& in, std::size_t most);

  MemberSetPtr set();
  BasisPtr basis();
  Attempt attempt();

 private:
  base::ByteReader& in_;
  std::vector<MemberSetPtr> sets_;
};

}  // namespace lockd
