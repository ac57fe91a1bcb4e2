// The record from the second format on: two slots of 64 KiB in a file of their own, of which a
// write touches as much as it needs. A record names the file that it lies in: in another file it is
// a copy, and a copy does not know what its original has promised since [safety rule 41].
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "lockd/record/epoch.h"
#include "lockd/record/record.h"

namespace lockd {

constexpr std::size_t kSetRecordSlotBytes = 65536;
constexpr std::size_t kSetRecordFileBytes = 2 * kSetRecordSlotBytes;

// What tells a file from a copy of it: its inode, and when it was made, in ns of 1970.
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

// As choose_record(), of a file with these slots.
std::optional<SetRecord> choose_set_record(base::Bytes file);

}  // namespace lockd
