// What a right is in the table: a lock that is left behind, and given back with whoever holds it.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/dlm/requests.h"

namespace dlm {
namespace {

constexpr SessionId kHouse{90};
constexpr SessionId kOtherHouse{91};

// Releases the lock, and leaves the right to it to a house.
Effects leave(Table& table, LockName name, SessionId house = kHouse) {
  Effects effects;
  table.release({name, token_of(table, name), 0, std::nullopt, house}, effects);
  return effects;
}

// The right that a release has left; none if it left none.
LockName right_in(const Effects& effects) {
  for (const Effect& effect : effects) {
    const bool house = effect.lock.session == kHouse || effect.lock.session == kOtherHouse;
    if (house && effect.kind == Effect::Kind::granted) return effect.lock;
  }
  return {};
}

Effects publish(Table& table, LockName right, const std::vector<Hold>& holds = {}) {
  Effects effects;
  table.publish(right, holds, effects);
  return effects;
}

Hold hold(LockName name, LockName right, std::uint64_t number, Mode mode = Mode::ex,
          Owner owner = {}) {
  return {name, Token{base::value(right.acquired_by) + number}, mode, owner};
}

}  // namespace

TEST_CASE("a release leaves a right that covers what was held, unless somebody is in its way") {
  Table table;
  for (const auto& [held, right] : {std::pair(Mode::ex, Mode::ex), std::pair(Mode::cw, Mode::ex),
                                    std::pair(Mode::pr, Mode::pr), std::pair(Mode::cr, Mode::pr)}) {
    acquire(table, want(lock(1, 1), "a", held));
    const LockName name = right_in(leave(table, lock(1, 1)));
    REQUIRE(name != LockName{});
    CHECK(table.find(name)->mode == right);
    publish(table, name);
    CHECK(table.resources() == 0);
  }
  acquire(table, want(lock(1, 1), "a", Mode::nl));
  CHECK(right_in(leave(table, lock(1, 1))) == LockName{});

  acquire(table, want(lock(1, 1), "a", Mode::cr));
  acquire(table, want(lock(2, 1), "a", Mode::cw));
  CHECK(right_in(leave(table, lock(1, 1))) == LockName{});  // PR beside CW.
  acquire(table, want(lock(3, 1), "a", Mode::ex));
  const Effects effects = leave(table, lock(2, 1));
  CHECK(right_in(effects) == LockName{});  // Somebody waits.
  CHECK(effects.back().lock == lock(3, 1));
}

TEST_CASE("a table loads in which a hold was published beside an orphan") {
  Table table;
  Effects effects;
  acquire(table, want(lock(1, 1), "a", Mode::pr, base::lock_flag::persistent));
  REQUIRE(table.release_some(SessionId{1}, Ending::closed, 10, effects));
  acquire(table, want(lock(2, 1), "a", Mode::pr));
  const LockName right = right_in(leave(table, lock(2, 1)));
  publish(table, right, {hold(lock(2, 2), right, 1, Mode::pr)});
  REQUIRE(table.locks() == 2);
  base::Buffer image;
  base::ByteWriter out(image);
  table.serialize(out);
  const auto loaded = Table::deserialize(image);
  CHECK((loaded && loaded->digest() == table.digest()));
}

TEST_CASE("nodes may have rights side by side to what they read, and a writer takes all back") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 1), "a", Mode::pr));
  const LockName one = right_in(leave(table, lock(1, 1)));
  const LockName other = right_in(leave(table, lock(2, 1), kOtherHouse));
  CHECK(table.find(in_default("a"))->holders == 0);

  Effects effects = acquire(table, want(lock(3, 1), "a", Mode::ex));
  CHECK(effects.front().kind == Effect::Kind::queued);
  const auto hears = [&](LockName name) {
    return std::any_of(effects.begin(), effects.end(), [&](const Effect& effect) {
      return effect.kind == Effect::Kind::blocks && effect.lock == name;
    });
  };
  CHECK(hears(one));
  CHECK(hears(other));
  publish(table, one);
  CHECK_FALSE(table.find(lock(3, 1))->granted);
  publish(table, other);
  CHECK(table.find(lock(3, 1))->granted);
}

