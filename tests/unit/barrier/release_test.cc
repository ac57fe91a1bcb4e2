#include <doctest/doctest.h>

#include "tests/unit/barrier/requests.h"

// Who arrives is released with the others, and is told the outcome.
namespace barrier {
namespace {

TEST_CASE("nobody is released before as many have arrived as there are parties") {
  Table table;
  CHECK(create(table, "b", of_count(3)) == "done 1/1");
  CHECK(arrive(table, "b", 1, 2) == "arrived 1/2 g1, opened g1");
  CHECK(arrive(table, "b", 2, 5) == "arrived 2/5 g1");
  CHECK(table.find(named("b"))->entering->missing == 1);
  CHECK(arrive(table, "b", 3, 7) == "arrived 3/7 g1, ended 1/2 g1, ended 2/5 g1, ended 3/7 g1");
  CHECK(text(table, 1) == "released 1 2 3");
  CHECK(!table.find(named("b"))->entering);
}

TEST_CASE("an arrival that is sent again counts once, while it waits and when it is over") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(arrive(table, "b", 1, 2) == "arrived 1/2 g1");
  CHECK(arrive(table, "b", 1, 3) == "refused 1/3: already arrived");
  arrive(table, "b", 2, 2);
  CHECK(arrive(table, "b", 1, 2) == "ended 1/2 g1");
  CHECK(arrive(table, "b", 2, 2) == "ended 2/2 g1");
  CHECK(!table.find(named("b"))->entering);
}

TEST_CASE("arrivals of the next generation do not complete the last one, nor it them") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  arrive(table, "b", 2, 2);
  CHECK(arrive(table, "b", 1, 3) == "arrived 1/3 g2, opened g2");
  CHECK(arrive(table, "b", 2, 2) == "ended 2/2 g1");
  CHECK(arrive(table, "b", 2, 3) == "arrived 2/3 g2, ended 1/3 g2, ended 2/3 g2");
}

TEST_CASE("nodes are counted once, however many of their sessions arrive") {
  Table table;
  create(table, "b", {2, Unit::node, OnDeath::break_it, false});
  arrive_at(table, "b", 1, 2, 7);
  CHECK(arrive_at(table, "b", 2, 2, 7) == "arrived 2/2 g1");
  CHECK(table.find(named("b"))->entering->missing == 1);
  CHECK(arrive_at(table, "b", 3, 2, 8) ==
        "arrived 3/2 g1, ended 1/2 g1, ended 2/2 g1, ended 3/2 g1");
}

TEST_CASE("a node that has started again is the same node") {
  Table table;
  create(table, "b", {2, Unit::node, OnDeath::wait, false});
  arrive_at(table, "b", 1, 2, 7);
  Effects effects;
  const Processor again{base::NodeId{7}, base::Incarnation{1}};
  table.arrive({by(2, 2), again, named("b"), {}}, effects);
  CHECK(text(effects) == "arrived 2/2 g1");
}

TEST_CASE("the values are handed to all at the release, and to nobody when it was broken") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 2, 2, "two");
  CHECK(table.value_bytes() == 3);
  arrive(table, "b", 1, 2, "one");
  CHECK(text(table, 1) == "released 1:one 2:two");
  CHECK(table.value_bytes() == 6);
  arrive(table, "b", 1, 3, "x");
  cancel(table, "b");
  CHECK(text(table, 2) == "cancelled 1");
  CHECK(table.value_bytes() == 6);
}

TEST_CASE("who withdraws does not count, and a generation that nobody is left in is gone") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(withdraw(table, "b", 1, 3, 9) == "refused 1/3: unknown arrival");
  CHECK(withdraw(table, "b", 1, 3, 2) == "done 1/3");
  CHECK(!table.find(named("b"))->entering);
  CHECK(table.standing_of(session(1)).empty());
  CHECK(arrive(table, "b", 2, 2) == "arrived 2/2 g2, opened g2");
  CHECK(time_out(table, 1) == "");
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, ended 2/2 g2, ended 3/2 g2");
}

TEST_CASE("who withdraws too late is told the outcome") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  arrive(table, "b", 2, 2);
  CHECK(withdraw(table, "b", 1, 3, 2) == "ended 1/3 g1");
  acknowledge(table, 1, 1);
  CHECK(withdraw(table, "b", 1, 4, 2) == "refused 1/4: unknown arrival");
}

TEST_CASE("a time-out breaks the generation that it names and no other") {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2);
  CHECK(time_out(table, 2) == "");
  CHECK(time_out(table, 1, Step::leave) == "");
  CHECK(time_out(table, 1) == "ended 1/2 g1");
  CHECK(text(table, 1) == "timed out 1");
  arrive(table, "b", 1, 3);
  CHECK(time_out(table, 1) == "");
  CHECK(arrive(table, "b", 2, 2) == "arrived 2/2 g2, ended 1/3 g2, ended 2/2 g2");
}

