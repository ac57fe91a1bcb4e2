#include <doctest/doctest.h>
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>

#include "lockd/replica/round.h"
#include "tests/unit/lockd/lives.h"
#include "tests/unit/lockd/replica/ideal_evs.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using base::Processor;

RingId ring(std::uint64_t n) {
  return {n, base::NodeId{1}, n * 1000};
}
Epoch epoch(std::uint64_t number, std::uint64_t n) {
  return {number, ring(n)};
}

MemberSetPtr five_members() {
  auto set = std::make_shared<MemberSet>();
  set->format = kNewestFormat;
  set->id = 55;
  set->founded = ring(10);
  for (std::uint32_t node = 1; node <= 5; ++node) {
    Member& member = set->members.emplace_back();
    member.id = base::NodeId{node};
    member.store = store(node);
  }
  return set;
}

// Unless `last` says otherwise, its ring knew that the preceding epoch had been active.
Attempt attempt(std::uint64_t number, std::uint64_t n, std::vector<Processor> members,
                std::optional<Epoch> last = std::nullopt) {
  auto basis = std::make_shared<Basis>();
  basis->set = basis->last_set = five_members();
  basis->last_active = last.value_or(epoch(number - 1, (number - 1) * 10));
  return {epoch(number, n), std::move(members), basis};
}

// A ring of some of five nodes, and what each says.
struct Scene {
  ReplicaConfig config;
  evs::Configuration here;
  Exchanges told;

  Scene() {
    for (std::uint32_t i = 1; i <= 5; ++i) {
      config.nodes.push_back({base::NodeId{i}, 1, false});
    }
    config.self = base::NodeId{1};
    here.id = ring(100);
  }

  // Its record is empty.
  Exchange& founder(std::uint32_t node, std::uint64_t incarnation = 1) {
    here.members.push_back(life(node, incarnation));
    std::sort(here.members.begin(), here.members.end());
    Exchange& exchange = told[life(node, incarnation)];
    exchange.fingerprint = config.fingerprint();
    exchange.lease = 2s;
    exchange.record.emplace();
    exchange.sets.emplace();
    exchange.sets->reads = kNewestFormat;
    exchange.sets->store = store(node);
    exchange.sets->has_record = true;
    return exchange;
  }

  // Its record knows that the first epoch was active.
  Exchange& member(std::uint32_t node, std::uint64_t incarnation = 1) {
    Exchange& exchange = founder(node, incarnation);
    exchange.record->last_active = epoch(1, 10);
    exchange.sets->set = five_members();
    return exchange;
  }

  void member_without_record(std::uint32_t node) {
    Exchange& exchange = founder(node);
    exchange.record.reset();
    exchange.sets->has_record = false;
  }

  base::Result<Choice, NoChoice> choose() const { return lockd::choose(config, here, told); }
};

void holds(Exchange& exchange, const Epoch& of, std::uint64_t chain, bool regular = true) {
  exchange.table.emplace();
  exchange.table->label = {of, chain};
  exchange.sets->labelled = attempt(of.number, of.ring.sequence, {});
  exchange.delivered.push_back({*exchange.sets->labelled, regular});
}

TEST_CASE("nobody ever promised anything: a cold start without a wait") {
  Scene scene;
  for (std::uint32_t node = 1; node <= 5; ++node) scene.founder(node);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK_FALSE(choice->donor.has_value());
  CHECK(choice->attempt == Epoch{1, scene.here.id});
  CHECK(choice->token_base == 1);
  CHECK(choice->cold_lease == 0s);
  CHECK(choice->lease_max == 2s);
  CHECK(choice->holders.size() == 5);
}

TEST_CASE("less than a majority of configured votes chooses nothing") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  CHECK(scene.choose().error() == NoChoice::no_quorum);
}

TEST_CASE("an amnesiac is a member without a vote") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  scene.member_without_record(3);
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.founder(4).sets->store = store(44);
  CHECK(scene.choose().error() == NoChoice::no_quorum);
  scene.member(5);
  CHECK(scene.choose().has_value());
}

TEST_CASE("a member of another configuration stops a founding, but no later round") {
  Scene founding;
  for (std::uint32_t node = 1; node <= 4; ++node) founding.founder(node);
  founding.founder(5).fingerprint ^= 1;
  CHECK(founding.choose().error() == NoChoice::not_all_here);

  Scene later;
  later.member(1);
  later.member(2);
  later.member(3).fingerprint ^= 1;
  CHECK(later.choose().has_value());
}

