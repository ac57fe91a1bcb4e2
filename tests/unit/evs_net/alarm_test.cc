#include <doctest/doctest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstdlib>
#include <memory>

#include "base/os/clocks.h"
#include "evs/net/alarm.h"
#include "tests/unit/evs_net/loop.h"
#include "tests/unit/has.h"

namespace {

using base::Duration;
using base::read_clocks;
using evs::net::Alarm;
using std::chrono::hours;
using std::chrono::microseconds;

struct Fixture {
  Fixture() {
    alarm->on_due([this] {
      ++calls;
      called = base::read_clocks().boot;
    });
  }

  Loop loop;
  std::unique_ptr<Alarm> alarm = Alarm::create(loop.loop).value();
  int calls = 0;
  Duration called{};
};

TEST_CASE_FIXTURE(Fixture, "an alarm calls once, when it is due and not before") {
  const Duration due = base::read_clocks().boot + microseconds(2500);
  alarm->set(due);
  CHECK(calls == 0);
  CHECK(loop.run_until([&] { return calls > 0; }));
  CHECK(called >= due);
  const Duration second = base::read_clocks().boot + microseconds(300);
  alarm->set(second);
  CHECK(loop.run_until([&] { return calls > 1; }));
  CHECK(called >= second);
  CHECK(calls == 2);
}

TEST_CASE_FIXTURE(Fixture, "what is due already comes at once, from the loop") {
  alarm->set(Duration(0));
  CHECK(calls == 0);
  CHECK(loop.run_until([&] { return calls > 0; }));
  // The same time once more.
  alarm->set(Duration(0));
  CHECK(loop.run_until([&] { return calls > 1; }));
}

TEST_CASE_FIXTURE(Fixture, "a time that is put off comes, and not before it is due") {
  alarm->set(base::read_clocks().boot);
  const Duration due = base::read_clocks().boot + microseconds(5000);
  alarm->set(due);
  CHECK(loop.run_until([&] { return calls > 0; }));
  CHECK(called >= due);
}

TEST_CASE_FIXTURE(Fixture, "a time that is set anew takes the place of the one before") {
  alarm->set(base::read_clocks().boot);
  alarm->set(base::read_clocks().boot + hours(1));
  uv_run(&loop.loop, UV_RUN_NOWAIT);
  CHECK(calls == 0);
  alarm->set(std::nullopt);
  uv_run(&loop.loop, UV_RUN_NOWAIT);
  CHECK(calls == 0);
  alarm->set(base::read_clocks().boot + microseconds(100));
  CHECK(loop.run_until([&] { return calls > 0; }));
}

}  // namespace
