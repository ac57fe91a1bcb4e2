#include <doctest/doctest.h>
#include <cstdio>
#include <numeric>

#include "base/bytes.h"
#include "base/crc32c.h"

namespace {

TEST_CASE("the checksum is the Castagnoli one, by its published check values") {
  CHECK(base::crc32c({}) == 0);
  CHECK(base::crc32c(base::bytes_of("123456789")) == 0xe3069283);
  const base::Buffer zeros(32);
  CHECK(base::crc32c(zeros) == 0x8a9136aa);
  base::Buffer rising;
  for (int i = 0; i < 32; ++i) rising.push_back(static_cast<std::byte>(i));
  CHECK(base::crc32c(rising) == 0x46dd794e);
}

}  // namespace
