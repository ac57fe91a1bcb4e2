// The work of a command does not grow with the table, and what a command postpones is done later.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/bench/worst_shapes.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

StateLimits steps_of(std::size_t changes) {
  StateLimits limits;
  limits.purge_step = changes;
  limits.looks = 20;
  return limits;
}

// A writer holds "x" and "y", and five readers wait for each.
struct TwoQueues : Bench {
  TwoQueues() : Bench(steps_of(2)) {
    writer = client(kOne, 1);
    reader = client(kTwo, 1);
    x = acquire(writer, "x");
    y = acquire(writer, "y");
    for (const char* name : {"x", "y"}) {
      for (int i = 0; i < 5; ++i) acquire(reader, name, dlm::Mode::pr);
    }
  }

  Client writer;
  Client reader;
  Reply x;
  Reply y;
};

using Requests = std::vector<std::uint64_t>;

Requests granted_by(const Effects& effects) {
  Requests requests;
  for (const Settled& settled : only<Settled>(effects))
    requests.push_back(base::value(settled.lock));
  return requests;
}

TEST_CASE("in the worst shapes each command stays within the bound on work") {
  for (const bench::Shape& shape : bench::worst_shapes()) {
    const std::string name(shape.name);
    CAPTURE(name);
    const auto observe = [&](std::string_view named, const std::function<bench::StepWork()>& step) {
      const std::string operation(named);
      CAPTURE(operation);
      const bench::StepWork done = step();
      REQUIRE(done.work <= done.bound);
      // These two also visit each right that they name or strand.
      if (shape.of_locks && operation != "publish" && operation != "departure") {
        REQUIRE(done.work <= 50);
      }
    };
    bench::ShapedState state(observe, steps_of(8));
    shape.run(state, 2000);
  }
}

TEST_CASE("freeing readers does not visit the other readers") {
  Bench bench(steps_of(10));
  Client readers = bench.client(kOne, 1);
  Client writer = bench.client(kOne, 2);
  for (int i = 0; i < 100; ++i) bench.acquire(readers, "x", dlm::Mode::pr);
  bench.acquire(writer, "x");
  bench.apply(kOne, Close{readers.session, readers.generation});
  CHECK(bench.state.work() == 10);
  CHECK(bench.state.work() <= bench.state.work_bound());
}

TEST_CASE("long queues are granted in order and take turns, also after a snapshot") {
  TwoQueues bench;
  CHECK(granted_by(bench.release_effects(bench.writer, bench.x)) == Requests{1, 2});
  CHECK(granted_by(bench.release_effects(bench.writer, bench.y)) == Requests{6, 7});
  for (const Requests& next : {Requests{3, 4}, Requests{8, 9}, Requests{5, 10}}) {
    REQUIRE(bench.reload(steps_of(2)));
    REQUIRE(bench.state.purge_pending());
    CHECK(granted_by(bench.apply(kOne, Purge{})) == next);
  }
  CHECK_FALSE(bench.state.purge_pending());
}

TEST_CASE("a new request does not overtake a queue whose grants are postponed") {
  TwoQueues bench;
  bench.release(bench.writer, bench.x);
  CHECK(bench.acquire(bench.writer, "x", dlm::Mode::pr, true).status == Status::busy);
  CHECK(bench.acquire(bench.writer, "x", dlm::Mode::pr).status == Status::queued);
}

TEST_CASE("each of many holders is notified once, in steps") {
  for (const dlm::Mode wanted : {dlm::Mode::ex, dlm::Mode::cw}) {
    Bench bench(steps_of(2));
    Client holder = bench.client(kOne, 1);
    for (int i = 0; i < 5; ++i) {
      bench.apply(kOne, Acquire{holder.request(holder.next++),
                                "default",
                                "x",
                                dlm::Mode::pr,
                                base::lock_flag::notify,
                                {},
                                0});
    }
    Requests told;
    Effects effects = bench.acquire_effects(holder, "x", wanted);
    for (const std::size_t count : {2U, 2U, 1U, 0U}) {
      CHECK(only<Blocked>(effects).size() == count);
      for (const Blocked& one : only<Blocked>(effects)) told.push_back(base::value(one.lock));
      effects = bench.apply(kOne, Purge{});
    }
    CHECK(told == Requests{1, 2, 3, 4, 5});
    CHECK_FALSE(bench.state.purge_pending());
  }
}

TEST_CASE("locks that become orphans count towards the step of a purge") {
  Bench bench(steps_of(4));
  std::vector<Client> clients;
  for (std::uint64_t number = 1; number <= 2; ++number) {
    Client& client = clients.emplace_back(bench.client(kOne, number));
    for (int i = 0; i < 12; ++i) {
      bench.apply(kOne, Acquire{client.request(client.next++),
                                "default",
                                "x",
                                dlm::Mode::pr,
                                base::lock_flag::persistent,
                                {},
                                0});
    }
  }
  for (const Client& client : clients) bench.apply(kOne, Close{client.session, client.generation});
  bench.apply(kOne, Purge{});
  CHECK(bench.state.work() == 4);
}

TEST_CASE("a session joins and leaves a lockspace without a visit to its other users") {
  Bench bench;
  Client last;
  for (std::uint64_t number = 1; number <= 100; ++number) {
    last = bench.client(kOne, number);
    bench.apply(kOne, BarrierCreate{last.request(last.next++),
                                    barrier::Name{"s", std::to_string(number)}, BarrierSettings{}});
    bench.apply(kOne,
                JoinLockspace{last.request(last.next++), JoinLockspace::Kind::create, 0, "s"});
  }
  CHECK(bench.state.work() <= 2);
  bench.apply(kOne, Close{last.session, last.generation});
  CHECK(bench.state.work() <= 2);
}

}  // namespace
}  // namespace lockd
