// Voting records as earlier releases wrote them.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "base/crc32c.h"
#include "lockd/migrate/format1_record.h"
#include "tests/unit/lockd/lives.h"

namespace lockd::old_records {

inline Epoch epoch(std::uint64_t number) {
  return {number, {number, base::NodeId{1}, 77}};
}

// The nodes 1 to 3, each with the store of its number.
inline MemberSetPtr set(base::Format format, std::uint64_t id = 10) {
  MemberSet set;
  set.format = format;
  set.id = id;
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    Member& member = set.members.emplace_back();
    member.id = base::NodeId{node};
    member.store = store(node);
    member.name = "node" + std::to_string(node);
  }
  if (format >= 3) set.settings.sessions_per_user = 500;
  return std::make_shared<const MemberSet>(set);
}

// It has no basis if `set` is null, as in format 1.
inline Attempt attempt(std::uint64_t number, const MemberSetPtr& set, const Record& before) {
  Attempt attempt{epoch(number), {life(1), life(2)}};
  if (set != nullptr)
    attempt.basis = std::make_shared<Basis>(set, false, before.last_active, before.set);
  return attempt;
}

inline Record unused() {
  Record record = initial_record(kCluster, store(2), kSelf);
  record.token_ceiling = 1000;
  record.lease_max = std::chrono::seconds(7);
  return record;
}

// A voter whose last epoch had this format.
inline Record active(base::Format format) {
  Record record = unused();
  record.generation = 8;
  record.last_active = epoch(5);
  if (format > 1) record.set = set(format);
  return record;
}

// The content of the file `record`, with this record in its slot.
inline std::string format1_file(const Record& record,
                                std::string file = std::string(kFormat1FileBytes, '\0')) {
  base::Buffer slot;
  base::ByteWriter out(slot);
  out.bytes(base::bytes_of(std::string("RLKR")));
  out.u16(1);
  for (const std::uint8_t byte : record.cluster) out.u8(byte);
  for (const std::uint8_t byte : record.store) out.u8(byte);
  out.node(record.node);
  out.u64(record.generation);
  out.u8(static_cast<std::uint8_t>(record.role));
  write_epoch(out, record.last_active);
  out.u8(static_cast<std::uint8_t>(record.attempts.size()));
  for (const Attempt& one : record.attempts) write_attempt(out, one);
  out.u64(record.token_ceiling);
  out.u64(static_cast<std::uint64_t>(record.lease_max.count()));
  slot.resize(kFormat1SlotBytes - 4);
  out.u32(base::crc32c(slot));
  file.replace(slot_of(record.generation) * kFormat1SlotBytes, slot.size(), base::text_of(slot));
  return file;
}

}  // namespace lockd::old_records
