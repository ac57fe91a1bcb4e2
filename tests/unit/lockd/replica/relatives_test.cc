// What a node does when it hears a cluster that `lockctl recover` has separated from its own.
#include <doctest/doctest.h>

#include "lockd/members/ancestry.h"
#include "lockd/replica/member_advice.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd::test {
namespace {

using namespace std::chrono_literals;

TEST_CASE("survivors found no cluster while they hear the old majority [safety rule 82]") {
  World old(5);
  old.start_all();
  old.run(100ms);
  World survivors(2);
  survivors[2].config.inherited = old.replica(2).member_set();
  survivors[2].config.inherited_drift_ppm = 5000;
  survivors.start(2);
  survivors.replica(2).handle_relative(survivors.now(survivors[2]), old.replica(4).notice());
  survivors.start_all();
  survivors.run(1s);
  CHECK(phase(survivors, 1) == ReplicaPhase::inactive);
  CHECK_FALSE(advice_on_other_cluster(survivors.now(survivors[2]), survivors.replica(2)).empty());

  survivors.run(5s);
  survivors.carry_changes();
  CHECK(phase(survivors, 1) == ReplicaPhase::active);
  CHECK(advice_on_other_cluster(survivors.now(survivors[2]), survivors.replica(2)).empty());
  CHECK(survivors[1].disk->drift_max_ppm == 5000);
}

TEST_CASE("a second recovery inherits nothing from before the first [safety rule 73]") {
  const auto recovered = [](const MemberSet& first, const MemberSet& second) {
    World survivors(2);
    survivors[1].config.inherited = std::make_shared<const MemberSet>(first);
    survivors[2].config.inherited = std::make_shared<const MemberSet>(second);
    survivors.start_all();
    survivors.run(5s);
    REQUIRE(phase(survivors, 1) == ReplicaPhase::active);
    return *survivors.replica(1).member_set();
  };
  World lost(5);
  lost.start_all();
  lost.run(100ms);
  MemberSet old = *lost.replica(1).member_set();
  old.version = 7;

  MemberSet changed = recovered(old, old);
  ++changed.version;
  changed.settings.token_floor = 1000;
  // One founder crashed before it saw the first epoch, so it still passes on the old set.
  CHECK(recovered(old, changed).settings == changed.settings);
  CHECK(recovered(changed, old).settings == changed.settings);
}

TEST_CASE("only a whole notice of another cluster makes a relative [safety rule 83]") {
  const ClusterId own{1};
  Notice notice;
  CHECK_FALSE(decode_from_relative(own, encode(notice), true));
  notice.founded.sequence = 4;
  CHECK(decode_from_relative(own, encode(notice), true) == notice);
  CHECK_FALSE(decode_from_relative(own, encode(notice), false));
  CHECK_FALSE(decode_from_relative(own, encode_for_relatives(own, notice), true));
  base::Buffer text = encode_for_relatives({2}, notice);
  CHECK(decode_from_relative(own, text, false) == notice);
  CHECK_FALSE(decode_notice(text));
  while (!text.empty()) {
    text.pop_back();
    CHECK_FALSE(decode_from_relative(own, text, true));
  }
}

TEST_CASE("an ancestry is bounded, keeps the original uuid, and does not load if it is cut") {
  Ancestry ancestry;
  for (std::uint8_t i = 1; i <= 200; ++i) {
    ancestry.add(ClusterId{i});
    ancestry.add(AddressBook::Addresses{{NodeId{i}, {"a" + std::to_string(i), "b"}}});
  }
  base::Buffer bytes = encode(ancestry);
  const Ancestry loaded = decode_ancestry(bytes).value();
  CHECK(loaded.clusters.front() == ClusterId{1});
  CHECK(loaded.clusters.back() == ClusterId{200});
  CHECK(loaded.addresses == ancestry.addresses);
  while (!bytes.empty()) {
    bytes.pop_back();
    CHECK_FALSE(decode_ancestry(bytes));
  }
}

}  // namespace
}  // namespace lockd::test
