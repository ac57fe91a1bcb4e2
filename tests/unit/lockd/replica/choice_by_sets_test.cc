// What members of a ring conclude about member sets [safety rules 27 to 45]:
// situations that random histories hardly meet, each by its EXCHANGEs.
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

#include "lockd/replica/outdated.h"
#include "lockd/replica/round.h"
#include "lockd/replica/united.h"
#include "tests/unit/lockd/lives.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using base::Processor;
using Ids = std::initializer_list<std::uint32_t>;

Epoch epoch(std::uint64_t number) {
  return {number, {number * 10, base::NodeId{1}, number * 1000}};
}
// Each member votes with the disk of its number.
MemberSet set_of(std::uint32_t version, Ids members, std::uint64_t after = 0) {
  MemberSet set;
  set.version = version;
  set.format = kNewestFormat;
  set.id = 100 + version;
  set.after = after;
  set.founded = epoch(1).ring;
  for (const std::uint32_t node : members) {
    Member member;
    member.id = base::NodeId{node};
    member.store = store(node);
    set.members.push_back(member);
  }
  return set;
}
MemberSetPtr shared(MemberSet set) {
  return std::make_shared<const MemberSet>(std::move(set));
}

// Of an earlier life of its members, so that nobody of now refutes it.
Attempt attempt(std::uint64_t number, const MemberSetPtr& set, const Epoch& last,
                const MemberSetPtr& last_set, bool by_all = false) {
  auto basis = std::make_shared<Basis>();
  basis->set = set;
  basis->by_all = by_all;
  basis->last_active = last;
  basis->last_set = last_set;
  std::vector<Processor> members;
  for (const Member& member : set->members) members.push_back(life(base::value(member.id), 77));
  return {epoch(number), members, basis};
}

// A ring of some nodes, and what each says.
struct Scene {
  ReplicaConfig config;
  evs::Configuration here;
  Exchanges told;

  Scene() {
    for (std::uint32_t i = 1; i <= 3; ++i) config.nodes.push_back({base::NodeId{i}, 1, false});
    config.self = base::NodeId{1};
    here.id = {5000, base::NodeId{1}, 555};
  }

  // With an empty record on the disk of its number.
  Exchange& fresh(std::uint32_t node) {
    here.members.push_back(life(node));
    Exchange& exchange = told[life(node)];
    exchange.fingerprint = config.fingerprint();
    exchange.lease = 2s;
    exchange.record.emplace();
    exchange.sets.emplace();
    exchange.sets->reads = kNewestFormat;
    exchange.sets->store = store(node);
    exchange.sets->has_record = true;
    return exchange;
  }

  // That knows this epoch to have been active.
  Exchange& member(std::uint32_t node, std::uint64_t last, const MemberSetPtr& set) {
    Exchange& exchange = fresh(node);
    exchange.record->last_active = epoch(last);
    exchange.sets->set = set;
    return exchange;
  }

  Exchange& at(std::uint32_t node) { return told.at(life(node)); }

  // It holds the table of that attempt, and has delivered its ACTIVATE.
  void holds(std::uint32_t node, const Attempt& of, bool regular = true) {
    at(node).table.emplace();
    at(node).table->label = {of.epoch, 0};
    at(node).sets->labelled = of;
    at(node).delivered.push_back({of, regular});
  }

  base::Result<Choice, NoChoice> choose() const { return lockd::choose(config, here, told); }
  bool enough(const Choice& choice, Ids written) const {
    std::vector<Processor> processors;
    for (const std::uint32_t node : written) processors.push_back(life(node));
    return is_enough(config, choice, told, processors);
  }
};

const MemberSetPtr kThree = shared(set_of(1, {1, 2, 3}));

TEST_CASE("a founding needs all who are listed, and that all have written [safety rule 27]") {
  Scene scene;
  scene.fresh(1);
  scene.fresh(2);
  CHECK(scene.choose().error() == NoChoice::not_all_here);
  scene.fresh(3);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->members.size() == 3);
  CHECK(choice->basis->set->members[2].store == store(3));
  CHECK_FALSE(scene.enough(*choice, {1, 2}));
  CHECK(scene.enough(*choice, {1, 2, 3}));
}

