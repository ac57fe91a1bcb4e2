// Who comes late to a use that a death broke; and what there is for each user.
#include <doctest/doctest.h>

#include "tests/unit/barrier/requests.h"

namespace barrier {
namespace {

struct LateTable : Table {
  explicit LateTable(const Limits& of = {}) : Table(of), limits(of) {}

  // Its image is read back as the same.
  bool reloads() const {
    const auto loaded = Table::deserialize(image_of(*this), limits);
    return loaded && loaded->digest() == digest() && image_of(*loaded) == image_of(*this);
  }

  std::size_t late(std::string_view name) const {
    const auto view = find(named(name));
    return view ? view->late : 0;
  }

  Limits limits;
};

// Of four parties 1 and 2 have arrived, and 2 has died.
LateTable broken(bool auto_delete = true, std::uint32_t parties = 4) {
  LateTable table;
  create(table, "b", of_count(parties), {}, auto_delete);
  arrive(table, "b", 1, 2);
  arrive(table, "b", 2, 2);
  REQUIRE(end(table, 2) == "ended 1/2 g1");
  return table;
}

std::string create_as(Table& table, std::string_view name, const User& user, bool has_room = true) {
  Effects effects;
  table.create({by(1, 1), named(name), of_count(2), false, 0, {}, user, has_room}, effects);
  return text(effects);
}

}  // namespace

TEST_CASE("who comes late to a fixed barrier that a death broke is told so, and then takes part") {
  LateTable table = broken();
  CHECK(table.late("b") == 2);
  CHECK(table.reloads());
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, ended 3/2 g2");
  CHECK(text(table, 2) == "participant died 3 lost 2");
  CHECK(arrive(table, "b", 1, 3) == "arrived 1/3 g3, opened g3");
  CHECK(arrive(table, "b", 3, 3) == "arrived 3/3 g3");
  CHECK(table.reloads());
  CHECK(arrive(table, "b", 4, 2) == "arrived 4/2 g4, ended 4/2 g4");
  CHECK(table.late("b") == 0);
  CHECK(arrive(table, "b", 4, 3) == "arrived 4/3 g3");
  CHECK(arrive(table, "b", 5, 2) ==
        "arrived 5/2 g3, ended 1/3 g3, ended 3/3 g3, ended 4/3 g3, ended 5/2 g3");
  CHECK(!table.find(named("b")));
  CHECK(table.reloads());
}

TEST_CASE("a break is forgotten with the last who was told of it") {
  LateTable table = broken();
  arrive(table, "b", 3, 2);
  end(table, 1);
  CHECK(table.late("b") == 1);
  CHECK(table.reloads());
  end(table, 3);
  CHECK(!table.find(named("b")));
  CHECK(table.sessions().empty());
}

TEST_CASE("a kept barrier stays when its break is forgotten") {
  LateTable table = broken(false);
  end(table, 1);
  CHECK(table.find(named("b")));
  CHECK(table.late("b") == 0);
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, opened g2");
}

TEST_CASE("of a dynamic barrier exactly those members come late who had not arrived") {
  LateTable table;
  const Config config = of_members(Unit::session, OnDeath::break_it);
  create(table, "b", config, of_sessions(1, {1, 2, 3, 4}), true);
  arrive(table, "b", 1, 2);
  CHECK(end(table, 2) == "ended 1/2 g1");
  CHECK(table.late("b") == 2);
  members(table, of_sessions(2, {1, 3, 4, 5}));
  CHECK(table.reloads());
  CHECK(arrive(table, "b", 5, 2) == "arrived 5/2 g2, opened g2");
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g3, ended 3/2 g3");
  CHECK(withdraw(table, "b", 5, 3, 2) == "done 5/3");
  SUBCASE("and who leaves need not hear of it") {
    CHECK(members(table, of_sessions(3, {1, 3, 5})) == "");
  }
  SUBCASE("nor does who dies") {
    end(table, 4);
  }
  CHECK(table.late("b") == 0);
  CHECK(table.reloads());
}

TEST_CASE("where nodes are counted, a node is told once, and none that was there") {
  LateTable table;
  Config config = of_count(3);
  config.unit = Unit::node;
  create(table, "b", config, of_nodes(1, {1, 2, 3}), true);
  arrive_at(table, "b", 1, 2, 1);
  arrive_at(table, "b", 2, 2, 2);
  CHECK(end(table, 2) == "ended 1/2 g1");
  CHECK(table.late("b") == 1);
  CHECK(arrive_at(table, "b", 12, 2, 2) == "arrived 12/2 g2, opened g2");
  CHECK(arrive_at(table, "b", 3, 2, 3) == "arrived 3/2 g3, ended 3/2 g3");
  CHECK(arrive_at(table, "b", 13, 2, 3) == "arrived 13/2 g2");
}

TEST_CASE("member nodes that had not arrived when one failed are told when they come") {
  LateTable table;
  const Config config = of_members(Unit::node, OnDeath::break_it);
  create(table, "b", config, of_nodes(1, {1, 2, 3, 4}), true);
  arrive(table, "b", 1, 2);
  CHECK(members(table, of_nodes(2, {1, 3, 4}), {2}) == "ended 1/2 g1");
  CHECK(table.late("b") == 2);
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, ended 3/2 g2");
  CHECK(text(table, 2) == "participant died 3 lost node 2");
  CHECK(table.reloads());
  CHECK(members(table, of_nodes(3, {1, 3}), {4}) == "");
  CHECK(!table.find(named("b")));
}

TEST_CASE("time-outs and cancels are not told to who comes later") {
  LateTable table;
  create(table, "b", of_count(3));
  arrive(table, "b", 1, 2);
  time_out(table, 1);
  CHECK(arrive(table, "b", 2, 2) == "arrived 2/2 g2, opened g2");
  cancel(table, "b");
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g3, opened g3");
}

TEST_CASE("who is late is told though all the others are back and wait for those inside") {
  LateTable table;
  create(table, "b", with_two_steps(of_count(2)));
  arrive(table, "b", 1, 2);
  arrive(table, "b", 2, 2);
  leave(table, 1, 1, 3);
  arrive(table, "b", 1, 4);
  CHECK(end(table, 2) == "ended 1/3 g1 leave");
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, ended 1/4 g2, ended 3/2 g2");
}

TEST_CASE("a later break takes the place of an earlier one") {
  LateTable table = broken();
  arrive(table, "b", 3, 2);
  arrive(table, "b", 1, 3);
  arrive(table, "b", 3, 3);
  CHECK(end(table, 3) == "ended 1/3 g3");
  CHECK(table.late("b") == 2);
  CHECK(arrive(table, "b", 4, 2) == "arrived 4/2 g4, ended 4/2 g4");
  CHECK(text(table, 4) == "participant died 4 lost 3");
  CHECK(table.reloads());
}

TEST_CASE("a barrier that is there for late parties alone is in nobody's way") {
  LateTable table = broken();
  SUBCASE("one that is created otherwise takes its place") {
    CHECK(create(table, "b", of_count(2)) == "done 1/1");
    CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, opened g2");
  }
  SUBCASE("but not by an arrival that is refused") {
    const Config config = of_members(Unit::session, OnDeath::break_it);
    const Arrive first{by(3, 2), node(3), named("b"), {}, {}, true};
    Effects effects;
    table.create({first.by, first.name, config, true, 0, {}, {}, true, &first}, effects);
    CHECK(text(effects) == "refused 3/2: not member");
    CHECK(table.late("b") == 2);
  }
  SUBCASE("one that is created alike has the settings of who comes next") {
    const User user{base::NodeId{3}, 7};
    Effects effects;
    table.arrive({by(1, 3), node(1), named("b"), {}, Renewal{false, 50, user}, true}, effects);
    const auto view = table.find(named("b"));
    CHECK(!view->auto_delete);
    CHECK(view->patience == 50);
    CHECK(view->owner == user);
    CHECK(view->late == 2);
    CHECK(table.barriers_of(user) == 1);
  }
  SUBCASE("it can be deleted") {
    CHECK(remove(table, "b") == "done 9/98");
    CHECK(table.sessions() == std::vector{session(1)});
  }
  SUBCASE("other parties are another use") {
    CHECK(change(table, "b", Attribute::parties, 3) == "done 9/97");
    CHECK(table.late("b") == 0);
  }
  CHECK(table.reloads());
}

TEST_CASE("so many late parties are remembered; of one user's barriers no more than are left") {
  Limits limits;
  limits.places = 16;
  LateTable table(limits);
  const auto break_one = [&](std::string_view name, std::uint32_t uid) {
    Effects effects;
    const User user{base::NodeId{1}, uid};
    table.create({by(1, 1), named(name), of_count(5), false, 0, {}, user, true}, effects);
    const std::uint64_t dies = 100 + table.next_generation();
    arrive(table, name, 1, dies);
    arrive(table, name, dies, 2);
    end(table, dies);
    acknowledge(table, 1, table.next_generation() - 1);
    return table.late(name) > 0;
  };
  CHECK(break_one("a", 1));
  CHECK(break_one("b", 1));
  CHECK(!break_one("c", 1));
  CHECK(break_one("d", 2));
  CHECK(table.reloads());
}

TEST_CASE("who has created a barrier is remembered, and lockspaces have no limit") {
  Limits limits;
  limits.barriers = 3;
  LateTable table(limits);
  const User user{base::NodeId{2}, 1000};
  CHECK(create_as(table, "a", user) == "done 1/1");
  CHECK(create_as(table, "b", user) == "done 1/1");
  CHECK(table.find(named("b"))->owner == user);
  CHECK(table.barriers_of(user) == 2);
  CHECK(create_as(table, "c", user, false) == "refused 1/1: too many barriers");
  CHECK(create_as(table, "a", user, false) == "done 1/1");
  Effects effects;
  table.create({by(1, 1), {"other", "a"}, of_count(2), false, 0, {}, {}, true}, effects);
  CHECK(text(effects) == "done 1/1");
  CHECK(create_as(table, "d", user) == "refused 1/1: too many barriers");
  CHECK(table.reloads());
  remove(table, "a");
  CHECK(table.barriers_of(user) == 1);
}

TEST_CASE("an outcome counts whole on each account that it is kept on") {
  LateTable table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2, "four");
  CHECK(table.held_by({session(1)}).places == 1);
  CHECK(table.held_by({session(1)}).bytes == 4);
  arrive(table, "b", 2, 2, "two");
  acknowledge(table, 1, 1);
  CHECK(table.held_by({session(1)}).places == 0);
  CHECK(table.held_by({session(1), session(2)}).places == 2);
  CHECK(table.held_by({session(2)}).bytes == 7);
}

TEST_CASE("an image of another version is refused") {
  base::Buffer image = image_of(Table());
  image.front() = std::byte{1};
  CHECK(!Table::deserialize(image));
}

}  // namespace barrier