TEST_CASE("tokens that come with a right are nobody else's, and lower than all later ones") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  const LockName right = right_in(leave(table, lock(1, 1)));
  acquire(table, want(lock(2, 1), "b", Mode::ex));
  CHECK(token_of(table, lock(2, 1)) == Token{base::value(right.acquired_by) + kTokensOfRight});
}

TEST_CASE("whoever holds a lock under a right holds it in the table, and others wait for him") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  const LockName right = right_in(leave(table, lock(1, 1)));
  acquire(table, want(lock(3, 1), "a", Mode::ex));
  publish(table, right, {hold(lock(2, 7), right, 5)});
  CHECK(token_of(table, lock(2, 7)) == Token{base::value(right.acquired_by) + 5});
  CHECK_FALSE(table.find(lock(3, 1))->granted);
  release(table, lock(2, 7), token_of(table, lock(2, 7)));
  CHECK(table.find(lock(3, 1))->granted);

  CHECK(publish(table, right, {hold(lock(2, 8), right, 6)}).empty());  // It is gone.
}

TEST_CASE("a published lock stands among those of its session by its token, in an image too") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  const LockName right = right_in(leave(table, lock(1, 1)));
  acquire(table, want(lock(2, 1), "b", Mode::ex));
  acquire(table, want(lock(2, 2), "a", Mode::pr));
  publish(table, right,
          {hold(lock(2, 3), right, 1, Mode::pr), hold(lock(2, 4), right, 2, Mode::cr)});
  std::vector<std::uint64_t> order;
  for (const LockView& view : table.locks_of(SessionId{2}, 9)) {
    order.push_back(base::value(view.lock.acquired_by));
  }
  CHECK(order == std::vector<std::uint64_t>{3, 4, 1, 2});
  const auto loaded = Table::deserialize(snapshot_of(table));
  REQUIRE(loaded.has_value());
  CHECK(loaded->digest() == table.digest());
}

TEST_CASE("what can not have been granted under a right is left out") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  const LockName right = right_in(leave(table, lock(1, 1)));
  publish(table, right,
          {hold(lock(2, 1), right, 1, Mode::ex), hold(lock(2, 2), right, 0, Mode::pr),
           hold(lock(2, 3), right, kTokensOfRight, Mode::pr), hold(lock(2, 4), right, 1, Mode::nl),
           hold(lock(2, 5), right, 3, Mode::pr), hold(lock(2, 5), right, 4, Mode::pr)});
  CHECK(table.locks() == 1);
  CHECK(table.find(lock(2, 5)).has_value());
}

TEST_CASE("a try waits for a right on its way back, and for nothing else") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  LockName right = right_in(leave(table, lock(1, 1)));
  CHECK(acquire(table, try_for(lock(3, 1), "a", Mode::ex)).front().kind == Effect::Kind::queued);
  publish(table, right);
  CHECK(table.find(lock(3, 1))->granted);

  right = right_in(leave(table, lock(3, 1)));
  acquire(table, try_for(lock(4, 1), "a", Mode::ex));
  const Effects effects = publish(table, right, {hold(lock(2, 1), right, 1)});
  CHECK(effects.back().kind == Effect::Kind::cancelled);
  CHECK(effects.back().status == Status::would_block);
  CHECK(acquire(table, try_for(lock(4, 2), "a", Mode::ex)).front().kind == Effect::Kind::refused);

  // Its node has departed.
  right = right_in(leave(table, lock(2, 1)));
  acquire(table, try_for(lock(5, 1), "a", Mode::ex));
  Effects stranded;
  table.strand_rights(kHouse, stranded);
  CHECK(stranded.back().status == Status::would_block);
  CHECK(acquire(table, try_for(lock(5, 2), "a", Mode::ex)).front().kind == Effect::Kind::refused);
  CHECK(table.find(in_default("a"))->holders == 1);
}

