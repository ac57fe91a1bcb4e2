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
#include <vector>

#include "liblock/api/due.h"

namespace {

// What the C interface is made of: what is due to a program, and whose a client is.

using namespace liblock;
using base::NodeId;

Completion granted(std::uint64_t lock, bool conversion) {
  Completion completion;
  completion.conversion = conversion;
  completion.outcomes.resize(1);
  completion.outcomes[0].grant = {lock, 9};
  return completion;
}

TEST_CASE("a grant that its owner has not heard of is not lost to him, a converted one is") {
  Due due;
  due.completed(granted(1, false));
  due.completed(granted(2, true));
  CHECK(due.lost_untold(1));
  CHECK_FALSE(due.lost_untold(2));
  CHECK_FALSE(due.lost_untold(3));
  for (const Completion& completion : due.completions) {
    CHECK(completion.outcomes[0].error == LOCK_ERROR_LOST);
    CHECK(completion.outcomes[0].grant.token == 0);
  }
}

TEST_CASE("what is due of an older grant of the same lock is void") {
  Due due;
  due.blocked({RequestId{1}, Token{5}, protocol::Mode::ex});
  due.blocked({RequestId{1}, Token{6}, protocol::Mode::cr});
  due.blocked({RequestId{1}, Token{6}, protocol::Mode::pr, {3, 4}});
  CHECK(due.notices.at(1).token == Token{6});
  CHECK(due.notices.at(1).wanted == std::vector{std::pair(protocol::Mode::cr, base::Range{}),
                                                std::pair(protocol::Mode::pr, base::Range{3, 4})});
}

TEST_CASE("losses and lockspaces that are not dispatched are bounded") {
  Due due;
  for (std::uint64_t i = 0; i <= kLossesDueMax; ++i) due.lost(lock_grant{i, i});
  CHECK(due.losses.size() == kLossesDueMax);
  CHECK(due.losses.front()->id == 1);
  for (int i = 0; i < 1000; ++i) {
    protocol::LockspaceState state;
    state.lockspace = std::to_string(i);
    due.lockspace_is(state);
    due.lockspace_gone(std::to_string(-i), LOCK_ERROR_LIMIT);
  }
  CHECK(due.lockspaces.size() == kLockspacesDueMax);
}

TEST_CASE("a member that failed and came back with its slot is not told as failed") {
  using Members = std::vector<protocol::LockspaceMember>;
  const protocol::LockspaceMember one{NodeId{1}, 1};
  const protocol::LockspaceMember two{NodeId{2}, 2};
  const protocol::LockspaceState failed{"space", 3, false, {one}, {two}};
  const protocol::LockspaceState back{"space", 4, true, {one, two}, {}};
  Due due;
  due.lockspace_is(failed);
  due.lockspace_is(back);
  CHECK(due.lockspaces.at("space").state == back);

  // Recovered in between, and joined anew: that is news.
  Due later;
  later.lockspace_is(failed);
  later.lockspace_is({"space", 3, true, {one}, {}});
  later.lockspace_is(back);
  CHECK(later.lockspaces.at("space").state.failed == Members{two});
}

TEST_CASE("completions that nobody is told are bounded, and a loss finds its own among them") {
  Due due;
  for (std::uint64_t lock = 1; !due.full(); ++lock) due.completed(granted(lock, false));
  CHECK(due.completions.size() == kCompletionsDueMax);
  for (std::uint64_t lock = 1; lock <= kCompletionsDueMax; ++lock) CHECK(due.lost_untold(lock));
}

}  // namespace
