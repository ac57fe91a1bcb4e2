// A lock goes to a living waiter before one whose node has left, and the latter keeps its place.
#include <doctest/doctest.h>

#include <vector>

#include "lockd/replica/snapshot_transfer.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

using dlm::Mode;

// A writer holds the lock, and a client of node 2 is the first to wait for it.
struct Queue : Bench {
  explicit Queue(Mode first = Mode::ex) {
    holder = client(kOne, 1);
    living = client(kOne, 2);
    absent = client(kTwo, 1);
    held = acquire(holder, "a");
    acquire(absent, "a", first);
  }

  void leave(bool is_restart = false, bool is_back = false) {
    Activate activate;
    activate.departures = {{kTwo, now_ring}};
    activate.set = *state.membership()->in_force;
    activate.reads = {{kOne.node, kNewestFormat}};
    if (is_back) activate.reads.emplace_back(kTwo.node, kNewestFormat);
    activate.is_restart = is_restart;
    leave_rings_of(activate.departures);
    Effects effects;
    base::finish(apply_activate(now_ring, activate, state, effects));
    REQUIRE(reload());
  }

  bool holds(const Client& client, std::uint64_t request = 1) const {
    return state.find_lock(client.session, RequestId{request}).value().granted;
  }

  void come_back() {
    REQUIRE(resume(kTwo, absent, 2) == Resumed::Outcome::resumed);
    while (state.purge_pending()) apply(kOne, Purge{});
  }

  Client holder;
  Client living;
  Client absent;
  Reply held;
};

TEST_CASE("a living waiter passes an absent one, which keeps its place") {
  Queue queue;
  queue.acquire(queue.living, "a");
  queue.acquire(queue.living, "a");
  queue.leave();
  const Reply granted = only<Settled>(queue.release_effects(queue.holder, queue.held)).at(0).reply;
  CHECK(queue.holds(queue.living));
  queue.come_back();
  queue.release(queue.living, granted);
  CHECK(queue.holds(queue.absent));
}

TEST_CASE("an absent reader does not join other readers ahead of a living writer") {
  Queue queue(Mode::pr);
  queue.acquire(queue.holder, "a", Mode::pr);
  const Reply writer = queue.acquire(queue.living, "a");
  queue.leave();
  queue.release(queue.holder, queue.held);
  REQUIRE(queue.reload());
  CHECK(queue.holds(queue.holder, 2));
  CHECK_FALSE(queue.holds(queue.absent));
  SUBCASE("until it returns") {
    queue.come_back();
  }
  SUBCASE("until the writer gives up") {
    queue.cancel_effects(queue.living, writer);
  }
  CHECK(queue.holds(queue.absent));
}

TEST_CASE("a request that was passed gets its turn when the resource gets a range") {
  Queue queue(Mode::pr);
  queue.acquire(queue.holder, "a", Mode::pr);
  queue.acquire(queue.living, "a");
  queue.leave();
  queue.release(queue.holder, queue.held);
  liblock::operations::Acquire request{"default", "a", Mode::pr};
  request.range = {0, 9};
  SUBCASE("that waits") {}
  SUBCASE("that is granted at once") {
    request.flags = base::lock_flag::no_order;
  }
  queue.apply(kOne, SessionCommand<liblock::operations::Acquire>{
                        {queue.living.request(queue.living.next++)}, request});
  REQUIRE(queue.reload());
  queue.come_back();
  CHECK(queue.holds(queue.absent));
}

TEST_CASE("a waiter keeps its turn unless its node has left a running cluster") {
  const auto first_is_granted = [](bool is_restart, bool is_back) {
    Queue queue;
    queue.acquire(queue.living, "a");
    queue.leave(is_restart, is_back);
    queue.release(queue.holder, queue.held);
    return queue.holds(queue.absent);
  };
  CHECK(first_is_granted(true, false));
  CHECK(first_is_granted(false, true));
  CHECK_FALSE(first_is_granted(false, false));
}

}  // namespace
}  // namespace lockd
