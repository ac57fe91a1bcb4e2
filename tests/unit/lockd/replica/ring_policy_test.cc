#include "lockd/replica/ring_policy.h"

#include <doctest/doctest.h>

#include <memory>

namespace lockd {

TEST_CASE("acknowledgements are collected only in a format that older nodes cannot be in") {
  CHECK(ring_policy(nullptr, {}).collect_from_members == 0);
  for (Format format = 2; format <= 11; ++format) {
    auto set = std::make_shared<MemberSet>();
    set->format = format;
    CHECK(ring_policy(set, {}).collect_from_members == (format == 11 ? 5 : 0));
  }
}

}  // namespace lockd
