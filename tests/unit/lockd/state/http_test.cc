// How the table keeps HTTP sessions, their requests and their events.
#include <doctest/doctest.h>

#include <chrono>
#include <map>

#include "tests/unit/lockd/state/http_bench.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using namespace http_operations;

TEST_CASE("an HTTP session needs its secret and its caller [safety rule 95]") {
  HttpBench bench;
  bench.operate(lock(1, "a"));
  const std::uint64_t native = base::value(bench.client(kOne, 1).session);
  const std::uint64_t before = bench.state.digest();
  for (const HttpCredentials& wrong :
       {HttpCredentials{bench.own.key, "reports"},
        HttpCredentials{{bench.own.key.session, secret(2).bits}, "billing"},
        HttpCredentials{{SessionId{native}, secret(1).bits}, "billing"}}) {
    CHECK(bench.renew(wrong) == Status::session_lost);
    CHECK(bench.operate(wrong, release(1)) == Status::session_lost);
    CHECK(bench.run(CloseHttp{{}, wrong}).status == Status::session_lost);
  }
  CHECK(bench.state.digest() == before);
}

TEST_CASE("an HTTP session outlives the daemon that opened it, and no daemon can take it") {
  HttpBench bench;
  bench.operate(lock(1, "a"));
  const Mark mark = bench.mark();
  Client native{kOne, mark.session, mark.generation};
  CHECK(bench.resume(kOne, native, 9, 0) == Resumed::Outcome::lost);
  CHECK(bench.acquire(native, "b").status == Status::not_attached);
  bench.apply(kOne, Close{mark.session, mark.generation});
  bench.apply(kOne, Detached{mark.session, mark.generation});
  bench.depart({{kOne, ring(1)}});
  CHECK(bench.mark() == mark);
  CHECK(bench.renew(bench.own) == Status::done);
  CHECK(bench.locks() == 1);
}

TEST_CASE("a closed HTTP session does not wait for the node that opened it") {
  StateLimits limits;
  limits.purge_step = 1;
  HttpBench bench(limits);
  bench.operate(lock(1, "a"));
  bench.operate(lock(2, "b"));
  bench.run(CloseHttp{{}, bench.own});
  bench.depart({{kOne, ring(1)}});
  CHECK(bench.reload(limits));
  bench.apply(kTwo, Purge{});
  CHECK(bench.locks() == 0);
}

