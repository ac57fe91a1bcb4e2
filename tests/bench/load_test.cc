// What the load programs share, where it can be wrong without anybody noticing.
#include <doctest/doctest.h>

#include <stdexcept>
#include <utility>

#include "tests/bench/barrier_load/uses.h"
#include "tests/bench/load/program.h"
#include "tests/bench/lock_load/cycles.h"
#include "tests/bench/peers/zookeeper_recipes.h"

namespace tests::load {
namespace {

using std::chrono::microseconds;

std::vector<base::Duration> one_to(int count) {
  std::vector<base::Duration> all;
  for (int i = count; i > 0; --i) all.push_back(microseconds(i));
  return all;
}

TEST_CASE("a quantile is the least value that so many do not exceed") {
  auto hundred = one_to(100);
  CHECK(quantile(hundred, 0.5) == microseconds(50));
  CHECK(quantile(hundred, 0.99) == microseconds(99));
  CHECK(quantile(hundred, 1) == microseconds(100));
  CHECK(quantile(hundred, 0) == microseconds(1));
  auto three = one_to(3);
  CHECK(quantile(three, 0.5) == microseconds(2));
  CHECK(quantile(three, 0.99) == microseconds(3));
  auto one = one_to(1);
  CHECK(quantile(one, 0.5) == microseconds(1));
}

TEST_CASE("a word is a number in its limits, or nothing") {
  CHECK(number_of("1.5", 1, 2) == 1.5);
  CHECK(count_of("200", 1, 200) == 200);
  CHECK(time_of("0.5", std::chrono::seconds(1), std::chrono::seconds(1)) == microseconds(500'000));
  for (const char* word : {"", "x", "1x", "0", "201", "nan"})
    CHECK_THROWS_AS(count_of(word, 1, 200), Usage);
  CHECK_THROWS_AS(time_of("1.1", std::chrono::seconds(1), std::chrono::seconds(1)), Usage);
}

}  // namespace
}  // namespace tests::load

// What of lock_load can be wrong without anybody noticing: its figures, and who waits for whom in
// ZooKeeper's recipe.

namespace tests::lock_load {
namespace {

using peers::predecessor;
using std::chrono::microseconds;

std::vector<base::Duration> one_to(int count) {
  std::vector<base::Duration> all;
  for (int i = count; i > 0; --i) all.push_back(microseconds(i));
  return all;
}

TEST_CASE("the line tells cycles and hand-overs by the second, and times in microseconds") {
  Found found;
  found.acquire = one_to(100);
  found.cycle = one_to(200);
  found.handovers = 50;
  found.took = std::chrono::seconds(2);
  found.processor_time = std::chrono::milliseconds(500);
  found.machine = {std::chrono::milliseconds(600), std::chrono::milliseconds(200)};
  CHECK(line_of(found) ==
        "cycles_per_second=100.0 handovers_per_second=25.0 acquire_p50_us=50.0 "
        "acquire_p99_us=99.0 cycle_p50_us=100.0 cycle_p99_us=198.0 load_percent=25.0 "
        "kernel_us=3000.0 user_us=1000.0 all_cycles=0.0");
}

TEST_CASE("a service that serves nobody has no figures") {
  CHECK_THROWS_AS(line_of(Found{}), std::runtime_error);
}

TEST_CASE("whoever has the lowest number holds ZooKeeper's lock, the others watch the next lower") {
  const std::string a = "zz__lock__0000000007";
  const std::string b = "mm__lock__0000000009";
  const std::string c = "aa__lock__0000000010";
  const std::vector<std::string> all{c, a, b};
  CHECK(predecessor(all, a).empty());
  CHECK(predecessor(all, b) == a);
  CHECK(predecessor(all, c) == b);
}

TEST_CASE("a node of ZooKeeper that is not there any more is no lock") {
  CHECK_THROWS_AS(predecessor({"aa__lock__0000000001"}, "bb__lock__0000000002"),
                  std::runtime_error);
}

}  // namespace
}  // namespace tests::lock_load

// What of barrier_load can be wrong without anybody noticing: what it notices, its figures, and who
// waits for whom in ZooKeeper's recipe.

namespace tests::barrier_load {
namespace {

using peers::next_step;
using peers::Step;
using std::chrono::milliseconds;

// All that is right up to where nobody has left.
void enter_and_ask_to_leave(Tally& tally, std::size_t parties, std::uint64_t use) {
  tally.begin();
  for (std::size_t i = 0; i < parties; ++i) tally.enters(i);
  for (std::size_t i = 0; i < parties; ++i) tally.entered(i, {use, parties});
  for (std::size_t i = 0; i < parties; ++i) tally.leaves(i);
}

TEST_CASE("uses in which all pass together are right") {
  Tally tally(2);
  for (const std::uint64_t use : {4u, 7u}) {
    enter_and_ask_to_leave(tally, 2, use);
    tally.left(1, {use, 2});
    CHECK(!tally.all_left());
    tally.left(0, {use, 2});
    CHECK(tally.all_left());
  }
  CHECK(tally.fault().empty());
}

TEST_CASE("who enters before all are there is noticed") {
  Tally tally(3);
  tally.begin();
  tally.enters(0);
  tally.enters(2);
  tally.entered(2, {1, 3});
  CHECK(tally.fault() == "party 3 entered with 2 of 3");
}

TEST_CASE("who leaves while others are inside is noticed") {
  Tally tally(2);
  tally.begin();
  for (const std::size_t party : {0u, 1u}) tally.enters(party);
  for (const std::size_t party : {0u, 1u}) tally.entered(party, {1, 2});
  tally.leaves(0);
  tally.left(0, {1, 2});
  CHECK(tally.fault() == "party 1 left with 1 of 2");
}

TEST_CASE("parties in different uses are noticed") {
  Tally tally(2);
  enter_and_ask_to_leave(tally, 2, 5);
  tally.left(0, {5, 2});
  tally.left(1, {6, 2});
  CHECK(tally.fault() == "party 2 left in another use than others");
}

TEST_CASE("a use that comes again is noticed") {
  Tally tally(1);
  enter_and_ask_to_leave(tally, 1, 5);
  tally.left(0, {5, 1});
  enter_and_ask_to_leave(tally, 1, 5);
  CHECK(tally.fault() == "party 1 entered in a use that is over");
}

TEST_CASE("a barrier of another number of parties is noticed") {
  Tally tally(2);
  enter_and_ask_to_leave(tally, 2, 5);
  tally.left(0, {5, 1});
  CHECK(tally.fault() == "party 1 left among 1");
}

TEST_CASE("being told twice is noticed") {
  Tally tally(1);
  enter_and_ask_to_leave(tally, 1, 5);
  tally.left(0, {5, 1});
  tally.left(0, {5, 1});
  CHECK(tally.fault() == "party 1 was let out without asking");
}

// Parties of one program, without a service.
struct Room {
  std::size_t parties;
  std::size_t need;  // So many let all others in, or out.
  std::uint64_t use = 0;
  std::vector<Party::Done> waiting;