TEST_CASE("the table of the highest epoch donates, and all of its chain hold it") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 0);
  holds(scene.member(2), epoch(6, 60), 9);
  holds(scene.member(3), epoch(6, 60), 9);
  scene.told.at(life(2)).table->departures = {{life(1), ring(60)}};
  scene.told.at(life(3)).table->departures = {{life(1), ring(60)}};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->donor == Label{epoch(6, 60), 9});
  CHECK(choice->holders == std::vector{life(2), life(3)});
  CHECK(choice->departures == std::vector<Departure>{{life(1), ring(60)}});
  CHECK(choice->attempt.number == 7);
}

TEST_CASE("an older table never donates for an epoch that is known [safety rule 17]") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 0);
  scene.member(2).record->last_active = epoch(6, 60);
  scene.member(3);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK_FALSE(choice->donor.has_value());
}

TEST_CASE(
    "of two chains of one epoch that with more votes donates, then that with the lower node") {
  Scene scene;
  holds(scene.member(1), epoch(6, 60), 1);
  holds(scene.member(2), epoch(6, 60), 2);
  holds(scene.member(3), epoch(6, 60), 2);
  CHECK(scene.choose()->donor == Label{epoch(6, 60), 2});
  CHECK(scene.choose()->holders == std::vector{life(2), life(3)});
  holds(scene.member(4), epoch(6, 60), 1);
  CHECK(scene.choose()->donor == Label{epoch(6, 60), 1});
}

TEST_CASE(
    "a member of an attempt that did not deliver its ACTIVATE refutes it, and the table before it "
    "stands") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  scene.member(2).record->attempts = {attempt(6, 60, {life(1), life(2), life(3)})};
  scene.member(3);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->refuted == 1);
  CHECK(choice->donor == Label{epoch(5, 50), 3});
  CHECK(choice->attempt.number == 7);  // The number is used up all the same.
  CHECK(choice->last_active == epoch(5, 50));
  CHECK(choice->unrefuted.empty());
}

TEST_CASE("an attempt that nobody can refute counts as active [safety rule 15]") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  // Member 2 was in the attempt in an earlier life; 1 was not in it.
  scene.member(2, 2).record->attempts = {attempt(6, 60, {life(2, 1), life(3), life(4)})};
  scene.member(3, 7);
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->refuted == 0);
  CHECK_FALSE(choice->donor.has_value());
}

TEST_CASE("only a member of that ring refutes: two attempts can have one number [safety rule 15]") {
  Scene scene;
  // {1,2,3} tried 6 in ring 60; {3,4,5} in ring 61, which became active. 3 has restarted.
  holds(scene.member(1), epoch(5, 50), 3);
  scene.told.at(life(1)).record->attempts = {attempt(6, 60, {life(1), life(2), life(3)})};
  holds(scene.member(2), epoch(5, 50), 3);
  scene.member(3, 2).record->attempts = {attempt(6, 61, {life(3), life(4), life(5)})};
  const auto choice = scene.choose();
  REQUIRE(choice.has_value());
  CHECK(choice->refuted == 1);
  CHECK_FALSE(choice->donor.has_value());
  CHECK(choice->unrefuted.back().epoch == epoch(6, 61));
}

TEST_CASE(
    "who delivered the ACTIVATE does not refute, though only in a transitional configuration") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  const Attempt six = attempt(6, 60, {life(1), life(2), life(4)});
  scene.told.at(life(1)).delivered.push_back({six, false});
  scene.member(2, 2).record->attempts = {six};
  scene.member(3);
  CHECK_FALSE(scene.choose()->donor.has_value());
}

TEST_CASE("an epoch known active is refuted by nobody") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  const Attempt six = attempt(6, 60, {life(1), life(2), life(3)});
  scene.member(2).delivered.push_back({six, true});
  scene.member(3);
  const auto choice = scene.choose();
  CHECK_FALSE(choice->donor.has_value());
  CHECK(choice->last_active == epoch(6, 60));
}

