// Barriers are created, changed and removed, within limits.
#include <doctest/doctest.h>

#include "tests/unit/barrier/requests.h"

namespace barrier {
namespace {

TEST_CASE("a barrier is created once, and again only alike") {
  Table table;
  CHECK(create(table, "b", of_count(2)) == "done 1/1");
  CHECK(create(table, "b", of_count(2)) == "done 1/1");
  CHECK(create(table, "b", of_count(3)) == "refused 1/1: different");
  CHECK(create(table, "b", with_two_steps(of_count(2))) == "refused 1/1: different");
  CHECK(table.barriers() == 1);
}

TEST_CASE("names and configurations that are none are refused") {
  Table table;
  CHECK(create(table, "", of_count(2)) == "refused 1/1: bad name");
  CHECK(create(table, std::string(256, 'x'), of_count(2)) == "refused 1/1: bad name");
  CHECK(create(table, std::string(255, 'x'), of_count(2)) == "done 1/1");
  CHECK(create(table, "b", of_count(2, OnDeath::shrink)) == "refused 1/1: bad config");
  CHECK(create(table, "b", of_count(5000)) == "refused 1/1: bad config");
  CHECK(arrive(table, "b", 1, 2) == "refused 1/2: unknown barrier");
  CHECK(cancel(table, "b") == "refused 9/99: unknown barrier");
  CHECK(remove(table, "b") == "refused 9/98: unknown barrier");
  CHECK(change(table, "b", Attribute::auto_delete, 1) == "refused 9/97: unknown barrier");
}

TEST_CASE("parties and patience change while the barrier is idle") {
  Table table;
  create(table, "b", of_count(2));
  CHECK(change(table, "b", Attribute::parties, 3) == "done 9/97");
  CHECK(change(table, "b", Attribute::parties, 5000) == "refused 9/97: bad config");
  CHECK(change(table, "b", Attribute::patience, 700) == "done 9/97");
  arrive(table, "b", 1, 2);
  CHECK((*table.open_steps().begin()).patience == 700);
  CHECK(change(table, "b", Attribute::parties, 2) == "refused 9/97: in use");
  CHECK(change(table, "b", Attribute::patience, 2) == "refused 9/97: in use");
  arrive(table, "b", 2, 2);
  arrive(table, "b", 3, 2);
  CHECK(text(table, 1) == "released 1 2 3");
  CHECK(change(table, "b", Attribute::parties, 2) == "done 9/97");
  CHECK(change(table, "b", Attribute::parties, 0) == "done 9/97");
  CHECK(create(table, "c", of_members(Unit::node, OnDeath::shrink)) == "done 1/1");
  CHECK(change(table, "c", Attribute::parties, 2) == "refused 9/97: bad config");
}

TEST_CASE("to enable a barrier is to arrive with an empty value") {
  Table table;
  create(table, "b", of_count(2));
  CHECK(change(table, "b", Attribute::enabled, 0) == "refused 9/97: bad attribute");
  CHECK(change(table, "b", Attribute::enabled, 1) == "arrived 9/97 g1, opened g1");
  CHECK(change(table, "b", Attribute::enabled, 1) == "arrived 9/97 g1");
  CHECK(change(table, "b", Attribute::enabled, 2) == "refused 9/97: bad attribute");
}

TEST_CASE("auto-delete takes the barrier away when a generation is over, and keeps the outcome") {
  Table table;
  create(table, "b", of_count(2), {}, true);
  arrive(table, "b", 1, 4);
  CHECK(table.find(named("b")));
  arrive(table, "b", 2, 2);
  CHECK(!table.find(named("b")));
  CHECK(text(table, 1) == "released 1 2");
  CHECK(arrive(table, "b", 1, 4) == "ended 1/4 g1");
}

TEST_CASE("auto-delete takes the barrier away when the last one withdraws or ends") {
  Table table;
  create(table, "b", of_count(3), {}, true);
  arrive(table, "b", 1, 3);
  arrive(table, "b", 2, 3);
  withdraw(table, "b", 1, 4, 3);
  CHECK(table.find(named("b")));
  withdraw(table, "b", 2, 4, 3);
  CHECK(!table.find(named("b")));
}

TEST_CASE("auto-delete is changed at any time") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(change(table, "b", Attribute::auto_delete, 2) == "refused 9/97: bad attribute");
  CHECK(change(table, "b", Attribute::auto_delete, 1) == "done 9/97");
  arrive(table, "b", 2, 2);
  CHECK(!table.find(named("b")));
}

TEST_CASE("a barrier in use is deleted by force, which breaks it") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(remove(table, "b") == "refused 9/98: in use");
  CHECK(remove(table, "b", true) == "done 9/98, ended 1/2 g1");
  CHECK(text(table, 1) == "deleted 1");
  CHECK(table.barriers() == 0);
  CHECK(cancel(table, "b") == "refused 9/99: unknown barrier");
}

