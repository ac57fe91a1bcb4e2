#include "lockd/replica/saved_table.h"

#include <utility>

#include "base/crc32c.h"
#include "base/mutant.h"
#include "lockd/record/set_codec.h"
#include "lockd/record/set_record.h"

namespace lockd {

namespace {

constexpr std::uint32_t kSavedTableMagic = 0x54534c52;  // "RLST"
constexpr std::uint16_t kSavedTableVersion = 1;
constexpr std::size_t kChecksumBytes = 4;
constexpr std::size_t kSetsOfAttempt = 2;

// It covers the cluster, the node and the disk too.
std::uint32_t checksum_of(const Record& record) {
  return base::crc32c(encode_set_record(record, {}));
}

void write_table_with_label(base::Buffer& file, const EpochState::Table& table) {
  SetWriter writer;
  writer.attempt(table.attempt);
  base::ByteWriter& out = writer.out();
  out.u64(table.lineage.label().chain);
  out.u64(table.position);
  out.u64(table.origin);
  out.u64(table.state.digest());
  base::ByteWriter to(file);
  writer.finish(to);
  table.state.serialize(file);
}

std::optional<EpochState::Table> read_table_with_label(base::ByteReader& in,
                                                       const StateLimits& limits) {
  const Attempt attempt = SetReader(in, kSetsOfAttempt).attempt();
  const Label label{attempt.epoch, in.u64()};
  const std::uint64_t position = in.u64();
  const std::uint64_t origin = in.u64();
  const std::uint64_t digest = in.u64();
  std::optional<State> state = State::deserialize(in.rest(), limits);
  if (in.failed() || label.epoch.number == 0 || !state) return std::nullopt;
  if (state->digest() != digest && !MUTANT("saved_table_unchecked")) return std::nullopt;
  return EpochState::Table{
      std::move(*state), Lineage(label, attempt.members), position, attempt, origin, true};
}

}  // namespace

base::Buffer encode_saved_table(const Record& record, std::uint64_t vouches_for,
                                const std::set<Processor>& unrecorded_stops,
                                const EpochState::Table* table) {
  base::Buffer file;
  base::ByteWriter out(file);
  out.u32(kSavedTableMagic);
  out.u16(kSavedTableVersion);
  out.u64(record.generation);
  out.u32(checksum_of(record));
  out.u64(vouches_for);
  write_processors(out, {unrecorded_stops.begin(), unrecorded_stops.end()});
  out.u8(table != nullptr ? 1 : 0);
  if (table != nullptr) write_table_with_label(file, *table);
  base::ByteWriter(file).u32(base::crc32c(file));
  return file;
}

base::Result<SavedTable, std::string> decode_saved_table(base::Bytes file, const Record& record,
                                                         const StateLimits& limits) {
  const auto damaged = [] { return base::error(std::string("the file is damaged")); };
  if (file.size() < kChecksumBytes) return damaged();
  const base::Bytes body = file.first(file.size() - kChecksumBytes);
  const bool is_whole = base::ByteReader(file.last(kChecksumBytes)).u32() == base::crc32c(body);
  base::ByteReader in(body);
  if ((!is_whole && !MUTANT("saved_table_unchecked")) || in.u32() != kSavedTableMagic)
    return damaged();
  if (in.u16() != kSavedTableVersion)
    return base::error(std::string("a later version of lockd wrote the file"));
  const std::uint64_t generation = in.u64();
  const std::uint32_t checksum = in.u32();
  if ((generation != record.generation || checksum != checksum_of(record)) &&
      !MUTANT("saved_table_fits_any_record")) {
    return base::error(
        std::string("the file does not match the voting record, so it is out of date, belongs to "
                    "another node, or the state directory was restored"));
  }
  SavedTable saved;
  saved.vouches_for = in.u64();
  for (const Processor& daemon : read_processors(in)) saved.unrecorded_stops.insert(daemon);
  if (in.count8(1) == 1) {
    saved.table = read_table_with_label(in, limits);
    if (!saved.table) return damaged();
  }
  if (!in.finish()) return damaged();
  return saved;
}

}  // namespace lockd