TEST_CASE("an HTTP lease lies between the node's lease and the limit [safety rule 95]") {
  HttpBench bench;
  const auto lease_after = [&](const HttpApplied& open) {
    return bench.state.lease_of(*bench.state.find(open.opened));
  };
  CHECK(lease_after(bench.try_open(1)) == 2s);
  CHECK(lease_after(bench.try_open(15'000)) == 15s);
  CHECK(lease_after(bench.try_open(15'001, true)) == 15s);
  CHECK(bench.try_open(15'001).status == Status::invalid);
}

TEST_CASE("an EXPIRE misses an HTTP session that was renewed since [safety rule 96]") {
  HttpBench bench;
  bench.operate(lock(1, "a"));
  const Mark old = bench.mark();
  bench.renew(bench.own);
  bench.apply(kOne, Expire{old});
  REQUIRE(bench.state.find_http(bench.own) != nullptr);

  const Mark current = bench.mark();
  bench.operate(lock(2, "b"));  // An operation is not a renewal.
  bench.apply(kOne, Expire{current});
  CHECK(bench.renew(bench.own) == Status::session_lost);
  bench.apply(kOne, Purge{});
  CHECK(bench.locks() == 0);
  CHECK(bench.state.http_sessions().digest() == 0);
}

TEST_CASE("a revoked HTTP session can only release its locks [safety rule 96]") {
  HttpBench bench;
  bench.operate(lock(1, "a"));
  const SessionId id = bench.own.key.session;
  const Token token = bench.state.find_lock(id, RequestId{1})->token;
  bench.apply(kOne, Revoke{bench.client(kOne, 1, 0).request(1), id, RequestId{1}, token, false});
  const Mark mark = bench.mark();
  CHECK(bench.renew(bench.own) == Status::session_lost);
  CHECK(bench.mark() == mark);
  CHECK(bench.operate(lock(2, "b")) == Status::session_lost);
  CHECK(bench.operate(keep(1)) == Status::session_lost);
  CHECK(bench.locks() == 1);
  CHECK(bench.operate(release(1)) == Status::released);
  CHECK(bench.locks() == 0);
}

TEST_CASE("a late copy of a finished request takes no lock [safety rule 98]") {
  HttpBench bench;
  const HttpOperation request = lock(1, "a", Wait::only_try);
  SUBCASE("it was granted and released") {
    REQUIRE(bench.operate(request) == Status::granted);
    bench.operate(release(1));
  }
  SUBCASE("its release came first") {
    bench.operate(release(1));
  }
  SUBCASE("the lock was busy") {
    const HttpCredentials rival = bench.open_http();
    bench.operate(rival, request);
    REQUIRE(bench.operate(request) == Status::busy);
    bench.operate(rival, release(1));
  }
  SUBCASE("an access rule denied it") {
    REQUIRE(bench.run(OperateHttp{{}, bench.own, {}, request, true}).status ==
            Status::not_permitted);
  }
  CHECK(bench.operate(request) == Status::already_answered);
  bench.operate(release(1), 1);
  CHECK(bench.details().requests.empty());
  CHECK(bench.operate(request) == Status::already_answered);
  CHECK(bench.locks() == 0);
}

TEST_CASE("a number cannot be reused with other arguments [safety rule 98]") {
  HttpBench bench;
  bench.operate(lock(1, "a"));
  std::vector<HttpOperation> others(7, lock(1, "a"));
  others[0].resource = "b";
  others[1].lockspace = "other";
  others[2].shared = true;
  others[3].slots = 2;
  others[4].wait = Wait::only_try;
  others[5].notify = true;
  others[6].lockspace = "defaul";
  others[6].resource = "ta";
  for (const HttpOperation& other : others) CHECK(bench.operate(other, 1) == Status::different);
  CHECK(bench.operate(lock(1, "a"), 1) == Status::already_answered);
  CHECK(bench.locks() == 1);
}

TEST_CASE("a repeated keep begins one minimum hold [safety rule 98]") {
  HttpBench bench;
  CHECK(bench.operate(keep(1)) == Status::no_such_lock);
  bench.operate(lock(1, "a"));
  bench.operate(lock(2, "a"));
  CHECK(bench.operate(keep(2)) == Status::no_such_lock);
  bench.use(kNewestFormat);
  CHECK(bench.operate(keep(1)) == Status::storing);
  CHECK(bench.operate(keep(1)) == Status::storing);
  REQUIRE(bench.reload());
  bench.apply(kOne, HoldsStored{bench.state.hold_storage().version()});
  CHECK(bench.operate(keep(1)) == Status::done);
  CHECK(bench.state.minimum_holds().all().size() == 1);
}

TEST_CASE("a lock keeps its latest event until it is released [safety rule 99]") {
  using Events = std::map<std::uint64_t, RequestId>;
  HttpBench bench;
  bench.operate(lock(1, "a"));
  REQUIRE(bench.operate(lock_with_notify(2, "a")) == Status::queued);
  CHECK(bench.details().events.empty());
  bench.operate(release(1), 2);
  CHECK(bench.details().events == Events{{1, RequestId{2}}});
  bench.operate(lock(3, "a"));
  CHECK(bench.details().events == Events{{2, RequestId{2}}});
  bench.operate(release(2));
  CHECK(bench.details().events == Events{{3, RequestId{3}}});
}

TEST_CASE("HTTP sessions obey the limits on sessions, locks and unacknowledged numbers") {
  StateLimits limits;
  limits.sessions.sessions_per_user_max = 1;
  limits.locks.resources = 2;
  limits.purge_step = 1;
  HttpBench bench(limits);
  CHECK(bench.try_open(0).status == Status::full);
  CHECK(bench.operate(lock(1024, "a")) == Status::granted);
  CHECK(bench.operate(lock(1025, "b")) == Status::too_many_requests);
  CHECK(bench.operate(release(1025)) == Status::too_many_requests);
  CHECK(bench.operate(lock(1025, "b"), 1) == Status::granted);
  CHECK(bench.operate(lock(2, "c")) == Status::too_many_locks);

  CHECK(bench.run(CloseHttp{{}, bench.own}).status == Status::done);
  CHECK(bench.locks() == 1);
  CHECK(bench.details().requests.size() == 2);  // Each request is erased with its lock.
  while (bench.state.purge_pending()) bench.apply(kOne, Purge{});
  CHECK(bench.state.http_sessions().all().empty());
  CHECK(bench.try_open(0).status == Status::done);
}

TEST_CASE("a caller without room stores no more requests, and its refusals are final") {
  Bench bench = HttpBench();  // This table is too large to be loaded after each command.
  std::uint32_t uid = 0;      // One user could not open enough sessions.
  const auto open = [&](const std::string& caller) {
    const Effects effects = bench.apply(kOne, OpenHttp{{}, {}, caller, ++uid, 0, false, "", ""});
    return HttpCredentials{{only<HttpApplied>(effects).at(0).opened}, caller};
  };
  const auto operate = [&](const HttpCredentials& by, const HttpOperation& operation) {
    return std::get<HttpApplied>(bench.apply(kOne, OperateHttp{{}, by, {}, operation}).back())
        .status;
  };
  std::vector<HttpCredentials> sessions;
  for (std::uint64_t i = 0; i < HttpSessions::kRequestsMax; ++i) {
    if (i % 1024 == 0) sessions.push_back(open("greedy"));
    operate(sessions.back(), release(1 + i % 1024));
  }
  const HttpCredentials refused = open("greedy");
  const HttpCredentials cancelled = open("greedy");
  CHECK(operate(refused, lock(1, "a")) == Status::too_many_locks);
  CHECK(operate(cancelled, release(1)) == Status::released);
  CHECK(operate(open("modest"), lock(1, "b")) == Status::granted);

  bench.apply(kOne, CloseHttp{{}, sessions.front()});
  REQUIRE(bench.reload());
  for (const HttpCredentials& session : {refused, cancelled}) {
    CHECK(operate(session, lock(1, "a")) == Status::too_many_locks);
    CHECK(bench.state.http_sessions().find(session.key.session)->requests.empty());
  }
  CHECK(operate(refused, lock(2, "a")) == Status::granted);
}

TEST_CASE("damage to the HTTP part of a snapshot is refused, or changes the digest") {
  HttpBench bench;
  for (const HttpOperation& operation :
       {lock_with_notify(1, "a"), keep(1), lock(2, "a"), lock(3, "a", Wait::once), release(4)})
    bench.operate(operation);
  bench.open_http();
  base::Buffer image;
  bench.state.serialize(image);
  base::Buffer part;
  base::ByteWriter writer(part);
  base::finish(bench.state.http_sessions().write_image(writer));
  const auto begin = std::search(image.begin(), image.end(), part.begin(), part.end());
  REQUIRE(begin != image.end());

  for (std::size_t bit = 0; bit < 8 * part.size(); ++bit) {
    CAPTURE(bit);
    std::byte& damaged = begin[static_cast<std::ptrdiff_t>(bit / 8)];
    damaged ^= std::byte{1} << (bit % 8);
    if (const auto loaded = State::deserialize(image, {})) {
      CHECK(loaded->digest() != bench.state.digest());
      // The table would abort on a lock without its request.
      const HttpSession* session = loaded->http_sessions().find(bench.own.key.session);
      REQUIRE(session != nullptr);
      CHECK(session->requests.contains(RequestId{1}));
      CHECK(session->requests.contains(RequestId{2}));
    }
    damaged ^= std::byte{1} << (bit % 8);
  }
  for (std::size_t size = 0; size < part.size(); ++size) {
    base::ByteReader reader(base::Bytes(part).first(size));
    base::finish(HttpSessions().read_image(reader));
    CHECK(reader.failed());
  }
}

}  // namespace
}  // namespace lockd
