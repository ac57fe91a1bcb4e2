// The frame around a voting record in each slot of the file `record2`. It depends on no other part
// of the daemon, so that lockctl can use it. lockd/record/set_record.h has the content.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace lockd {

constexpr std::size_t kSetRecordSlotBytes = 65536;
constexpr std::size_t kSetRecordFileBytes = 2 * kSetRecordSlotBytes;

constexpr std::uint32_t kSetRecordMagic = 0x534b4c52;  // "RLKS"
constexpr std::uint16_t kSetRecordLayout = 2;

// The length and the checksum come first, because older records may follow the body.
inline base::Buffer slot_with(base::Bytes body) {
  base::Buffer slot;
  base::ByteWriter out(slot);
  out.u32(kSetRecordMagic);
  out.u16(kSetRecordLayout);
  out.u32(static_cast<std::uint32_t>(body.size()));
  out.u32(base::crc32c(body));
  out.bytes(body);
  return slot;
}

// Returns nothing unless the slot is valid.
inline std::optional<base::Bytes> body_of_slot(base::Bytes slot) {
  base::ByteReader in(slot);
  const bool ours = in.u32() == kSetRecordMagic && in.u16() == kSetRecordLayout;
  const std::uint32_t length = in.u32();
  const std::uint32_t checksum = in.u32();
  if (!ours || in.failed() || length > in.left()) return std::nullopt;
  const base::Bytes body = in.rest().first(length);
  return base::crc32c(body) == checksum ? std::optional(body) : std::nullopt;
}

// Whether the file has a valid record, and none that names a member set.
inline bool names_no_set(base::Bytes file) {
  bool is_valid = false;
  for (std::size_t at = 0; at < file.size(); at += kSetRecordSlotBytes) {
    const auto body = body_of_slot(file.subspan(at));
    if (body && base::ByteReader(*body).u8() != 0) return false;  // The number of sets comes first.
    is_valid = is_valid || body.has_value();
  }
  return is_valid;
}

}  // namespace lockd