TEST_CASE("generations have numbers of their own, whatever their barriers") {
  Table table;
  create(table, "a", of_count(2));
  create(table, "b", of_count(2));
  CHECK(arrive(table, "a", 1, 2) == "arrived 1/2 g1, opened g1");
  CHECK(arrive(table, "b", 1, 3) == "arrived 1/3 g2, opened g2");
  remove(table, "a", true);
  create(table, "a", of_count(2));
  CHECK(arrive(table, "a", 1, 4) == "arrived 1/4 g3, opened g3");
  table.raise_generation_base(50);
  cancel(table, "b");
  CHECK(arrive(table, "b", 1, 5) == "arrived 1/5 g50, opened g50");
}

Table released() {
  Table table;
  create(table, "b", of_count(2));
  arrive(table, "b", 1, 2, "x");
  arrive(table, "b", 2, 2);
  return table;
}

TEST_CASE("an outcome is kept until each participant has acknowledged it") {
  Table table = released();
  CHECK(acknowledge(table, 1, 1) == Status::ok);
  CHECK(acknowledge(table, 1, 1) == Status::unknown_outcome);
  CHECK(text(table, 1) == "released 1:x 2");
  CHECK(table.owed({Generation{1}, Step::enter}) == std::vector{session(2)});
  CHECK(table.places() == 2);
  CHECK(acknowledge(table, 2, 1) == Status::ok);
  CHECK(table.outcomes() == 0);
  CHECK(table.places() == 0);
  CHECK(table.value_bytes() == 0);
}

TEST_CASE("the end of a session frees what was kept for it alone") {
  Table table = released();
  acknowledge(table, 1, 1);
  CHECK(end(table, 2) == "");
  CHECK(table.outcomes() == 0);
}

TEST_CASE("only who took part is owed the outcome") {
  Table table = released();
  CHECK(acknowledge(table, 3, 1) == Status::unknown_outcome);
  CHECK(acknowledge(table, 1, 1, Step::leave) == Status::unknown_outcome);
  CHECK(acknowledge(table, 1, 2) == Status::unknown_outcome);
  CHECK(table.standing_of(session(3)).empty());
}

TEST_CASE("who comes back finds where it stands") {
  Table table = released();
  arrive(table, "b", 1, 3);
  const std::vector<Standing> expected = {
      {Standing::Kind::owed, {Generation{1}, Step::enter}, RequestId{2}},
      {Standing::Kind::arrived, {Generation{2}, Step::enter}, RequestId{3}}};
  CHECK(table.standing_of(session(1)) == expected);
}

TEST_CASE("an outcome names its configuration") {
  Table table;
  const RingId ring{7, base::NodeId{3}, 42};
  create(table, "b", of_count(2), of_nodes(5, {1, 2}));
  arrive(table, "b", 1, 2);
  table.set_ring(ring);
  arrive(table, "b", 2, 2);
  const Outcome* outcome = table.find_outcome({Generation{1}, Step::enter});
  CHECK(outcome->ring == ring);
  CHECK(outcome->membership == 5);
  CHECK(outcome->name == named("b"));
  CHECK(outcome->members.front().at == node(1));
}

TEST_CASE("outcomes outlive their barrier") {
  Table table = released();
  remove(table, "b");
  CHECK(arrive(table, "b", 1, 2) == "ended 1/2 g1");
  CHECK(arrive(table, "b", 1, 3) == "refused 1/3: unknown barrier");
}

Table with_two_inside(OnDeath on_death = OnDeath::break_it, bool auto_delete = false) {
  Table table;
  create(table, "b", with_two_steps(of_count(2, on_death)), {}, auto_delete);
  arrive(table, "b", 1, 2, "in");
  arrive(table, "b", 2, 2);
  return table;
}

TEST_CASE("those who entered leave together") {
  Table table = with_two_inside();
  CHECK(text(table, 1) == "released 1:in 2");
  CHECK(leave(table, 1, 1, 3, "out") == "arrived 1/3 g1 leave, opened g1 leave");
  CHECK(leave(table, 1, 1, 3, "out") == "arrived 1/3 g1 leave");
  CHECK(leave(table, 1, 1, 4) == "refused 1/4: already arrived");
  CHECK(leave(table, 1, 2, 3) == "arrived 2/3 g1 leave, ended 1/3 g1 leave, ended 2/3 g1 leave");
  CHECK(text(table, 1, Step::leave) == "released 1:out 2");
  CHECK(leave(table, 1, 1, 3) == "ended 1/3 g1 leave");
  CHECK(acknowledge(table, 1, 1, Step::leave) == Status::ok);
  CHECK(leave(table, 1, 1, 3) == "refused 1/3: unknown generation");
}

TEST_CASE("a barrier of one step has no inside") {
  Table table;
  create(table, "b", of_count(1));
  CHECK(arrive(table, "b", 1, 2) == "arrived 1/2 g1, opened g1, ended 1/2 g1");
  CHECK(leave(table, 1, 1, 3) == "refused 1/3: unknown generation");
}

