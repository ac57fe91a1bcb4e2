#include "lockd/migrate/format1_record.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/crc32c.h"

namespace lockd {
namespace {

std::optional<Record> decode_format1_slot(base::Bytes slot) {
  constexpr std::uint32_t kMagic = 0x524b4c52;  // "RLKR"
  constexpr std::size_t kChecksumBytes = 4;
  const base::Bytes body = slot.first(slot.size() - kChecksumBytes);
  if (base::ByteReader(slot.last(kChecksumBytes)).u32() != base::crc32c(body)) return std::nullopt;

  base::ByteReader in(body);
  if (in.u32() != kMagic || in.u16() != 1) return std::nullopt;
  Record record;
  for (std::uint8_t& byte : record.cluster) byte = in.u8();
  for (std::uint8_t& byte : record.store) byte = in.u8();
  record.node = in.node();
  record.generation = in.u64();
  const std::uint8_t role = in.u8();
  record.last_active = read_epoch(in);
  record.attempts.resize(in.count8(kRecordAttemptsMax));
  for (Attempt& attempt : record.attempts) attempt = read_attempt(in);
  record.token_ceiling = in.u64();
  record.lease_max = base::Duration(static_cast<base::Duration::rep>(in.u64()));
  const bool known_role = role == std::to_underlying(RecordRole::voter) ||
                          role == std::to_underlying(RecordRole::amnesiac);
  if (in.failed() || !known_role || record.lease_max < base::Duration::zero()) return std::nullopt;
  record.role = static_cast<RecordRole>(role);
  return record;
}

}  // namespace

std::optional<Record> choose_format1_record(base::Bytes file) {
  std::optional<Record> best;
  for (std::size_t at = 0; at + kFormat1SlotBytes <= std::min(file.size(), kFormat1FileBytes);
       at += kFormat1SlotBytes) {
    std::optional<Record> record = decode_format1_slot(file.subspan(at, kFormat1SlotBytes));
    if (record && (!best || record->generation > best->generation)) best = std::move(record);
  }
  return best;
}

}  // namespace lockd