TEST_CASE("who comes to a cluster that is there founds none [safety rule 27]") {
  Scene scene;
  scene.fresh(1);
  scene.fresh(2);
  scene.fresh(3).sets->role = RecordRole::amnesiac;
  CHECK(scene.choose().error() == NoChoice::not_all_here);
}

TEST_CASE("a founding that was not finished needs all again [safety rule 28]") {
  Scene scene;
  const Attempt founding = attempt(1, kThree, {}, nullptr, true);
  scene.fresh(1).record->attempts = {founding};
  scene.fresh(2).record->attempts = {founding};
  CHECK(scene.choose().error() == NoChoice::not_all_here);
  scene.fresh(3).record->attempts = {founding};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->by_all);
  CHECK(choice->basis->set->id == kThree->id);

  // It takes the disks that are there now.
  scene.at(3).record->attempts.clear();
  scene.at(3).sets->store = store(9);
  CHECK(scene.choose()->basis->set->members[2].store == store(9));
}

TEST_CASE(
    "a founding that somebody has not written was none, and another one may begin [safety rule "
    "32]") {
  Scene scene;
  scene.fresh(1).record->attempts = {attempt(1, kThree, {}, nullptr, true)};
  scene.fresh(2);
  scene.fresh(3);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id != kThree->id);
  CHECK(choice->overruled == std::vector<Overruled>{{epoch(1), kThree->id}});
}

TEST_CASE("as long as a change is in doubt it needs both majorities [safety rule 30]") {
  Scene scene;
  const MemberSetPtr others = shared(set_of(2, {3, 4, 5}, kThree->id));
  const Attempt change = attempt(8, others, epoch(7), kThree);
  scene.member(1, 7, kThree).record->attempts = {change};
  scene.member(2, 7, kThree);
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.fresh(4).record->attempts = {change};
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.fresh(5).record->attempts = {change};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == others->id);
  CHECK_FALSE(scene.enough(*choice, {4, 5}));
  CHECK_FALSE(scene.enough(*choice, {1, 2}));
  CHECK(scene.enough(*choice, {1, 2, 4, 5}));
}

TEST_CASE("an interrupted change names absent voters exactly if it prevents a quorum") {
  MemberSet without_first_vote = set_of(2, {1, 2, 3}, kThree->id);
  without_first_vote.members[0].votes = 0;
  for (const MemberSet& next :
       {set_of(2, {1, 2, 3, 4}, kThree->id), set_of(2, {2, 3}, kThree->id), without_first_vote}) {
    // Each of the four nodes is present, has lost its disk, or is absent.
    for (unsigned states = 0; states < 3 * 3 * 3 * 3; ++states) {
      CAPTURE(states);
      Scene scene;
      std::vector<base::NodeId> present;
      for (unsigned node = 1, rest = states; node <= 4; ++node, rest /= 3) {
        if (rest % 3 == 1) scene.fresh(node).sets->store = store(9);
        if (rest % 3 != 0) continue;
        scene.member(node, 7, kThree);
        present.push_back(base::NodeId{node});
      }
      if (present.empty()) continue;
      CHECK(United(scene.told).awaited_by_change().empty());

      for (const base::NodeId node : present)
        scene.at(base::value(node)).record->attempts = {attempt(8, shared(next), epoch(7), kThree)};
      const auto awaited = United(scene.told).awaited_by_change();
      CHECK(awaited.empty() == scene.choose().has_value());
      CHECK(std::ranges::find_first_of(awaited, present) == awaited.end());
    }
  }
}

