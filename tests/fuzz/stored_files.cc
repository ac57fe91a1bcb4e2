// Parses voting records, stored holds, fence files and the ancestry of a recovered cluster. The
// target adds the checksums, because a fuzzer cannot guess them.
#include "base/crc32c.h"
#include "liblock/fence/fence_record.h"
#include "lockd/members/ancestry.h"
#include "lockd/migrate/format1_record.h"
#include "lockd/migrate/migration.h"
#include "lockd/record/set_record.h"
#include "lockd/replica/hold_log.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::stored_files {

namespace {

base::Buffer sealed(base::Bytes content, std::size_t size) {
  base::Buffer slot(content.begin(), content.end());
  slot.resize(size - sizeof(std::uint32_t));
  base::ByteWriter(slot).u32(base::crc32c(slot));
  return slot;
}

base::Buffer with_record_header(base::Bytes body) {
  constexpr std::size_t kMagicAndFormatBytes = 6;
  static const base::Buffer sample =
      lockd::encode_set_record(lockd::initial_record({}, {}, base::NodeId{1}), {});
  base::Buffer slot;
  base::ByteWriter out(slot);
  out.bytes(base::Bytes(sample).first(kMagicAndFormatBytes));
  out.u32(static_cast<std::uint32_t>(body.size()));
  out.u32(base::crc32c(body));
  out.bytes(body);
  return slot;
}

void check_migration(const lockd::Record& record) {
  require(!lockd::needs_migration(lockd::migrated(record, lockd::StoreId{1})),
          "one migration is enough");
}

void check_first_format(base::Bytes file) {
  if (const auto record = lockd::choose_format1_record(file)) check_migration(*record);
}

void check_later_formats(base::Bytes file) {
  if (const auto chosen = lockd::choose_set_record(file)) check_migration(chosen->record);
  const auto found = lockd::decode_set_record(file);
  if (!found) return;
  const auto again = lockd::decode_set_record(encode_set_record(found->record, found->file));
  require(again && again->record == found->record, "a record survives a round trip");
}

void check_fence(base::Bytes bytes) {
  using namespace liblock;
  if (const auto capacity = decode_fence_header(sealed(bytes, kFenceBlockBytes)))
    require(*capacity <= kFenceRecordsMax, "the capacity is within the limit");
  const base::Buffer first = sealed(bytes.first(bytes.size() / 2), kFenceSlotBytes);
  const base::Buffer second = sealed(bytes.subspan(bytes.size() / 2), kFenceSlotBytes);
  if (const auto choice = choose_fence_record(first, second, 0))
    require(decode_fence_record(encode_fence_record(choice->record), 0) == choice->record,
            "a fence record survives a round trip");
}

base::Buffer as_hold_file(base::Bytes body) {
  base::Buffer file;
  base::ByteWriter out(file);
  out.bytes(base::bytes_of("RLKH"));
  out.u32(base::crc32c(body));
  out.bytes32(body);
  out.bytes(lockd::kEndOfHolds);
  return file;
}

void check_holds(std::array<base::Buffer, lockd::kHoldFiles> files) {
  lockd::HoldLog log(0, 8);
  log.read({files[0], files[1]}, {}, {});
  const lockd::HoldWrite write = log.append({}, 1, {}, {});
  require(write.offset <= files.at(write.file).size(), "a write leaves no gap in its file");
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  const base::Bytes bytes = bytes_of(data, size);
  check_first_format(bytes);
  check_first_format(sealed(bytes, lockd::kFormat1SlotBytes));
  check_later_formats(bytes);
  check_later_formats(with_record_header(bytes));
  check_fence(bytes);
  check_holds({base::Buffer(bytes.begin(), bytes.end()), as_hold_file(bytes)});
  check_holds({as_hold_file(bytes.first(size / 2)), as_hold_file(bytes.subspan(size / 2))});
  if (const auto ancestry = lockd::decode_ancestry(bytes))
    require(equal(encode(*ancestry), bytes), "an ancestry has one encoding");
}

}  // namespace fuzz::stored_files
