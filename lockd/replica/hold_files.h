// What the driver must know about the two files in which a node stores minimum holds.
// lockd/replica/hold_log.h has their layout.
#pragma once

#include <array>
#include <cstddef>

#include "base/bytes.h"

namespace lockd {

constexpr std::size_t kHoldFiles = 2;

// This is enough for the largest number of holds with the longest names.
constexpr std::size_t kHoldFileBytes = std::size_t{32} << 20;

// The content of a new file. Every write ends with it too.
constexpr std::array kEndOfHolds{std::byte{'R'}, std::byte{'L'}, std::byte{'K'}, std::byte{'E'}};

using HoldFileContents = std::array<base::Bytes, kHoldFiles>;
using DamagedHoldFiles = std::array<bool, kHoldFiles>;

// The driver writes these bytes and syncs the file. After a failure it repeats both.
struct HoldWrite {
  std::size_t file = 0;
  std::size_t offset = 0;
  base::Buffer bytes;
};

}  // namespace lockd