TEST_CASE("there is nothing to cancel at an idle barrier") {
  Table table;
  create(table, "b", of_count(2));
  CHECK(cancel(table, "b") == "refused 9/99: not open");
  arrive(table, "b", 1, 2);
  CHECK(cancel(table, "b") == "done 9/99, ended 1/2 g1");
  CHECK(table.find(named("b")));
}

TEST_CASE("barriers are listed by name, in pieces") {
  Table table;
  for (const char* name : {"c", "a", "b"}) create(table, name, of_count(2));
  std::string seen;
  const auto note = [&](const BarrierView& view) { seen += view.name.barrier; };
  table.visit({}, 2, note);
  CHECK(seen == "ab");
  table.visit({"default", std::string("b") + '\0'}, 9, note);
  CHECK(seen == "abc");
}

TEST_CASE("the number of barriers is bounded") {
  Limits limits;
  limits.barriers = 3;
  Table table(limits);
  const auto in = [&](const std::string& lockspace, const std::string& name) {
    Effects effects;
    table.create({by(1, 1), {lockspace, name}, of_count(2), false, 0, {}}, effects);
    return text(effects);
  };
  CHECK(in("x", "a") == "done 1/1");
  CHECK(in("x", "b") == "done 1/1");
  CHECK(in("y", "a") == "done 1/1");
  CHECK(in("y", "b") == "refused 1/1: too many barriers");
  CHECK(in("z", "a") == "refused 1/1: too many barriers");
  CHECK(in("x", "a") == "done 1/1");
}

TEST_CASE("a value has 256 bytes at most, and all together are bounded") {
  Limits limits;
  limits.value_bytes = 300;
  Table table(limits);
  create(table, "b", of_count(3));
  CHECK(arrive(table, "b", 1, 2, std::string(257, 'x')) == "refused 1/2: bad value");
  CHECK(arrive(table, "b", 1, 2, std::string(256, 'x')) == "arrived 1/2 g1, opened g1");
  CHECK(arrive(table, "b", 2, 2, std::string(45, 'x')) == "refused 2/2: too many bytes");
  CHECK(arrive(table, "b", 2, 2, std::string(44, 'x')) == "arrived 2/2 g1");
  withdraw(table, "b", 1, 3, 2);
  CHECK(arrive(table, "b", 1, 4, std::string(256, 'x')) == "arrived 1/4 g1");
}

TEST_CASE("places are taken at the arrival and free again when all have the outcome") {
  Limits limits;
  limits.places = 4;
  Table table(limits);
  create(table, "b", with_two_steps(of_count(2)));
  create(table, "c", of_count(1));
  arrive(table, "b", 1, 2);
  CHECK(table.places() == 2);
  withdraw(table, "b", 1, 3, 2);
  CHECK(table.places() == 0);
  arrive(table, "b", 1, 4);
  arrive(table, "b", 2, 2);
  CHECK(table.places() == 4);
  CHECK(arrive(table, "c", 3, 2) == "refused 3/2: too many places");
  acknowledge(table, 1, 2);
  CHECK(table.places() == 4);
  acknowledge(table, 2, 2);
  CHECK(table.places() == 2);
  leave(table, 2, 1, 5);
  leave(table, 2, 2, 3);
  CHECK(table.places() == 2);
  CHECK(arrive(table, "c", 3, 2) == "arrived 3/2 g3, opened g3, ended 3/2 g3");
}

TEST_CASE("a session has so many outcomes, to come and kept") {
  Limits limits;
  limits.outcomes_per_session = 2;
  Table table(limits);
  create(table, "b", with_two_steps(of_count(1)));
  create(table, "c", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(arrive(table, "c", 1, 3) == "refused 1/3: session full");
  acknowledge(table, 1, 1);
  CHECK(arrive(table, "c", 1, 3) == "arrived 1/3 g2, opened g2");
}

TEST_CASE("a generation has so many participants") {
  Limits limits;
  limits.participants = 2;
  Table table(limits);
  create(table, "b", {2, Unit::node, OnDeath::break_it, false});
  arrive_at(table, "b", 1, 2, 1);
  CHECK(arrive_at(table, "b", 2, 2, 1) == "arrived 2/2 g1");
  CHECK(arrive_at(table, "b", 3, 2, 2) == "refused 3/2: barrier full");
  CHECK(create(table, "c", of_count(3)) == "refused 1/1: bad config");
}

}  // namespace
}  // namespace barrier