TEST_CASE("each set that may have been active has its say, not the last alone [safety rule 30]") {
  Scene scene;
  const MemberSetPtr others = shared(set_of(2, {3, 4, 5}, kThree->id));
  scene.member(1, 7, kThree).record->attempts = {attempt(8, others, epoch(7), kThree)};
  scene.member(2, 7, kThree).record->attempts = {attempt(9, kThree, epoch(7), kThree)};
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.member(4, 7, kThree);
  scene.member(5, 7, kThree);
  CHECK(scene.choose().has_value());
}

TEST_CASE("a new set comes into force when its own majority has written too [safety rule 30]") {
  Scene scene;
  const MemberSetPtr five = shared(set_of(2, {1, 2, 3, 4, 5}, kThree->id));
  const Attempt last = attempt(7, kThree, epoch(6), kThree);
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    scene.member(node, 7, kThree).sets->wanted = five;
    scene.holds(node, last);
  }
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == five->id);
  CHECK_FALSE(scene.enough(*choice, {1, 2}));
  CHECK(scene.enough(*choice, {1, 2, 3}));
}

TEST_CASE("a change is not tried if its own majority is not here [safety rule 35]") {
  Scene scene;
  const MemberSetPtr five = shared(set_of(2, {1, 2, 3, 4, 5}, kThree->id));
  const Attempt last = attempt(7, kThree, epoch(6), kThree);
  for (const std::uint32_t node : {1U, 2U}) {
    scene.member(node, 7, kThree).sets->wanted = five;
    scene.holds(node, last);
  }
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == kThree->id);
}

TEST_CASE(
    "a new disk counts for the set that it is in, and not for the one before [safety rule 40]") {
  Scene scene;
  MemberSet next = set_of(2, {1, 2, 3}, kThree->id);
  next.members[1].store = store(22);
  const MemberSetPtr replaced = shared(next);
  const Attempt last = attempt(7, kThree, epoch(6), kThree);
  scene.member(1, 7, kThree).sets->wanted = replaced;
  scene.holds(1, last);
  scene.fresh(2).sets->store = store(22);
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.member(3, 7, kThree);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == replaced->id);
  CHECK_FALSE(scene.enough(*choice, {1, 2}));
  CHECK(scene.enough(*choice, {1, 3}));
}

TEST_CASE(
    "an attempt is over that so many here have not written that no majority can have [safety rule "
    "32]") {
  Scene scene;
  const MemberSetPtr others = shared(set_of(2, {3, 4, 5}, kThree->id));
  scene.member(1, 7, kThree);
  scene.member(2, 7, kThree);
  // Node 4 alone has written it; it is no member of the set in force.
  scene.fresh(4).record->attempts = {attempt(8, others, epoch(7), kThree)};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == kThree->id);
  CHECK(choice->overruled == std::vector<Overruled>{{epoch(8), others->id}});
  CHECK(choice->attempt.number == 9);
}

TEST_CASE("an attempt is over that did not know the last epoch known active [safety rule 32]") {
  Scene scene;
  const MemberSetPtr others = shared(set_of(2, {3, 4, 5}, kThree->id));
  scene.member(1, 7, kThree);
  scene.member(2, 6, kThree).record->attempts = {attempt(8, others, epoch(6), kThree)};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->unrefuted.empty());
  CHECK(choice->basis->set->id == kThree->id);
}

TEST_CASE("only a node that is alone can settle a full record [safety rule 20]") {
  const auto choose_after_crashes = [](Ids members, Ids present) {
    const MemberSetPtr set = shared(set_of(1, members));
    Scene scene;
    for (const std::uint32_t node : present) {
      Exchange& told = scene.member(node, 7, set);
      for (std::uint64_t i = 1; i <= kRecordAttemptsMax; ++i)
        told.record->attempts.push_back(attempt(7 + i, set, epoch(7), set));
    }
    return scene.choose();
  };
  const auto alone = choose_after_crashes({1}, {1});
  REQUIRE(alone.has_value());
  CHECK(alone->last_active == epoch(7 + kRecordAttemptsMax));
  CHECK(alone->unrefuted.empty());
  CHECK(alone->attempt.number == 8 + kRecordAttemptsMax);
  CHECK(choose_after_crashes({1, 2}, {1, 2}).error() == NoChoice::record_full);
  CHECK(choose_after_crashes({1, 2}, {1}).error() == NoChoice::no_quorum);
}

