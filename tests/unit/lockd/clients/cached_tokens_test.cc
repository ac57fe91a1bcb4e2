// The fencing tokens of cached locks, between the cluster's lower bound and the clock's ceiling.
#include <doctest/doctest.h>

#include "tests/unit/lockd/clients/rights_rig.h"

namespace lockd::test {
namespace {

protocol::ChangeOutcome raise_tokens(Client& client, std::uint64_t above) {
  client.send(protocol::RaiseTokens{1, above});
  return client.next<protocol::ChangeAnswer>().value().outcome;
}

TEST_CASE("locks are cached only while the clock has tokens to spare [safety rule 78]") {
  RightsRig rig;
  const base::WallTime time = base::TokenClock::kOrigin + 460ms;
  rig.cluster.daemon(1).set_wall_clock(rig.cluster.now, time);
  const std::uint64_t limit = base::TokenClock().ceiling(time) - kTokenRangeOfSets / 2;

  // All releases are submitted before the first one is applied.
  std::vector<std::pair<Client*, RightsRig::Lock>> locks;
  for (std::uint8_t process = 1; process <= 150; ++process) {
    Client& holder = rig.open(1, process);
    RightsRig::earn(holder, std::to_string(process), 1);
    locks.emplace_back(&holder, RightsRig::take(holder, std::to_string(process)));
  }
  rig.cluster.unheard = {1};
  for (const auto& [holder, lock] : locks) holder->release(lock.request, lock.token);
  rig.cluster.unheard.clear();
  rig.cluster.settle();
  CHECK(rig.rights(1).given > 0);
  CHECK(rig.table(1).next_token() <= limit);

  rig.cluster.pass(100ms);
  Client& client = *locks.front().first;
  RightsRig::earn(client, "later");
  CHECK(RightsRig::take(client, "later").under_right);
}

TEST_CASE("raised tokens also apply to locks that were cached before [safety rule 80]") {
  constexpr std::uint64_t kFloor = std::uint64_t{1} << 50U;
  RightsRig rig;
  rig.cluster.daemon(1).set_wall_clock(rig.cluster.now, base::TokenClock::kOrigin + 1h);
  Client& client = rig.open(1, 1);
  RightsRig::earn(client, "cached");
  Borrower borrower(rig, 2, 2);
  const RightsRig::Lock held = RightsRig::take(client, "held");

  Client& root = rig.open(0, 3);
  CHECK(raise_tokens(rig.cluster.open(0, 1000, 4), kFloor) == protocol::ChangeOutcome::refused);
  CHECK(raise_tokens(root, base::kTokenFloorMax + 1) == protocol::ChangeOutcome::refused);
  CHECK(raise_tokens(root, kFloor) == protocol::ChangeOutcome::under_way);
  rig.cluster.form_all();
  CHECK(raise_tokens(root, kFloor) == protocol::ChangeOutcome::done);
  CHECK(raise_tokens(root, 5) == protocol::ChangeOutcome::done);

  CHECK(base::value(RightsRig::take(client, "cached").token) > kFloor);
  CHECK_FALSE(borrower.take(1));
  RightsRig::give(client, held);

  RightsRig::earn(client, "far ahead of the clock");
  CHECK(RightsRig::take(client, "far ahead of the clock").under_right);
}

}  // namespace
}  // namespace lockd::test
