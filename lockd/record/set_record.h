// How the voting record is stored: a file with two 64 KiB slots, of which a write touches only
// the part that it needs. The record identifies its own file so that a copy can be detected,
// because a copy lacks the promises that the original has made since [safety rule 41].
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "lockd/record/epoch.h"
#include "lockd/record/record.h"
#include "lockd/record/record_slot.h"

namespace lockd {

// Distinguishes a file from its copies: the inode, and the creation time in nanoseconds since 1970.
struct FileMark {
  std::uint64_t inode = 0;
  std::uint64_t born = 0;

  friend bool operator==(const FileMark&, const FileMark&) = default;
};

struct SetRecord {
  Record record;
  FileMark file;
};

// At most kSetRecordSlotBytes; the slot is slot_of(record.generation).
base::Buffer encode_set_record(const Record& record, const FileMark& file);
std::optional<SetRecord> decode_set_record(base::Bytes slot);

// Returns the valid record with the higher generation, or nothing if neither slot is valid.
std::optional<SetRecord> choose_set_record(base::Bytes file);

}  // namespace lockd