TEST_CASE("a try for several locks, and one for another mode, wait for rights too") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  acquire(table, want(lock(1, 2), "b", Mode::ex));
  const LockName a = right_in(leave(table, lock(1, 1)));
  const LockName b = right_in(leave(table, lock(1, 2)));
  Effects effects;
  table.acquire(AcquireAll{lock(2, 1),
                           {{in_default("a"), Mode::ex}, {in_default("b"), Mode::ex}},
                           base::lock_flag::no_queue,
                           {},
                           0},
                effects);
  CHECK(effects.front().kind == Effect::Kind::queued);
  publish(table, a);
  CHECK_FALSE(table.find(lock(2, 1))->granted);
  publish(table, b);
  CHECK(table.find(lock(2, 1))->granted);
  CHECK(table.find(lock(2, 2))->granted);

  acquire(table, want(lock(3, 1), "c", Mode::pr));
  acquire(table, want(lock(4, 1), "c", Mode::pr));
  const LockName c = right_in(leave(table, lock(3, 1)));
  CHECK(convert(table, lock(4, 1), 2, Mode::ex, base::lock_flag::no_queue).front().kind ==
        Effect::Kind::queued);
  publish(table, c);
  CHECK(table.find(lock(4, 1))->mode == Mode::ex);
}

TEST_CASE("what is published can close a deadlock, and ends it") {
  Table table;
  const Owner me{1};
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  const LockName right = right_in(leave(table, lock(1, 1)));
  acquire(table, want(lock(3, 1), "b", Mode::ex, 0, me));
  acquire(table, want(lock(2, 2), "b", Mode::ex, 0, me));  // 2 holds "a" under the right.
  acquire(table, want(lock(3, 2), "a", Mode::ex, 0, me));
  CHECK(table.take_deadlocks().empty());
  publish(table, right, {hold(lock(2, 1), right, 1, Mode::ex, me)});
  CHECK(table.take_deadlocks().size() == 1);
}

TEST_CASE("the value block is gone with the last lock, though a right stays") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  Effects effects;
  table.release(
      {lock(1, 1), token_of(table, lock(1, 1)), base::lock_flag::value_block, filled(7), kHouse},
      effects);
  CHECK(table.find(in_default("a"))->value == nullptr);
  publish(table, right_in(effects));
  effects = acquire(table, want(lock(2, 1), "a", Mode::pr, base::lock_flag::value_block));
  CHECK(effects.front().value == ValueBlock{});
}

TEST_CASE("the value block is gone with the last lock, though the right of a dead node stays") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  acquire(table, want(lock(2, 1), "a", Mode::nl));
  Effects effects;
  table.release(
      {lock(1, 1), token_of(table, lock(1, 1)), base::lock_flag::value_block, filled(7), kHouse},
      effects);
  REQUIRE(table.find(in_default("a"))->value != nullptr);
  Effects stranded;
  table.strand_rights(kHouse, stranded);
  release(table, lock(2, 1), token_of(table, lock(2, 1)));
  CHECK(table.find(in_default("a"))->value == nullptr);
}

TEST_CASE("people see locks and no rights") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 1), "a", Mode::pr));
  const LockName right = right_in(leave(table, lock(1, 1)));
  CHECK(table.find(in_default("a"))->holders == 1);
  CHECK(table.count_on(in_default("a")) == 1);
  std::vector<LockName> shown;
  table.visit_locks(in_default("a"), 0, 9,
                    [&](const LockView& view) { shown.push_back(view.lock); });
  CHECK(shown == std::vector{lock(2, 1)});
  CHECK(table.resources_of_rights() == 0);
  release(table, lock(2, 1), token_of(table, lock(2, 1)));
  CHECK(table.resources_of_rights() == 1);
  publish(table, right);
}

TEST_CASE("a holder that cannot enter the table leaves a placeholder in its mode") {
  Limits limits;
  limits.locks = 3;
  Table table(limits);
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  const LockName right = right_in(leave(table, lock(1, 1)));
  Hold left_out = hold(lock(2, 2), right, 2, Mode::pr);
  SUBCASE("its session has moved") {
    left_out.absent = true;
  }
  SUBCASE("the table is full") {
    acquire(table, want(lock(2, 1), "b", Mode::ex));
  }
  publish(table, right, {hold(lock(3, 1), right, 1, Mode::cr), left_out});
  CHECK(table.find(lock(3, 1)).has_value());
  CHECK_FALSE(table.find(lock(2, 2)).has_value());
  CHECK(is_placeholder(table.find(placeholder_of(right)).value().flags));
  CHECK(table.find(placeholder_of(right))->mode == Mode::pr);

  end(table, 2, Ending::closed);
  acquire(table, want(lock(4, 1), "a", Mode::pw));
  CHECK_FALSE(table.find(lock(4, 1))->granted);
  publish(table, placeholder_of(right));
  CHECK(table.find(lock(4, 1))->granted);
}

}  // namespace dlm