TEST_CASE("what a record says is over stays over [safety rule 32]") {
  Scene scene;
  const MemberSetPtr others = shared(set_of(2, {3, 4, 5}, kThree->id));
  const Attempt change = attempt(8, others, epoch(7), kThree);
  scene.member(1, 7, kThree).sets->overruled = {{change.epoch, others->id}};
  scene.member(2, 7, kThree).record->attempts = {change};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->unrefuted.empty());
  CHECK(choice->overruled == std::vector<Overruled>{{epoch(8), others->id}});
}

TEST_CASE("the table of an attempt that is over goes on, and its set does not [safety rule 33]") {
  Scene scene;
  const MemberSetPtr two = shared(set_of(2, {1, 2}, kThree->id));
  Attempt change = attempt(8, two, epoch(7), kThree);
  change.members = {life(1), life(2), life(3)};
  scene.member(1, 7, kThree).record->attempts = {change};
  scene.holds(1, change, false);
  scene.member(2, 7, kThree).record->attempts = {change};  // Was there, and delivered nothing.
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->donor == Label{epoch(8), 0});
  CHECK(choice->basis->set->id == kThree->id);
}

TEST_CASE("a change is tried once, from the set it was made for, and not on top of one in doubt") {
  Scene scene;
  const MemberSetPtr next = shared(set_of(2, {1, 2}, kThree->id));
  const Attempt last = attempt(7, kThree, epoch(6), kThree);
  for (const std::uint32_t node : {1U, 2U, 3U}) {
    scene.member(node, 7, kThree).sets->wanted = next;
    scene.holds(node, last);
  }
  CHECK(scene.choose()->basis->set->id == next->id);

  scene.at(3).sets->overruled = {{epoch(8), next->id}};
  CHECK(scene.choose()->basis->set->id == kThree->id);
  scene.at(3).sets->overruled.clear();

  scene.at(3).record->attempts = {
      attempt(8, shared(set_of(3, {2, 3}, kThree->id)), epoch(7), kThree)};
  scene.at(2).record->attempts = scene.at(3).record->attempts;
  CHECK(scene.choose()->basis->set->version == 3);
  scene.at(2).record->attempts.clear();
  scene.at(3).record->attempts.clear();

  MemberSet stale = *next;
  stale.after = 4711;
  for (const std::uint32_t node : {1U, 2U, 3U}) scene.at(node).sets->wanted = shared(stale);
  CHECK(scene.choose()->basis->set->id == kThree->id);
}

TEST_CASE(
    "the last epoch that anybody knows gives the set, also by a disk without a vote [safety rule "
    "37]") {
  Scene scene;
  const MemberSetPtr next = shared(set_of(2, {2, 3, 4}, kThree->id));
  scene.member(1, 7, kThree);
  scene.member(2, 7, kThree);
  scene.member(5, 8, next).sets->role = RecordRole::removed;
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.member(4, 7, kThree);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->basis->set->id == next->id);
  CHECK(choice->voters == std::vector{life(2), life(4)});
}

TEST_CASE("two clusters in one ring do nothing until they are apart") {
  Scene scene;
  MemberSet other = set_of(1, {4, 5});
  other.founded = epoch(99).ring;
  scene.member(1, 7, kThree);
  scene.member(2, 7, kThree);
  scene.member(4, 9, shared(other));
  CHECK(scene.choose().error() == NoChoice::two_clusters);
}

TEST_CASE("a cluster is founded in the highest format that all founders read") {
  Scene scene;
  for (const std::uint32_t node : {1U, 2U, 3U}) scene.fresh(node);
  CHECK(scene.choose()->basis->set->format == kNewestFormat);
  scene.at(2).sets->reads = kOldestFormat;
  CHECK(scene.choose()->basis->set->format == kOldestFormat);
}

