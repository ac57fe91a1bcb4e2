// Reads the file `record`, in which earlier releases stored a voting record that names no member
// set. The layout is in wire.md, "The voting record". Nothing writes it any more.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "lockd/record/record.h"

namespace lockd {

constexpr std::size_t kFormat1SlotBytes = 4096;
constexpr std::size_t kFormat1FileBytes = 2 * kFormat1SlotBytes;

// Returns the valid record with the higher generation, or nothing if neither slot is valid.
std::optional<Record> choose_format1_record(base::Bytes file);

}  // namespace lockd