  void come(Party::Done done) {
    waiting.push_back(std::move(done));
    if (waiting.size() < need) return;
    for (const Party::Done& each : std::exchange(waiting, {})) each({use, parties});
  }
};

class RoomParty : public Party {
 public:
  explicit RoomParty(Room& room) : room_(room) {}
  void enter(std::uint64_t use, Done done) override {
    room_.use = use;
    room_.come(std::move(done));
  }
  void leave(Done done) override { room_.come(std::move(done)); }

 private:
  Room& room_;
};

TEST_CASE("each party is counted once in each use, and a use as one") {
  Room room{3, 3, 0, {}};
  load::Loop loop;
  const Found found = measure(loop, 3, base::Duration(0),
                              [&](std::size_t) { return std::make_unique<RoomParty>(room); });
  CHECK(found.all.size() == 1);
  CHECK(found.enter.size() == 3);
  CHECK(found.leave.size() == 3);
  CHECK(found.use.size() == 3);
  CHECK(room.use == 5);  // Three with one that is late, one not counted, one counted.
}

TEST_CASE("a barrier that does not wait for who is late is refused") {
  Room room{3, 2, 0, {}};
  load::Loop loop;
  CHECK_THROWS_WITH_AS(measure(loop, 3, base::Duration(0),
                               [&](std::size_t) { return std::make_unique<RoomParty>(room); }),
                       doctest::Contains("entered with 2 of 3"), std::runtime_error);
}

TEST_CASE("the line tells times in microseconds, and of how much of a processor") {
  Found found;
  for (int i = 100; i > 0; --i) {
    found.enter.push_back(milliseconds(i));
    found.leave.push_back(milliseconds(2 * i));
    found.use.push_back(milliseconds(3 * i));
  }
  found.all = {milliseconds(400), milliseconds(500)};
  found.took = milliseconds(900);
  found.processor_time = milliseconds(225);
  CHECK(line_of(found) ==
        "uses=2.0 enter_p50_us=50000.0 enter_p99_us=99000.0 leave_p50_us=100000.0 "
        "leave_p99_us=198000.0 use_p50_us=150000.0 use_p99_us=297000.0 all_p50_us=400000.0 "
        "all_p99_us=500000.0 load_percent=25.0");
  CHECK_THROWS_AS(line_of(Found{}), std::runtime_error);
}

TEST_CASE("in ZooKeeper's recipe all but the lowest go, and wait for it") {
  const std::vector<std::string> all{"c", "a", "ready", "b"};
  CHECK(next_step(all, "b") == Step{true, "a"});
  CHECK(next_step(all, "c") == Step{true, "a"});
  CHECK(next_step({"a", "ready", "b"}, "c") == Step{false, "a"});
}

TEST_CASE("in ZooKeeper's recipe the lowest waits for the highest, and goes as the last") {
  CHECK(next_step({"c", "a", "ready", "b"}, "a") == Step{false, "c"});
  CHECK(next_step({"a", "ready"}, "a") == Step{true, ""});
}

TEST_CASE("in ZooKeeper's recipe all have left when only `ready` is there") {
  CHECK(next_step({"ready"}, "b") == Step{false, ""});
  CHECK(next_step({}, "b") == Step{false, ""});
}

}  // namespace
}  // namespace tests::barrier_load
