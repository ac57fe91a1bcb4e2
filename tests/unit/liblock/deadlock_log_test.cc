#include <doctest/doctest.h>
#include <liblock/barrier.h>
#include <liblock/lockspace.h>
#include <liblock/request.h>
#include <liblock/watch.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>
#include <csignal>
#include <cstring>
#include <string>

#include "liblock/api/deadlock_log.h"

namespace {

using namespace liblock;
using base::NodeId;
using base::SessionId;

TEST_CASE("the last deadlocks are kept, by lock") {
  DeadlockLog log;
  CHECK(log.find(0) == nullptr);
  log.add(1, {});
  CHECK(log.find(1) == nullptr);
  for (std::uint64_t i = 1; i <= kDeadlocksKept + 1; ++i) log.add(i, DeadlockSteps(i));
  CHECK(log.find(1) == nullptr);
  CHECK(log.find(2)->size() == 2);
  CHECK(log.find(0)->size() == kDeadlocksKept + 1);
}

TEST_CASE("a deadlock is one line, whatever its names are made of") {
  protocol::DeadlockStep step;
  step.waits = {SessionId{5}, RequestId{7}, NodeId{2}, 100, "one\ntwo"};
  step.blocker = {SessionId{6}, RequestId{8}, NodeId{3}, 0, ""};
  step.wants = protocol::Mode::ex;
  step.has = protocol::Mode::pr;
  step.lockspace = "s";
  step.resource = std::string("a\0b", 3);
  CHECK(to_text({step}) ==
        "lock 7 of session 5 (node 2, pid 100, one?two) waits for EX on s/a?b behind PR lock 8 of "
        "session 6 (node 3)");
}

}  // namespace