TEST_CASE("a complete table makes its own label stand [safety rule 18]") {
  Scene scene;
  const Attempt six = attempt(6, 60, {life(1), life(2), life(3)});
  holds(scene.member(1), epoch(6, 60), 3, false);
  holds(scene.member(2), epoch(6, 60), 3, false);
  scene.told.at(life(1)).delivered = {{six, false}};
  scene.told.at(life(2)).delivered = {{six, false}};
  scene.member(3).record->attempts = {six};  // Was there, delivered nothing.
  const auto choice = scene.choose();
  CHECK(choice->refuted == 1);  // The table outlives its attempt [safety rule 33].
  CHECK(choice->donor == Label{epoch(6, 60), 3});
}

TEST_CASE("a processor that forgot which ACTIVATEs it delivered refutes none of them") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  scene.member(2, 2).record->attempts = {attempt(6, 60, {life(2, 1), life(3)})};
  scene.member(3).forgotten = 6;
  CHECK_FALSE(scene.choose()->donor.has_value());
}

TEST_CASE("voters write every attempt that still stands besides their own [safety rule 20]") {
  Scene scene;
  scene.member(1).record->last_active = epoch(4, 40);
  scene.told.at(life(1)).record->attempts = {attempt(5, 50, {life(4)})};
  scene.member(2).record->attempts = {attempt(3, 30, {life(4)}),
                                      attempt(6, 60, {life(5)}, epoch(4, 40))};
  scene.member(3);
  const auto choice = scene.choose();
  CHECK(choice->last_active == epoch(4, 40));
  CHECK(choice->unrefuted == std::vector{attempt(5, 50, {life(4)}), attempt(6, 60, {life(5)})});
}

TEST_CASE("nothing is attempted when a record has no room for one more attempt") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  Exchange& third = scene.member(3);
  for (std::uint64_t i = 1; i < kRecordAttemptsMax; ++i) {
    third.record->attempts.push_back(attempt(1 + i, i, {life(4)}, epoch(1, 10)));
  }
  CHECK(scene.choose().has_value());
  scene.told.at(life(2)).record->attempts = {attempt(100, 60, {life(5)}, epoch(1, 10))};
  CHECK(scene.choose().error() == NoChoice::record_full);
}

TEST_CASE("fencing tokens begin above every ceiling and the donor's counter [safety rule 22]") {
  Scene scene;
  holds(scene.member(1), epoch(5, 50), 3);
  scene.told.at(life(1)).table->next_token = 70;
  scene.member(2).record->token_ceiling = 200;
  scene.member_without_record(3);
  scene.member(4).record->token_ceiling = 90;
  CHECK(scene.choose()->token_base == 201);
  scene.told.at(life(1)).table->next_token = 300;
  CHECK(scene.choose()->token_base == 301);
}

TEST_CASE(
    "a cold start waits for the longest lease on record; the next one for those of the members "
    "too") {
  Scene scene;
  scene.member(1).record->lease_max = 7s;
  scene.member(2).lease = 9s;
  scene.member(3);
  CHECK(scene.choose()->cold_lease == 7s);
  CHECK(scene.choose()->lease_max == 9s);
}

Round round_of(const Scene& scene) {
  Round round(scene.config, scene.here);
  for (const auto& [processor, exchange] : scene.told) {
    round.add(processor, Exchange(exchange));
  }
  return round;
}

TEST_CASE("an ACTIVATE needs a majority of votes that have written") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  scene.member(3);
  scene.member(4);
  Round round = round_of(scene);
  REQUIRE(round.choice() != nullptr);
  round.add(life(1), Persisted{1});
  round.add(life(2), Persisted{1});
  CHECK_FALSE(round.proposal().has_value());
  round.add(life(3), Persisted{2});  // Another base: of another round [safety rule 22].
  round.add(life(5), Persisted{1});  // No member.
  CHECK_FALSE(round.proposal().has_value());
  round.add(life(3), Persisted{1});
  REQUIRE(round.proposal().has_value());
  CHECK(round.proposal()->voters == std::vector{life(1), life(2), life(3)});
  round.add(life(4), Persisted{1});
  REQUIRE(round.proposal().has_value());
  CHECK(round.valid(*round.proposal()));
}

