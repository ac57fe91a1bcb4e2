// How the table keeps the candidates and the arrivals of HTTP sessions.
#include <doctest/doctest.h>

#include <optional>
#include <string>

#include "tests/unit/lockd/state/http_bench.h"

namespace lockd {
namespace {

using namespace http_operations;
using barrier::Ending;

// Returns null while the arrival waits.
const barrier::Outcome* outcome_of_arrival(const HttpBench& bench, std::uint64_t number) {
  const HttpRequest& request = bench.details().requests.at(RequestId{number});
  const barrier::Standing standing = bench.state.barriers().standing_of(request.participant).at(0);
  const barrier::Outcome* outcome = bench.state.barriers().find_outcome(standing.key);
  CHECK((outcome != nullptr) == (request.event != 0));
  return outcome;
}

std::optional<Ending> ending_of_arrival(const HttpBench& bench, std::uint64_t number) {
  const barrier::Outcome* outcome = outcome_of_arrival(bench, number);
  return outcome != nullptr ? std::optional(outcome->ending) : std::nullopt;
}

TEST_CASE("each candidate of an HTTP session has its own value as its label") {
  HttpBench bench;
  const auto program = [&](std::uint64_t number) {
    return bench.state.program_of(*bench.state.find(bench.own.key.session), RequestId{number});
  };
  CHECK(bench.operate(campaign(1, "a", "first")) == Status::granted);
  CHECK(bench.operate(campaign(2, "a", "second")) == Status::queued);
  bench.operate(lock(3, "b"));
  CHECK(program(1) == "caller:billing: first");
  CHECK(program(2) == "caller:billing: second");
  CHECK(program(3) == "caller:billing: job");

  CHECK(bench.operate(campaign(1, "a", "first")) == Status::already_answered);
  CHECK(bench.operate(campaign(1, "a", "other")) == Status::different);
  CHECK(bench.operate(lock(1, "a")) == Status::different);
  CHECK(bench.operate(withdraw(1)) == Status::different);
  bench.operate(release(1));
  CHECK(bench.state.find_lock(bench.own.key.session, RequestId{2}).value().granted);
}

TEST_CASE("each arrival of an HTTP session counts once, and is a party of its own") {
  HttpBench bench;
  CHECK(bench.operate(arrive(1, "b", 3, "one")) == Status::arrived);
  CHECK(bench.operate(arrive(1, "b", 3, "one")) == Status::already_answered);
  CHECK(bench.operate(arrive(1, "b", 2, "one")) == Status::different);
  CHECK(bench.operate(arrive(2, "b", 3, "two")) == Status::arrived);
  CHECK(bench.operate(arrive(3, "b", 4)) == Status::in_use);
  CHECK_FALSE(ending_of_arrival(bench, 1));

  const HttpCredentials other = bench.open_http();
  bench.operate(other, arrive(1, "b", 3, "three"));
  const barrier::Outcome* outcome = outcome_of_arrival(bench, 2);
  REQUIRE(outcome != nullptr);
  std::string values;
  for (const barrier::Member& member : outcome->members) values += base::text_of(member.value);
  CHECK(values == "onetwothree");

  // A late copy of an arrival does not open the next generation.
  for (const std::uint64_t acknowledged : {0U, 3U}) {
    bench.operate(release(1), acknowledged);
    CHECK(bench.operate(arrive(1, "b", 3, "one")) == Status::already_answered);
  }
  CHECK(ending_of_arrival(bench, 2) == Ending::released);
  bench.operate(release(2));
  bench.run(CloseHttp{{}, other});
  CHECK(bench.state.barriers().outcomes() == 0);
  CHECK(bench.state.barriers().barriers() == 0);
}

TEST_CASE("an arrival that is released or loses its session breaks the barrier") {
  HttpBench bench;
  const HttpCredentials other = bench.open_http();
  bench.operate(arrive(1, "b", 4));
  bench.operate(other, arrive(1, "b", 4));
  bench.operate(other, arrive(2, "b", 4));
  SUBCASE("released") {
    bench.operate(other, release(1));
  }
  SUBCASE("closed") {
    bench.run(CloseHttp{{}, other});
  }
  SUBCASE("expired") {
    bench.apply(kOne, Expire{bench.state.find(other.key.session)->mark().value()});
    REQUIRE(bench.reload(bench.state.limits()));
  }
  CHECK(ending_of_arrival(bench, 1) == Ending::participant_died);
}

TEST_CASE("an arrival survives the nodes that took part in it") {
  HttpBench bench;
  bench.operate(arrive(1, "b", 2));
  bench.depart({{kTwo, ring(1)}});
  CHECK_FALSE(ending_of_arrival(bench, 1));
  bench.run(OperateHttp{{}, bench.own, {}, arrive(2, "b", 2)}, kOne);
  CHECK(ending_of_arrival(bench, 1) == Ending::released);
}

TEST_CASE("a withdrawal lets the others wait, unless the barrier has already opened") {
  HttpBench bench;
  bench.operate(arrive(1, "b", 3));
  bench.operate(arrive(2, "b", 3));
  CHECK(bench.operate(withdraw(2)) == Status::released);
  CHECK(bench.operate(withdraw(2)) == Status::released);
  CHECK(bench.operate(withdraw(3)) == Status::released);  // It has overtaken its arrival.
  bench.operate(arrive(3, "b", 3));
  bench.operate(arrive(4, "b", 3));
  CHECK_FALSE(ending_of_arrival(bench, 1));
  bench.operate(arrive(5, "b", 3));
  CHECK(bench.operate(withdraw(1)) == Status::too_late);
  CHECK(ending_of_arrival(bench, 1) == Ending::released);
}

TEST_CASE("the arrivals of an HTTP session are limited, and count towards its caller's share") {
  StateLimits limits;
  std::uint64_t expected = HttpSessions::kArrivalsPerSessionMax;
  SUBCASE("per session") {}
  SUBCASE("per caller") {
    limits.barriers.places = 64;
    expected = 49;  // A user may have four fifths, and an arrival needs room for two places.
  }
  HttpBench bench(limits);
  const auto arrive_next = [&](std::uint64_t number) {
    const OperateHttp command{
        {}, bench.own, RequestId{number - 1}, arrive(number, std::to_string(number), 2)};
    return only<HttpApplied>(bench.apply(kOne, command)).at(0).status;
  };
  std::uint64_t arrived = 0;
  while (arrive_next(arrived + 1) == Status::arrived) ++arrived;
  CHECK(arrived == expected);
  CHECK(bench.details().requests.at(RequestId{arrived + 1}).ended == Status::too_many_arrivals);
  CHECK(bench.reload(limits));
}

TEST_CASE("the check of a caller's share visits no waiting arrival, and counts each outcome") {
  StateLimits limits;
  limits.barriers.places = 1024;
  HttpBench bench(limits);
  std::uint64_t number = 0;
  std::uint64_t work_max = 0;
  const auto arrive_at = [&](const std::string& name) {
    const std::uint64_t before = bench.state.barriers().work();
    const OperateHttp command{{}, bench.own, RequestId{number}, arrive(number + 1, name, 2)};
    const Status status = only<HttpApplied>(bench.apply(kOne, command)).at(0).status;
    work_max = std::max(work_max, bench.state.barriers().work() - before);
    return ++number, status;
  };
  for (int party = 0; party < 4; ++party) arrive_at("complete");
  while (arrive_at(std::to_string(number)) == Status::arrived) {
  }
  CHECK(bench.state.barriers().places() == 805);
  CHECK(work_max < 32);
}

}  // namespace
}  // namespace lockd
