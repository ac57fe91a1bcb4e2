#include "tests/sim/disk.h"

#include <algorithm>

#include "lockd/record/set_record.h"
#include "tests/sim/machine.h"

namespace sim {

namespace {

constexpr std::size_t kWhole = 1000;

lockd::StoreId store_of(std::size_t machine, std::uint32_t number) {
  lockd::StoreId store{};
  store[0] = static_cast<std::uint8_t>(machine + 1);
  for (std::size_t i = 0; i < sizeof number; ++i) {
    store[1 + i] = static_cast<std::uint8_t>(number >> (8 * i));
  }
  return store;
}

}  // namespace

Disk::Disk(std::size_t machine, std::uint32_t number, lockd::RecordRole role)
    : file_(lockd::kSetRecordFileBytes) {
  lockd::Record record =
      lockd::initial_record(kCluster, store_of(machine, number), node_id(machine));
  record.role = role;
  for (base::Buffer& file : hold_files_) file.assign_range(lockd::kEndOfHolds);
  write(record);
}

const std::optional<lockd::Record>& Disk::record() const {
  if (found_) return found_;
  if (auto found = lockd::choose_set_record(file_)) found_ = std::move(found->record);
  return found_;
}

void Disk::write(const lockd::Record& record) {
  put(record, kWhole);
}

void Disk::write_in_part(const lockd::Record& record, base::Random& random) {
  put(record, random.chance(1, 2) ? kWhole : random.below(kWhole));
}

void Disk::write(const lockd::HoldWrite& write) {
  base::Buffer& file = hold_files_[write.file];
  file.resize(std::max(file.size(), write.offset + write.bytes.size()));
  std::ranges::copy(write.bytes, file.begin() + static_cast<std::ptrdiff_t>(write.offset));
}

// The disk may have written the sectors in any order, so any part keeps its old content.
void Disk::write_in_part(const lockd::HoldWrite& write, base::Random& random) {
  const base::Buffer before = hold_files_[write.file];
  this->write(write);
  if (random.chance(1, 3)) return;
  const std::size_t begin = random.below(write.bytes.size());
  const std::size_t end = begin + 1 + random.below(write.bytes.size() - begin);
  for (std::size_t at = write.offset + begin; at < write.offset + end; ++at)
    hold_files_[write.file][at] = at < before.size() ? before[at] : std::byte{0};
}

void Disk::damage_holds(base::Random& random) {
  base::Buffer& file = hold_files_[random.below(lockd::kHoldFiles)];
  if (file.empty()) return;
  const std::size_t at = random.below(file.size());
  if (random.chance(1, 4)) return file.resize(at);
  file[at] ^= static_cast<std::byte>(1U << random.below(8));
}

void Disk::take_holds_from(const Disk& other) {
  hold_files_ = other.hold_files_;
  holds_damaged = other.holds_damaged;
  clock_ahead = other.clock_ahead;
  clock_back = other.clock_back;
  clock_error = other.clock_error;
}

void Disk::put(const lockd::Record& record, std::size_t of_thousand) {
  const base::Buffer slot = lockd::encode_set_record(record, {});
  const std::size_t at = lockd::slot_of(record.generation) * lockd::kSetRecordSlotBytes;
  std::copy_n(slot.begin(), slot.size() * of_thousand / kWhole,
              file_.begin() + static_cast<std::ptrdiff_t>(at));
  found_.reset();
}

}  // namespace sim