TEST_CASE("an ACTIVATE that differs from the choice, or counts who has not written, is none") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  scene.member(3);
  Round round = round_of(scene);
  round.add(life(1), Persisted{1});
  round.add(life(2), Persisted{1});
  round.add(life(3), Persisted{1});
  const Activate right = *round.proposal();
  CHECK(round.valid(right));
  Activate wrong = right;
  wrong.number += 1;
  CHECK_FALSE(round.valid(wrong));
  wrong = right;
  wrong.token_base += 1;
  CHECK_FALSE(round.valid(wrong));
  wrong = right;
  wrong.donor = Label{};
  CHECK_FALSE(round.valid(wrong));
  wrong = right;
  wrong.set.id += 1;
  CHECK_FALSE(round.valid(wrong));
  wrong = right;
  wrong.voters = {life(1), life(2), life(4)};
  CHECK_FALSE(round.valid(wrong));
  wrong.voters = {life(1), life(1), life(1)};
  CHECK_FALSE(round.valid(wrong));
  wrong.voters = {life(1), life(2)};
  CHECK_FALSE(round.valid(wrong));
}

TEST_CASE("a round concludes with the last member's first word, and only members have one") {
  Scene scene;
  scene.member(1);
  scene.member(2);
  scene.member(3);
  Round round(scene.config, scene.here);
  CHECK_FALSE(round.add(life(1), Exchange(scene.told.at(life(1)))));
  CHECK_FALSE(round.add(life(1), Exchange(scene.told.at(life(1)))));
  CHECK_FALSE(round.add(life(4), Exchange(scene.told.at(life(1)))));
  CHECK_FALSE(round.add(life(2), Exchange(scene.told.at(life(2)))));
  CHECK(round.choice() == nullptr);
  CHECK(round.add(life(3), Exchange(scene.told.at(life(3)))));
  CHECK(round.choice() != nullptr);
}

}  // namespace
}  // namespace lockd

// How replicas become an active primary component, and how not.
namespace lockd::test {
namespace {

// The members of a new ring write their attempt at an epoch, and have not heard of each other's.
void write_attempt(World& world, const std::vector<std::uint32_t>& members) {
  world.install(members);
  world.order(members.front());
  for (const std::uint32_t member : members) {
    world.deliver(member);
  }
  for (const std::uint32_t member : members) {
    world.write(member);
  }
}

using namespace std::chrono_literals;

// A majority without a table starts cold at once.
void without_table_wait(ReplicaConfig& config) {
  config.table_wait = 0s;
}

std::uint64_t epoch_number(World& world, std::uint32_t node) {
  const std::optional<Epoch> epoch = world.replica(node).status(world.now(world[node])).epoch;
  return epoch ? epoch->number : 0;
}

bool in_log(const IdealRing& ring, std::size_t kind) {
  return std::any_of(ring.log.begin(), ring.log.end(), [&](const IdealRing::Message& message) {
    return decode_ring_message(message.payload)->body.index() == kind;
  });
}
constexpr std::size_t kPersisted = 1;
constexpr std::size_t kActivate = 2;

TEST_CASE("three fresh nodes become active, and a client takes a lock") {
  World world(3);
  world.start_all();
  world.settle();
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    CHECK(phase(world, node) == ReplicaPhase::active);
    CHECK(world.replica(node).statistics().activations == 1);
    CHECK(world.replica(node).statistics().cold_starts == 1);
  }
  TestSession session = open(world, 2);
  world.run(100ms);
  const RequestId lock = acquire(world, 2, session, "k");
  world.settle();
  CHECK(granted(world[2], session, lock).has_value());
  CHECK(world.replica(2).lease_left(world.now(world[2])) > 1700ms);
  CHECK(world.replica(2).lease_left(world.now(world[2]), session.id, session.generation) > 1700ms);
  CHECK(world.replica(1).lease_left(world.now(world[1]), session.id, session.generation) == 0s);
}

TEST_CASE("a minority does nothing, and says so") {
  World world(5);
  world.found({1, 2});
  world.install({1, 2});
  world.run(5s);
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
  CHECK(world.replica(1).table() == nullptr);
  CHECK(world.replica(1).status(world.now(world[1])).votes_present == 2);
  CHECK(world.replica(1).status(world.now(world[1])).votes_needed == 3);
  CHECK_FALSE(world.replica(1).lease_deadline().has_value());
}

TEST_CASE(
    "nothing is active before a majority has written, nor said to be written before it is [safety "
    "rule "
    "21]") {
  World world(3);
  world.found();
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    world[node].disk_stuck = true;
  }
  world.install({1, 2, 3});
  world.run(5s);
  CHECK_FALSE(in_log(*world[1].ring, kPersisted));
  CHECK_FALSE(in_log(*world[1].ring, kActivate));
  world[2].disk_stuck = false;
  world.run(5s);
  CHECK(in_log(*world[1].ring, kPersisted));
  CHECK_FALSE(in_log(*world[1].ring, kActivate));
  world[3].disk_stuck = false;
  world.run(1s);
  CHECK(phase(world, 1) == ReplicaPhase::active);
}

