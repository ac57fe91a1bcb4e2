// Every state that commands can build also loads. The histories have tiny limits and clients that
// lie, and each command in them is followed by a snapshot.
#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/unit/lockd/state/random_commands.h"

namespace lockd {
namespace {

// With nothing left to purge, each holder that blocks a request and wants to know has been told.
void check_nothing_is_forgotten(const State& state) {
  state.locks().visit_resources({}, 100, [&](const dlm::ResourceView& resource) {
    std::vector<dlm::LockView> locks;
    state.locks().visit_locks(resource.name, 0, 1000,
                              [&](const dlm::LockView& lock) { locks.push_back(lock); });
    for (const dlm::LockView& lock : locks) {
      if (!lock.granted || lock.waiting || (lock.flags & base::lock_flag::notify) == 0) continue;
      for (const dlm::LockView& other : locks) {
        if (other.granted || dlm::compatible(lock.mode, other.wants)) continue;
        REQUIRE(lock.notified != dlm::Mode::nl);
      }
    }
  });
}

void run_until_reloaded_each_time(std::uint64_t seed, bool with_http) {
  CAPTURE(seed);
  base::Random random(seed);
  const StateLimits limits = tiny_limits(random);
  RandomCommands commands(random.fork());
  Bench steady(limits);
  Bench reloaded(limits);
  if (random.chance(1, 8)) {
    for (Bench* bench : {&steady, &reloaded}) bench->start_cold(ring(1), 1);
  }
  constexpr int kCommands = 400;
  for (int i = 0; i < kCommands; ++i) {
    CAPTURE(i);
    if (random.chance(1, 80)) {
      const Departure departure = commands.departure();
      steady.depart({departure});
      reloaded.depart({departure});
    } else {
      const RandomCommands::Sent sent = with_http && random.chance(1, 2)
                                            ? commands.next_http(steady.state)
                                            : commands.next(steady.state);
      steady.apply(sent.origin, sent.body);
      reloaded.apply(sent.origin, sent.body);
    }
    REQUIRE(steady.state.work() <= steady.state.work_bound());
    REQUIRE(steady.state.changes() == reloaded.state.changes());
    REQUIRE(reloaded.reload(limits));
    REQUIRE(steady.state.digest() == reloaded.state.digest());
    if (!steady.state.purge_pending()) check_nothing_is_forgotten(steady.state);
  }
}

TEST_CASE("every table that commands can build loads, and goes on like its original") {
  const char* wanted = std::getenv("RINGLOCK_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 280;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) run_until_reloaded_each_time(seed, false);
}

TEST_CASE("every table with HTTP sessions loads") {
  for (std::uint64_t seed = 1; seed <= 200; ++seed) run_until_reloaded_each_time(seed, true);
}

TEST_CASE("a table loads in which two holders of a cached lock have the same token") {
  Bench bench;
  Client client = bench.client(kOne, 1, 0);
  const Reply first = bench.acquire(client, "cached", dlm::Mode::pr);
  bench.apply(kOne, Release{client.request(client.next++), first.request, first.token,
                            base::lock_flag::keep, std::nullopt});
  const SessionId house = *bench.state.houses().begin();
  const dlm::LockView right = bench.state.locks_of(house, 1).at(0);
  const Token twice{base::value(right.token) + 1};
  const auto hold = [&](std::uint64_t id) {
    return Publish::Hold{client.session, client.generation, RequestId{id},
                         twice,          dlm::Mode::pr,     {}};
  };
  bench.apply(kOne, Publish{house, {{right.lock.acquired_by, {hold(100), hold(101)}}}});
  REQUIRE(bench.state.locks().count_of(client.session) == 2);
  CHECK(bench.reload());
}

// 0.11.0 wrote this image of a table that had risen to format 13 while it was in use. Its contents
// cannot arise in format 13, but stay until the programs concerned have gone.
constexpr std::string_view kRisenImage =
    "06e804000000000000000000000003000000010000006500000000000000010000000000000002000000ca000000"
    "000000000100000000000000030000002d0100000000000001000000000000000400000001000000000000000101"
    "01010101010101010101010101010101010101010101010101010101010101000000650000000000000001000000"
    "00000000000100000065000000000000000100000000000000e8030000e803000007000000040070726f67000000"
    "00000000000000030001000000000000001300000000000000000000000200000000000000170000000000000000"
    "00000003000000000000000005070000000000000000000200000000000000010101010101010101010101010101"
    "010101010101010101010101010101010102000000ca0000000000000002000000000000000002000000c9000000"
    "000000000100000000000000e8030000e803000007000000040070726f6700000000000000000000020001000000"
    "00000000130000000000000000000000020000000000000017000000000000000000000004000000000000000101"
    "01010101010101010101010101010101010101010101010101010101010102000000ca0000000000000001000000"
    "000000000002000000ca000000000000000100000000000000e8030000e803000007000000040070726f67000000"
    "00000000000000010001000000000000001300000000000000000000000500000000000000010101010101010101"
    "0101010101010101010101010101010101010101010101030000002d010000000000000100000000000000010200"
    "000000000000010000001100000000000000030000002d010000000000000100000000000000e8030000e8030000"
    "07000000040070726f67000000000000000000000100010000000000000000050600000000000000000001000000"
    "05007370616365e8030000e8030000b6010400000000000000020001000000650000000000000001000000010000"
    "0002000000ca00000000000000020000000100000000000300000001000000000000000200000000000000040000"
    "000000000000000000de000000020500000000000000010000000100000000000000050073706163650400000000"
    "0000000200000001000000650000000000000002000000ca00000000000000030000000100000000000000020000"
    "00000000000400000000000000050073706163650100620000000001010000000006030000000000000000000000"
    "0000000001000000000000000002000000c900000000000000010000000000000002000000010000000000000001"
    "000000650000000000000002000000000000000000020000000000000002000000c9000000000000000200000000"
    "0000000000010000000d000000000000000000000000000000000000000000000000000000000000000000000000"
    "00000001190001000000000000000000000000000000000000000100000000040000000000000000000000000000"
    "0000000000000000000100d6117e030000000101000000009435770000000000ac23fc06000000000000ac23fc06"
    "000000000000ac23fc06000000000000ac23fc060000000000000000000000000000000000000000000000000000"
    "00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"
    "00000000000000000000000000000000000000030800000000000000010000000200000002000000076465666175"
    "6c7400000000056f7468657200010000000000000000000000010000000000000003000000000000000700000000"
    "00000005000000000000000000000000000000000000000000000468656c64000100000000000000000000000500"
    "000000000000010000000000000006000000000000000500000000000000000000000000000000000000000000ff"
    "ffffffffffffff01000000ffffffffffffffff";
constexpr std::uint64_t kRisenDigest = 0xceaae338ddd81bcb;

base::Buffer risen_image() {
  base::Buffer image;
  for (std::size_t at = 0; at < kRisenImage.size(); at += 2)
    image.push_back(std::byte(std::stoi(std::string(kRisenImage.substr(at, 2)), nullptr, 16)));
  return image;
}

struct RisenTable : Bench {
  explicit RisenTable(const StateLimits& limits = {}) {
    std::optional<State> loaded = State::deserialize(risen_image(), limits);
    REQUIRE(loaded);
    state = std::move(*loaded);
  }
};

TEST_CASE_FIXTURE(RisenTable, "a table that rose to format 13 keeps its digest and its bytes") {
  CHECK(state.digest() == kRisenDigest);
  base::Buffer again;
  state.serialize(again);
  CHECK(again == risen_image());
  for (const auto& [id, session] : state.sessions()) {
    CHECK(session.host == Host{});
    CHECK(state.lease_of(session) == std::chrono::seconds(30));
  }
}

TEST_CASE_FIXTURE(RisenTable, "a table loads in which a round stood open when the format rose") {
  const barrier::Name name{"space", "b"};
  CHECK(state.barriers().find(name).value().entering);
  CHECK(state.barriers().awaited(name).nodes.empty());
  CHECK_FALSE(state.barriers().find(name).value().owner);
}

TEST_CASE("a table that rose to format 13 with more locks than its limit loads") {
  StateLimits limits;
  limits.locks.locks = 1;
  RisenTable table(limits);
  REQUIRE(table.state.counts().locks == 2);
  Client root = table.client(kOne, 9, 0);
  CHECK(table.acquire(root, "more").status == Status::too_many_locks);
}

TEST_CASE_FIXTURE(RisenTable,
                  "a revocation marks the later grants of an orphan from before the rise") {
  const SessionId orphan = state.orphans().at(0).session;
  REQUIRE_FALSE(state.failures().suspect(orphan).unreported_from);
  const dlm::LockView lock = state.locks_of(orphan, 1).at(0);
  Client root = client(kOne, 9, 0);
  apply(kOne, Revoke{root.request(1), orphan, lock.lock.acquired_by, lock.token, true});
  CHECK(state.failures().suspect(orphan).unreported_from);
}

}  // namespace
}  // namespace lockd
