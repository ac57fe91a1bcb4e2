#include "lockd/record/set_record.h"

#include <algorithm>
#include <chrono>

#include "base/check.h"
#include "lockd/record/record.h"
#include "lockd/record/set_codec.h"

namespace lockd {

namespace {

// A record stores the drift if it has a set of this format or a later one.
constexpr base::Format kFormatWithDrift = 12;

void write_name(base::ByteWriter& out, const std::array<std::uint8_t, 16>& id) {
  for (const std::uint8_t byte : id) out.u8(byte);
}

std::array<std::uint8_t, 16> read_name(base::ByteReader& in) {
  std::array<std::uint8_t, 16> id{};
  for (std::uint8_t& byte : id) byte = in.u8();
  return id;
}

bool stores_drift(const Record& record) {
  const auto has_it = [](const MemberSetPtr& set) {
    return set != nullptr && set->format >= kFormatWithDrift;
  };
  return has_it(record.set) || std::ranges::any_of(record.attempts, [&](const Attempt& attempt) {
           return attempt.basis != nullptr && has_it(attempt.basis->set);
         });
}

// Leases are whole milliseconds, so the drift takes the six digits below.
base::Duration lease_with_drift(const Record& record) {
  if (!stores_drift(record)) return record.lease_max;
  return std::chrono::ceil<std::chrono::milliseconds>(record.lease_max) +
         base::Duration(record.drift_max_ppm);
}

void separate_drift(Record& record) {
  if (!stores_drift(record)) return;
  const base::Duration digits = record.lease_max % std::chrono::milliseconds(1);
  record.lease_max -= digits;
  record.drift_max_ppm = static_cast<std::uint32_t>(digits.count());
}

}  // namespace

base::Buffer encode_set_record(const Record& record, const FileMark& file) {
  CHECK(record.attempts.size() <= kRecordAttemptsMax);
  CHECK(record.overruled.size() <= kRecordOverruledMax);
  base::Buffer body;
  base::ByteWriter to(body);
  SetWriter writer;
  base::ByteWriter& out = writer.out();
  out.u64(file.inode);
  out.u64(file.born);
  write_name(out, record.cluster);
  write_name(out, record.store);
  out.node(record.node);
  out.u64(record.generation);
  out.u8(static_cast<std::uint8_t>(record.role));
  write_epoch(out, record.last_active);
  writer.set(record.set);
  out.u8(static_cast<std::uint8_t>(record.attempts.size()));
  for (const Attempt& attempt : record.attempts) writer.attempt(attempt);
  out.u8(static_cast<std::uint8_t>(record.overruled.size()));
  for (const Overruled& one : record.overruled) {
    write_epoch(out, one.epoch);
    out.u64(one.set);
  }
  out.u64(record.token_ceiling);
  out.u64(static_cast<std::uint64_t>(lease_with_drift(record).count()));
  CHECK(writer.sets() <= kRecordSetsMax);
  writer.finish(to);

  base::Buffer slot = slot_with(body);
  CHECK(slot.size() <= kSetRecordSlotBytes);
  return slot;
}

std::optional<SetRecord> decode_set_record(base::Bytes slot) {
  const std::optional<base::Bytes> body = body_of_slot(slot);
  if (!body) return std::nullopt;

  base::ByteReader in(*body);
  SetReader reader(in, kRecordSetsMax);
  SetRecord found;
  Record& record = found.record;
  found.file.inode = in.u64();
  found.file.born = in.u64();
  record.cluster = read_name(in);
  record.store = read_name(in);
  record.node = in.node();
  record.generation = in.u64();
  const std::uint8_t role = in.u8();
  record.last_active = read_epoch(in);
  record.set = reader.set();
  record.attempts.resize(in.count8(kRecordAttemptsMax));
  for (Attempt& attempt : record.attempts) attempt = reader.attempt();
  record.overruled.resize(in.count8(kRecordOverruledMax));
  for (Overruled& one : record.overruled) {
    one.epoch = read_epoch(in);
    one.set = in.u64();
  }
  record.token_ceiling = in.u64();
  record.lease_max = base::Duration(static_cast<base::Duration::rep>(in.u64()));
  const bool known_role = role >= static_cast<std::uint8_t>(RecordRole::voter) &&
                          role <= static_cast<std::uint8_t>(RecordRole::removed);
  if (!in.finish() || !known_role || record.lease_max < base::Duration::zero()) {
    return std::nullopt;
  }
  record.role = static_cast<RecordRole>(role);
  separate_drift(record);
  if (record.drift_max_ppm > kDriftPpmMax) return std::nullopt;
  return found;
}

std::optional<SetRecord> choose_set_record(base::Bytes file) {
  std::optional<SetRecord> best;
  for (std::size_t at = 0; at < std::min(file.size(), kSetRecordFileBytes);
       at += kSetRecordSlotBytes) {
    const std::size_t size = std::min(kSetRecordSlotBytes, file.size() - at);
    std::optional<SetRecord> found = decode_set_record(file.subspan(at, size));
    if (found && (!best || found->record.generation > best->record.generation)) {
      best = std::move(found);
    }
  }
  return best;
}

}  // namespace lockd
