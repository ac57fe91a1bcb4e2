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
    : first_(lockd::kRecordFileBytes), second_(lockd::kSetRecordFileBytes) {
  lockd::Record record =
      lockd::initial_record(kCluster, store_of(machine, number), node_id(machine));
  record.role = role;
  write(record);
}

const std::optional<lockd::Record>& Disk::record() const {
  if (found_) return found_;
  found_ = lockd::choose_record(first_);
  std::optional<lockd::SetRecord> second = lockd::choose_set_record(second_);
  if (second && (!found_ || second->record.generation > found_->generation)) {
    found_ = std::move(second->record);
  }
  return found_;
}

void Disk::write(const lockd::Record& record) {
  put(record, kWhole);
  if (record.has_sets()) std::fill(first_.begin(), first_.end(), std::byte{});
}

void Disk::write_in_part(const lockd::Record& record, base::Random& random) {
  put(record, random.chance(1, 2) ? kWhole : random.below(kWhole));
}

void Disk::put(const lockd::Record& record, std::size_t of_thousand) {
  const bool sets = record.has_sets();
  base::Buffer slot;
  if (sets) {
    slot = lockd::encode_set_record(record, {});
  } else {
    const lockd::RecordSlot bytes = lockd::encode_record(record);
    slot.assign(bytes.begin(), bytes.end());
  }
  const std::size_t at = lockd::slot_of(record.generation) *
                         (sets ? lockd::kSetRecordSlotBytes : lockd::kRecordSlotBytes);
  std::copy_n(slot.begin(), slot.size() * of_thousand / kWhole,
              (sets ? second_ : first_).begin() + static_cast<std::ptrdiff_t>(at));
  found_.reset();
}

}  // namespace sim