TEST_CASE("a voter that can not write in time is an observer: it holds the table and has no vote") {
  World world(3);
  world.found();
  world[3].disk_stuck = true;
  world.install({1, 2, 3});
  world.run(100ms);
  CHECK_FALSE(world.replica(3).status(world.now(world[3])).observer);
  world.run(1s);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(phase(world, 3) == ReplicaPhase::active);
  CHECK(world.replica(3).status(world.now(world[3])).observer);
  CHECK(world.replica(3).statistics().observers == 1);
  CHECK_FALSE(world.replica(1).status(world.now(world[1])).observer);
}

TEST_CASE("an amnesiac has no vote, though it counts as a member [safety rule 23]") {
  World world(3);
  world.found();
  world.crash(1);
  world[1].disk.reset();
  world.start(1);
  const std::uint64_t refused = world.replica(2).statistics().amnesiacs_refused;
  world.install({1, 2});
  world.run(3s);
  CHECK(phase(world, 2) == ReplicaPhase::inactive);
  CHECK(world.replica(1).status(world.now(world[1])).amnesiac);
  CHECK(world.replica(2).statistics().amnesiacs_refused > refused);
  world.install({1, 2, 3});
  world.run(3s);
  CHECK(phase(world, 2) == ReplicaPhase::active);
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK_FALSE(world[1].disk.has_value());
}

TEST_CASE("the record says attempted before the epoch is active, and active soon after") {
  World world(3);
  world.start_all();
  world.settle();
  CHECK(world[1].disk->last_active.number == 1);
  CHECK(world[1].disk->attempts.empty());
  world.install({1, 2});
  for (const std::uint32_t node : {1u, 2u}) {
    world[node].disk_stuck = true;
  }
  world.settle();
  world[1].disk_stuck = false;
  world.write(1);
  CHECK(world[1].disk->last_active.number == 1);
  REQUIRE(world[1].disk->attempts.size() == 1);
  CHECK(world[1].disk->attempts[0].epoch.number == 2);
  CHECK(world[1].disk->attempts[0].members.size() == 2);
}

TEST_CASE("a late write of an attempt never lands on that of a newer one [safety rule 22]") {
  World world(3);
  world.found();
  world[1].disk_stuck = true;
  world.install({1, 2, 3});
  world.settle();
  REQUIRE(world[1].writing.has_value());
  const RingId first = world[1].writing->record.attempts.back().epoch.ring;
  world.install({1, 2});
  world.settle();
  // Still the old one, alone; the newer waits for it.
  CHECK(world[1].writing->record.attempts.back().epoch.ring == first);
  world[1].disk_stuck = false;
  world.settle();
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(world[1].disk->last_active.ring == world[1].ring->configuration.id);
}

TEST_CASE("a write that failed leaves no PERSISTED behind") {
  World world(3);
  world.found();
  world[1].disk_stuck = true;
  world[3].disk_stuck = true;
  world.install({1, 2, 3});
  world.settle();
  REQUIRE(world[1].writing.has_value());
  world.replica(1).handle_record_written(world.now(world[1]), world[1].writing->id, false);
  world[1].writing.reset();
  world.attend(world[1]);
  world.run(3s);
  CHECK(phase(world, 2) == ReplicaPhase::activating);

  // The next one goes into the same slot: the other holds what is durable for certain.
  world.install({1, 2, 3});
  world.settle();
  REQUIRE(world[1].writing.has_value());
  CHECK(slot_of(world[1].writing->record.generation) != slot_of(world[1].disk->generation));
  world[1].disk_stuck = false;
  world.run(1s);
  CHECK(phase(world, 2) == ReplicaPhase::active);
}

