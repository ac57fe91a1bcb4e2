#include "lockd/replica/ring_policy.h"

#include <doctest/doctest.h>

#include <memory>

namespace lockd {

TEST_CASE("a node uses heartbeats and collects acknowledgements only once it has a member set") {
  CHECK(ring_policy(nullptr, {}).collect_from_members == 0);
  CHECK_FALSE(ring_policy(nullptr, {}).heartbeats);
  auto set = std::make_shared<MemberSet>();
  set->format = kOldestFormat;
  CHECK(ring_policy(set, {}).collect_from_members == 5);
  CHECK(ring_policy(set, {}).heartbeats);
}

}  // namespace lockd
