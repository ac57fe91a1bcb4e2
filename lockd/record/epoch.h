// An epoch is one attempt to make a primary component active: a number, and the ring in which it
// was made, since two rings may try the same number [safety rule 15]. Who may refute an attempt is
// decided in lockd/replica/round.h.
#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "lockd/members/member_set.h"

namespace lockd {

struct Epoch {
  std::uint64_t number = 0;
  base::RingId ring;

  friend auto operator<=>(const Epoch&, const Epoch&) = default;
};

// What an attempt rests on: whose disks had to write it, and what was
// known then [safety rules 30, 32].
struct Basis {
  MemberSetPtr set;     // The attempt's own.
  bool by_all = false;  // Every member of it had to write, not a majority [safety rules 27, 28].

  // The last epoch that was known active, and its set: null before the first one.
  Epoch last_active;
  MemberSetPtr last_set;

  std::vector<Epoch> in_doubt;  // Attempts above that one which may have been active. Sorted.
};
using BasisPtr = std::shared_ptr<const Basis>;

// An attempt as records and exchanges carry it. `members` are those of its ring: only they may
// refute it.
struct Attempt {
  Epoch epoch;
  std::vector<base::Processor> members;  // Sorted.
  BasisPtr basis{};                      // Null in a plain EXCHANGE and an old record.

  // An epoch is attempted once, so its name stands for its basis too.
  friend bool operator==(const Attempt& a, const Attempt& b) {
    return a.epoch == b.epoch && a.members == b.members;
  }
};

// An attempt that never was active, for certain, with the id of its set [safety rule 32].
struct Overruled {
  Epoch epoch;
  std::uint64_t set = 0;

  friend auto operator<=>(const Overruled&, const Overruled&) = default;
};

void write_epoch(base::ByteWriter& out, const Epoch& epoch);
Epoch read_epoch(base::ByteReader& in);

// Without its basis, as in a plain EXCHANGE; lockd/record/set_codec.h has the other form.
void write_attempt(base::ByteWriter& out, const Attempt& attempt);
Attempt read_attempt(base::ByteReader& in);

// At most evs::kMembersMax of them, as everywhere in records and exchanges.
void write_processors(base::ByteWriter& out, const std::vector<base::Processor>& processors);
std::vector<base::Processor> read_processors(base::ByteReader& in);

std::string to_string(const Epoch& epoch);

}  // namespace lockd