TEST_CASE(
    "a command ordered before the ACTIVATE of its ring, or in another ring, is ignored by all "
    "[safety rule 49]") {
  World world(3);
  world.start_all();
  // Straight into the log, as a confused sender might.
  const RingId ring = world[1].ring->configuration.id;
  const Command purge{ring, Purge{}};
  world[1].ring->log.push_back({world[1].self, encode(RingMessage{ring, Ordered{0, purge}})});
  const RingId other{1, NodeId{1}, 1};
  world.settle();
  world[1].ring->log.push_back(
      {world[1].self, encode(RingMessage{other, Ordered{0, Command{other, Purge{}}}})});
  world.settle();
  CHECK(world.replica(2).statistics().before_activate_ignored == 1);
  CHECK(world.replica(2).statistics().foreign_ring_ignored == 1);
  CHECK(world.replica(2).statistics().applied == 4);  // Three NODE_PRESENT and a COLD_END.
}

TEST_CASE("commands under way when the ring changes are sent again, and applied once") {
  World world(3);
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  const RequestId lock = acquire(world, 1, session, "k");
  world.install({1, 2, 3});
  world.settle();
  CHECK(granted(world[1], session, lock).has_value());
  CHECK(world.replica(1).table()->counts().locks == 1);

  // Numbered, but delivered by nobody before the ring broke, and lost with it.
  const RequestId second = acquire(world, 1, session, "l");
  world.order(1);
  world.install({1, 2, 3}, {{1, {0, SIZE_MAX}}});
  world.settle();
  CHECK(granted(world[1], session, second).has_value());
  CHECK(world.replica(1).table()->counts().locks == 2);
}

TEST_CASE("a submit is refused when too many are under way, and taken when they are through") {
  World world(3, [](ReplicaConfig& config) { config.commands_max = 3; });
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  for (int i = 0; i < 3; ++i) {
    acquire(world, 1, session, "k" + std::to_string(i));
  }
  const base::Result<void, SubmitError> refused =
      world.replica(1).submit(world.now(world[1]), Close{session.id, session.generation});
  REQUIRE_FALSE(refused.has_value());
  CHECK(refused.error() == SubmitError::try_again);
  world.settle();
  CHECK(world.replica(1)
            .submit(world.now(world[1]), Close{session.id, session.generation})
            .has_value());
}

TEST_CASE("a failed attempt wipes no table: who was there and delivered nothing refutes it") {
  World world(3);
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  const RequestId lock = acquire(world, 1, session, "k");
  world.settle();
  const Token token = *granted(world[1], session, lock);

  // {1,2} write attempt 2; the ring breaks before ACTIVATE.
  write_attempt(world, {1, 2});
  CHECK(world[1].disk->attempts.size() == 1);
  world.install({1, 2, 3});
  world.settle();
  CHECK(epoch_number(world, 1) == 3);
  CHECK(world.replica(1).statistics().attempts_refuted == 1);
  REQUIRE(world.replica(1).table()->find_lock(session.id, lock).has_value());
  CHECK(world.replica(1).table()->find_lock(session.id, lock)->token == token);
}

TEST_CASE(
    "an attempt whose members all restarted may have been active: cold start [safety rule 15]") {
  World world(3);
  world.start_all();
  world.settle();
  world.install({1, 2});
  world.settle();
  CHECK(epoch_number(world, 1) == 2);
  world.crash(1);
  world.crash(2);
  world.start(1);
  world.start(2);
  world.install({1, 2, 3});
  world.settle();
  // 3 holds table 1, which is older than what may have been told in 2.
  CHECK(world.replica(3).statistics().cold_starts == 2);
  CHECK(world.replica(3).table()->cold().has_value());
  CHECK(world.replica(3).table()->counts().sessions == 0);
}

TEST_CASE("the record does not forget an attempt that may have been active [safety rule 20]") {
  World world(3, without_table_wait);
  world.start_all();
  world.settle();
  open(world, 3);
  // {1,2} are active in 2, where locks are told; both restart before they could write that it was
  // active.
  world.install({1, 2});
  for (const std::uint32_t node : {1u, 2u}) {
    world.order(node);
    world.deliver(node);
  }
  world.deliver(1);
  world.write(1);
  world.write(2);
  for (int i = 0; i < 4; ++i) {
    for (const std::uint32_t node : {1u, 2u}) {
      world[node].disk_stuck = true;
      world.order(node);
      world.deliver(1);
      world.deliver(2);
    }
  }
  CHECK(phase(world, 1) == ReplicaPhase::active);
  CHECK(epoch_number(world, 1) == 2);
  world.crash(1);
  world.crash(2);
  world[1].disk_stuck = world[2].disk_stuck = false;
  world.start(1);
  world.start(2);
  // A cold attempt 3 is written by both, and breaks.
  write_attempt(world, {1, 2});
  CHECK(world[1].disk->attempts.size() == 2);
  world.install({1, 2, 3});
  world.settle();
  CHECK(world.replica(3).table()->counts().sessions == 0);
  CHECK(world.replica(3).statistics().cold_starts == 2);
}

