// The disk of a simulated machine, as far as the record is concerned: its file, and writes that
// a power failure cuts short.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "base/random.h"
#include "lockd/record/record.h"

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

 private:
  void put(const lockd::Record& record, std::size_t of_thousand);

  base::Buffer file_;
  mutable std::optional<lockd::Record> found_;  // In it, since the last write.
};

// What all simulated machines have in common.
inline constexpr lockd::ClusterId kCluster = {1, 1, 1, 1};

}  // namespace sim