TEST_CASE("a founder that is still listening, or has no record, postpones the founding") {
  Scene scene;
  for (const std::uint32_t node : {1U, 2U, 3U}) scene.fresh(node);
  SUBCASE("listening") {
    scene.at(1).sets->holds_off = true;
  }
  SUBCASE("no record") {
    scene.at(3).sets->has_record = false;
  }
  CHECK(scene.choose().error() == NoChoice::not_all_here);
}

// Three members of a cluster in the newest format, whose last epoch was 7.
struct Current : Scene {
  Current() {
    for (const std::uint32_t node : {1U, 2U, 3U}) member(node, 7, kThree);
  }

  static MemberSetPtr in_format(Format format) {
    MemberSet set = *kThree;
    set.format = format;
    return shared(set);
  }

  bool is_declined() const {
    const auto choice = choose();
    return !choice && choice.error() == NoChoice::declined;
  }

  bool only_third_is_blamed() {
    return !may_cause_decline(at(1)) && !may_cause_decline(at(2)) && may_cause_decline(at(3));
  }
};

TEST_CASE_FIXTURE(Current, "a round with an outdated member is declined [safety rule 143]") {
  SUBCASE("it cannot read the oldest format") {
    at(3).sets->reads = kOldestFormat - 1;
  }
  SUBCASE("it knows no member sets") {
    at(3).sets.reset();
  }
  SUBCASE("its last epoch had no set") {
    at(3).record->last_active = epoch(5);
    at(3).sets->set = nullptr;
  }
  SUBCASE("one of its attempts had no set") {
    at(3).record->attempts = {Attempt{epoch(5), {}}};
  }
  CHECK(is_declined());
  CHECK(only_third_is_blamed());
}

TEST_CASE_FIXTURE(Current, "a round that needs an older format is declined [safety rule 143]") {
  const MemberSetPtr old = in_format(kOldestFormat - 1);
  SUBCASE("the last active epoch has it") {
    at(3).record->last_active = epoch(8);
    at(3).sets->set = old;
  }
  SUBCASE("an attempt in doubt has it") {
    told.erase(life(2));
    at(3).record->attempts = {attempt(8, old, epoch(7), old)};
    fresh(2).sets->store = store(22);
  }
  SUBCASE("the others have migrated the set, but the donor has it") {
    holds(3, attempt(7, old, epoch(6), old), false);
  }
  CHECK(is_declined());
  CHECK(only_third_is_blamed());
}

TEST_CASE_FIXTURE(Current, "a round that needs an unknown format is declined [safety rule 143]") {
  config.reads = kOldestFormat;
  CHECK(is_declined());
}

TEST_CASE_FIXTURE(Current, "a member that has only missed the rise of the format catches up") {
  const MemberSetPtr old = in_format(kOldestFormat - 1);
  at(3).sets->reads = kOldestFormat;
  at(3).record->last_active = epoch(5);
  at(3).sets->set = old;
  holds(3, attempt(5, old, epoch(4), old));
  CHECK(choose()->basis->set == kThree);
}

TEST_CASE_FIXTURE(Current, "every epoch in an EXCHANGE bounds a declined round [safety rule 143]") {
  const Attempt ninth = attempt(9, kThree, epoch(7), kThree);
  SUBCASE("written") {
    at(3).record->attempts = {ninth};
  }
  SUBCASE("delivered") {
    at(3).delivered = {{ninth, false}};
  }
  SUBCASE("void") {
    at(3).sets->overruled = {{ninth.epoch, kThree->id}};
  }
  SUBCASE("the last one of a plain EXCHANGE") {
    at(3).record->last_active = ninth.epoch;
    at(3).sets.reset();
  }
  SUBCASE("the table of a plain EXCHANGE") {
    at(3).table.emplace().label.epoch = ninth.epoch;
    at(3).sets.reset();
  }
  at(2).forgotten = 20;  // Nodes that decline together must not drive each other's numbers up.
  CHECK(highest_possible_attempt(told) == 10);
}

}  // namespace
}  // namespace lockd
