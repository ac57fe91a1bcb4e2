// PURGE shares its work among the users, and among the sessions of each.
#include <doctest/doctest.h>

#include <string>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {
namespace {

// Returns how many PURGEs free a session of `locks` locks, which has expired after 20 large ones.
int purges_until_free(std::uint32_t uid, int locks) {
  Bench bench;
  std::vector<Client> clients;
  for (std::uint64_t number = 1; number <= 21; ++number) {
    const bool is_last = number == 21;
    Client& client = clients.emplace_back(bench.client(kOne, number, is_last ? uid : 1000));
    for (int i = 0; i < (is_last ? locks : 512); ++i)
      bench.acquire(client, std::to_string(number) + "-" + std::to_string(i));
  }
  bench.depart({{kOne, ring(1)}});
  for (const Client& client : clients) bench.apply(kTwo, Expire{bench.mark_of(client)});
  int purges = 0;
  for (; bench.state.find(clients.back().session) != nullptr; ++purges) {
    const std::size_t before = bench.state.counts().locks;
    bench.apply(kTwo, Purge{});
    REQUIRE(before - bench.state.counts().locks <= bench.state.limits().purge_step);
    REQUIRE(bench.reload());
  }
  return purges;
}

TEST_CASE("a failover does not wait until larger sessions are freed [safety rule 59]") {
  CHECK(purges_until_free(1000, 1) == 1);
  CHECK(purges_until_free(1001, 500) == 2);
}

}  // namespace
}  // namespace lockd
