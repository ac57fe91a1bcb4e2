// The disk of a simulated machine, with the files of the record and of the minimum holds, and
// writes that a power failure cuts short.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/random.h"
#include "base/time.h"
#include "base/token_clock.h"
#include "lockd/record/record.h"
#include "lockd/replica/hold_files.h"

namespace sim {

class Disk {
 public:
  // A new one, with an empty record: the `number`-th of its machine.
  Disk(std::size_t machine, std::uint32_t number, lockd::RecordRole role);

  // The record that counts, as a daemon finds it.
  const std::optional<lockd::Record>& record() const;

  // All of it is there, or, after a power failure, all, a part or nothing of it.
  void write(const lockd::Record& record);
  void write_in_part(const lockd::Record& record, base::Random& random);

  lockd::HoldFileContents hold_files() const { return {hold_files_[0], hold_files_[1]}; }
  void write(const lockd::HoldWrite& write);
  void write_in_part(const lockd::HoldWrite& write, base::Random& random);
  void damage_holds(base::Random& random);
  void take_holds_from(const Disk& other);

  // When a file of holds was last damaged, and when the machine's wall clock last jumped.
  base::Duration holds_damaged = base::Duration::min();
  base::Duration clock_ahead = base::Duration::min();
  base::Duration clock_back = base::Duration::min();
  base::WallTime clock_error{0};  // When a daemon last used this disk.

 private:
  void put(const lockd::Record& record, std::size_t of_thousand);

  base::Buffer file_;
  std::array<base::Buffer, lockd::kHoldFiles> hold_files_;
  mutable std::optional<lockd::Record> found_;  // In it, since the last write.
};

// What all simulated machines have in common.
inline constexpr lockd::ClusterId kCluster = {1, 1, 1, 1};

}  // namespace sim