TEST_CASE(
    "a total restart begins cold, with tokens above all that were told, and grants after the "
    "wait") {
  World world(3);
  world.start_all();
  world.settle();
  TestSession session = open(world, 1);
  const RequestId lock = acquire(world, 1, session, "k");
  world.settle();
  const Token before = *granted(world[1], session, lock);
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    world.crash(node);
  }
  const Duration crashed = world.true_time();
  world.start_all();
  world.settle();
  CHECK(world.replica(1).status(world.now(world[1])).cold);
  TestSession next = open(world, 2);
  const RequestId again = acquire(world, 2, next, "k");
  world.run(1900ms);
  CHECK_FALSE(granted(world[2], next, again).has_value());
  world.run(400ms);
  REQUIRE(granted(world[2], next, again).has_value());
  CHECK(*granted(world[2], next, again) > before);
  CHECK(world.true_time() - crashed >= 2s);
}

TEST_CASE("cold is in the table: a change of ring does not end it early [safety rule 51]") {
  World world(3);
  world.start_all();
  world.settle();
  open(world, 1);
  for (const std::uint32_t node : {1u, 2u, 3u}) {
    world.crash(node);
  }
  world.start_all();
  world.settle();
  world.run(300ms);
  world.install({1, 2});
  world.settle();
  TestSession next = open(world, 2);
  const RequestId lock = acquire(world, 2, next, "k");
  world.run(1s);
  CHECK(world.replica(2).table()->cold().has_value());
  CHECK_FALSE(granted(world[2], next, lock).has_value());
  // The wait goes on where it began, in the first ring.
  world.run(1s);
  CHECK_FALSE(world.replica(2).table()->cold().has_value());
  CHECK(granted(world[2], next, lock).has_value());
}

TEST_CASE(
    "a node that has been up for days counts a cold start from the cold ring [safety rule 52]") {
  World world(5, without_table_wait);
  world.found({4, 5});
  world.install({4, 5});
  world.run(10s);
  TestSession session = open(world, 2);
  const RequestId lock = acquire(world, 2, session, "k");
  world.settle();
  REQUIRE(granted(world[2], session, lock).has_value());
  world.crash(1);
  world.start(1);
  world.install({1, 4, 5});
  world.settle();
  CHECK(world.replica(4).table()->cold().has_value());
  world.run(1900ms);
  CHECK(world.replica(4).table()->cold().has_value());
  world.run(300ms);
  CHECK_FALSE(world.replica(4).table()->cold().has_value());
}

TEST_CASE(
    "a witness keeps the table: what it heard is not lost with the last other holder [safety rule "
    "26]") {
  World world(3, [](ReplicaConfig& config) { config.nodes[2].witness = true; });
  world.start_all();
  world.settle();
  world.install({2, 3});
  world.settle();
  TestSession session = open(world, 2);
  const RequestId lock = acquire(world, 2, session, "k");
  world.settle();
  world.crash(2);
  world.install({1, 3});
  world.run(100ms);
  REQUIRE(world.replica(1).table() != nullptr);
  CHECK(world.replica(1).table()->find_lock(session.id, lock).has_value());
  CHECK(world.replica(1).statistics().snapshots_loaded == 1);
}

TEST_CASE("founders with other votes attempt nothing, and say why") {
  World world(3);
  world[3].config.nodes[0].votes = 2;
  world.start_all();
  world.settle();
  CHECK(phase(world, 1) == ReplicaPhase::inactive);
  CHECK(world.replica(1).status(world.now(world[1])).not_founded);
  CHECK(world.replica(1).status(world.now(world[1])).lists_differ);
}

TEST_CASE("bytes that are no message are counted and dropped by all alike") {
  World world(3);
  world.start_all();
  world.settle();
  world[1].ring->log.push_back({world[1].self, Buffer(20)});
  world[1].ring->log.push_back({world[1].self, Buffer{}});
  world.settle();
  CHECK(world.replica(1).statistics().malformed == 2);
  CHECK(phase(world, 1) == ReplicaPhase::active);
}

}  // namespace
}  // namespace lockd::test
