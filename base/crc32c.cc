#include "base/crc32c.h"

#include <array>

namespace base {
namespace {

constexpr std::size_t kBytesAtOnce = 8;

// What each value of a byte does to the remainder, if 0 to 7 more bytes follow it.
constexpr std::array<std::array<std::uint32_t, 256>, kBytesAtOnce> steps() {
  constexpr std::uint32_t kPolynomialReversed = 0x82f63b78;
  std::array<std::array<std::uint32_t, 256>, kBytesAtOnce> tables{};
  for (std::uint32_t value = 0; value < 256; ++value) {
    std::uint32_t crc = value;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) {
        crc = (crc >> 1) ^ ((crc & 1) != 0 ? kPolynomialReversed : 0);
      }
      table[value] = crc;
    }
  }
  return tables;
}

}  // namespace

std::uint32_t crc32c(Bytes bytes) {
  static constexpr auto kSteps = steps();
  std::uint32_t crc = ~std::uint32_t{0};
  ByteReader in(bytes);
  while (in.left() >= kBytesAtOnce) {
    const std::uint64_t word = in.u64() ^ crc;
    crc = 0;
#pragma GCC unroll 8
    for (std::size_t at = 0; at < kBytesAtOnce; ++at) {
      crc ^= kSteps[kBytesAtOnce - 1 - at][(word >> (8 * at)) & 0xff];
    }
  }
  while (in.left() > 0) crc = (crc >> 8) ^ kSteps[0][(crc ^ in.u8()) & 0xff];
  return ~crc;
}

}  // namespace base
