// A transaction: moves money from one block to another, by way of the journal.
#pragma once

#include <cstdint>

#include "volume.h"

namespace journal_recovery {

struct Transfer {
  unsigned from = 0;
  unsigned to = 0;
  std::int64_t amount = 0;
};

// Returns false, and does nothing, if a block is in use or retained. After an exception, the
// process must exit without releasing its locks.
bool carry_out(Volume& volume, const Transfer& transfer, std::uint64_t sequence);

}  // namespace journal_recovery