TEST_CASE("who comes late waits until nobody is inside, and holds up nobody who leaves") {
  Table table = with_two_inside();
  CHECK(arrive(table, "b", 3, 2) == "arrived 3/2 g2, opened g2");
  CHECK(arrive(table, "b", 4, 2) == "arrived 4/2 g2");
  CHECK(arrive(table, "b", 5, 2) == "refused 5/2: barrier full");
  CHECK(leave(table, 2, 3, 3) == "refused 3/3: unknown generation");
  leave(table, 1, 1, 3);
  CHECK(leave(table, 1, 2, 3) ==
        "arrived 2/3 g1 leave, ended 1/3 g1 leave, ended 2/3 g1 leave, "
        "ended 3/2 g2, ended 4/2 g2");
}

TEST_CASE("who is inside can not arrive; who has left can") {
  Table table = with_two_inside();
  acknowledge(table, 1, 1);
  CHECK(arrive(table, "b", 1, 3) == "refused 1/3: inside");
  leave(table, 1, 1, 4);
  CHECK(arrive(table, "b", 1, 5) == "arrived 1/5 g2, opened g2");
  CHECK(table.standing_of(session(1)).size() == 2);
}

TEST_CASE("a death inside breaks the leaving, and is told to who has not asked as well") {
  Table table = with_two_inside();
  CHECK(end(table, 2) == "ended 1/0 g1 leave");
  CHECK(text(table, 1, Step::leave) == "participant died 1 lost 2");
  CHECK(text(table, 1) == "released 1:in 2");
  CHECK(leave(table, 1, 1, 3) == "ended 1/3 g1 leave");
}

TEST_CASE("where deaths do not break, the living leave without the dead") {
  Table table = with_two_inside(OnDeath::wait);
  leave(table, 1, 1, 3);
  CHECK(end(table, 2) == "ended 1/3 g1 leave");
  CHECK(text(table, 1, Step::leave) == "released 1 lost 2");
}

TEST_CASE("the death of who has left harms nobody") {
  Table table = with_two_inside();
  leave(table, 1, 1, 3);
  CHECK(end(table, 1) == "");
  CHECK(leave(table, 1, 2, 3) == "arrived 2/3 g1 leave, opened g1 leave, ended 2/3 g1 leave");
  CHECK(text(table, 1, Step::leave) == "released 2");
}

TEST_CASE("when all inside have died the next generation has its turn") {
  Table table = with_two_inside(OnDeath::wait);
  arrive(table, "b", 3, 2);
  arrive(table, "b", 4, 2);
  CHECK(end(table, 1) == "");
  CHECK(end(table, 2) == "ended 3/2 g2, ended 4/2 g2");
  CHECK(text(table, 1, Step::leave) == "none");
}

TEST_CASE("a failed node breaks the leaving of a barrier of nodes, if somebody there is inside") {
  Table table;
  create(table, "b", with_two_steps(of_members(Unit::node, OnDeath::break_it)),
         of_nodes(1, {1, 2, 3}));
  for (std::uint64_t id = 1; id <= 3; ++id) arrive(table, "b", id, 2);
  leave(table, 1, 3, 3);
  CHECK(members(table, of_nodes(2, {1, 2}), {3}) == "");
  CHECK(members(table, of_nodes(3, {1}), {2}) ==
        "ended 1/0 g1 leave, ended 2/0 g1 leave, ended 3/3 g1 leave");
  CHECK(text(table, 1, Step::leave) == "participant died 1 2 3 lost node 2");
}

TEST_CASE("the time-out of the leaving runs from the first who leaves") {
  Table table = with_two_inside();
  CHECK(time_out(table, 1) == "");
  CHECK(time_out(table, 1, Step::leave) == "");
  CHECK(std::ranges::distance(table.open_steps()) == 0);
  leave(table, 1, 1, 3);
  CHECK(std::ranges::distance(table.open_steps()) == 1);
  CHECK(time_out(table, 1) == "");
  CHECK(time_out(table, 1, Step::leave) == "ended 1/3 g1 leave, ended 2/0 g1 leave");
  CHECK(text(table, 1, Step::leave) == "timed out 1 2");
}

TEST_CASE("a cancel breaks what is inside and what is entering") {
  Table table = with_two_inside();
  arrive(table, "b", 3, 2);
  arrive(table, "b", 4, 2);
  CHECK(cancel(table, "b") ==
        "done 9/99, ended 1/0 g1 leave, ended 2/0 g1 leave, ended 3/2 g2, ended 4/2 g2");
  CHECK(text(table, 2) == "cancelled 3 4");
}

TEST_CASE("auto-delete waits for the last step, and for those who wait behind it") {
  Table table = with_two_inside(OnDeath::break_it, true);
  CHECK(table.find(named("b")));
  arrive(table, "b", 3, 2);
  leave(table, 1, 1, 3);
  leave(table, 1, 2, 3);
  CHECK(table.find(named("b")));
  cancel(table, "b");
  CHECK(!table.find(named("b")));
  CHECK(text(table, 2) == "cancelled 3");
}

}  // namespace
}  // namespace barrier
