#include <doctest/doctest.h>
#include <cstdio>
#include <numeric>
#include <string>
#include <vector>

#include "base/near_word.h"

namespace {

TEST_CASE("a mistyped word is near the one that was meant, and others are near to none") {
  const std::vector<std::string> known = {"ls", "lock", "unlock", "status"};
  CHECK(base::near_word("lokc", known) == "lock");
  CHECK(base::near_word("unlokc", known) == "unlock");
  CHECK(base::near_word("stats", known) == "status");
  CHECK(base::near_word("frobnicate", known).empty());
  CHECK(base::near_word("", known).empty());
  CHECK(base::near_word("lock", {}).empty());
  CHECK(base::near_word(std::string(100'000, 'x'), known).empty());
}

}  // namespace
