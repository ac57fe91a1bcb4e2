#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include "lockd/shell/idle_memory.h"

namespace lockd {
namespace {

TEST_CASE("memory is given back once after the start and after work, when the daemon rests") {
  IdleMemory memory;
  base::Duration now{};
  base::Duration used{};
  const auto is_due_after = [&](base::Duration work) {
    now += IdleMemory::kPeriod;
    used += work;
    return memory.is_due(now, [&] { return used; });
  };
  CHECK_FALSE(is_due_after({}));
  CHECK(is_due_after({}));
  CHECK_FALSE(is_due_after({}));
  CHECK_FALSE(is_due_after(IdleMemory::kPeriod / 2));
  CHECK(is_due_after({}));
  CHECK_FALSE(is_due_after({}));
}

}  // namespace
}  // namespace lockd
