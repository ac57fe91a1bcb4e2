#include "lockd/clients/locks/missed_result.h"

#include <doctest/doctest.h>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

// `late` acknowledges that its request is queued, and misses what follows.
struct MissedRig : Bench {
  using Mode = dlm::Mode;

  MissedRig() { use(kNewestFormat); }

  Reply lock(Client& by, Mode mode, base::LockFlags flags = 0) {
    return reply(apply(by.at, Acquire{by.request(by.next++), "default", "x", mode, flags, {}, 0}));
  }
  RequestId convert(Client& by, const Reply& held, Mode mode, base::LockFlags flags = 0) {
    const dlm::ValueBlock value{static_cast<std::byte>(by.next)};
    const Request request = by.request(by.next++);
    apply(by.at, Convert{request, held.request, mode, flags, 0, value});
    return request.id;
  }
  void acknowledge() {
    late.acknowledged = late.next - 1;
    acquire(late, "other", Mode::nl);
  }
  Reply result(RequestId request, const Reply& of, Mode wanted) {
    REQUIRE(reload());
    return missed_result(state, late.session, request, {of.request, wanted});
  }
  Reply time_out() {
    lock(other, Mode::ex);
    const Reply queued = lock(late, Mode::ex);
    acknowledge();
    apply(kOne, TimeOut{late.session, late.generation, queued.request, queued.request});
    return queued;
  }

  Client late = client(kOne, 1);
  Client other = client(kTwo, 1);
};

TEST_CASE("a missed grant has its notes [safety rule 84]") {
  using dlm::Mode;
  MissedRig rig;
  const Reply held = rig.lock(rig.other, Mode::ex);
  const Reply queued = rig.lock(rig.late, Mode::ex, base::lock_flag::or_pr);
  rig.acknowledge();
  CHECK(rig.result(queued.request, queued, Mode::ex).status == Status::queued);
  rig.convert(rig.other, held, Mode::pr);
  CHECK(rig.result(queued.request, queued, Mode::ex).notes == base::grant_note::other_mode);

  rig.convert(rig.other, held, Mode::ex);
  const RequestId upgrade =
      rig.convert(rig.late, queued, Mode::ex, base::lock_flag::demote_on_deadlock);
  rig.acknowledge();
  rig.convert(rig.other, held, Mode::nl);
  CHECK(rig.result(upgrade, queued, Mode::ex).notes == base::grant_note::demoted);
}

TEST_CASE_FIXTURE(MissedRig, "a missed grant has the value and the mark of its own moment") {
  const Reply held = lock(other, Mode::ex);
  const Reply queued = lock(late, Mode::cr, base::lock_flag::value_block);
  acknowledge();
  convert(other, held, Mode::pw, base::lock_flag::invalidate_value);
  convert(other, held, Mode::pw, base::lock_flag::value_block);
  const Reply grant = result(queued.request, queued, Mode::cr);
  CHECK(grant.value == dlm::ValueBlock{});
  CHECK(grant.notes == base::grant_note::value_invalid);
}

TEST_CASE("a result is stored until a later reply is acknowledged [safety rule 84]") {
  MissedRig rig;
  const Reply queued = rig.time_out();
  rig.acknowledge();
  SUBCASE("on the same connection") {}
  SUBCASE("but not a reply from before a resume") {
    rig.resume(kOne, rig.late, 2);
    rig.late.generation = Generation{2};
    rig.acknowledge();
  }
  CHECK(rig.result(queued.request, queued, dlm::Mode::ex).status == Status::timed_out);
  rig.acknowledge();
  CHECK(rig.state.stored_results().size() == 0);
}

TEST_CASE_FIXTURE(MissedRig, "stored results end with their session") {
  time_out();
  apply(kOne, Close{late.session, late.generation});
  CHECK(state.stored_results().digest() == 0);
}

TEST_CASE("a full store of results still has room for other sessions") {
  StoredResults results;
  Session session;
  for (const SessionId id : {SessionId{1}, SessionId{2}}) {
    session.id = id;
    for (std::uint64_t i = 0; i <= StoredResults::kResultsMax; ++i)
      results.add(session, {RequestId{i}});
  }
  CHECK(results.size() == StoredResults::kResultsMax + StoredResults::kResultsReserved);
}

}  // namespace
}  // namespace lockd
