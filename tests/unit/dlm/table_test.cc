#include <doctest/doctest.h>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "dlm/mode.h"
#include "dlm/names.h"
#include "dlm/slots.h"
#include "dlm/store.h"
#include "dlm/table.h"
#include "tests/unit/dlm/requests.h"

namespace dlm {

TEST_CASE("a pair of locks stands together exactly if the matrix says so") {
  for (std::uint8_t held = 0; held < kModes; ++held) {
    for (std::uint8_t wanted = 0; wanted < kModes; ++wanted) {
      Table table;
      acquire(table, want(lock(1, 1), "a", *mode_of(held)));
      const auto effects = acquire(table, try_for(lock(2, 1), "a", *mode_of(wanted)));
      CAPTURE(text(effects));
      REQUIRE(effects.size() == 1);
      const bool granted = effects[0].kind == Effect::Kind::granted;
      CHECK(granted == compatible(*mode_of(held), *mode_of(wanted)));
      if (!granted) CHECK(effects[0].status == Status::would_block);
    }
  }
}

TEST_CASE("requests are granted in the order of the queue, as many as fit together") {
  Table table;
  CHECK(text(acquire(table, want(lock(1, 1), "a", Mode::ex))) == "granted 1/1 EX token 1");
  CHECK(text(acquire(table, want(lock(2, 1), "a", Mode::pr))) == "queued 2/1 PR");
  CHECK(text(acquire(table, want(lock(3, 1), "a", Mode::pr))) == "queued 3/1 PR");
  CHECK(text(acquire(table, want(lock(4, 1), "a", Mode::ex))) == "queued 4/1 EX");
  CHECK(text(acquire(table, want(lock(5, 1), "a", Mode::pr))) == "queued 5/1 PR");

  CHECK(text(release(table, lock(1, 1), Token{1})) ==
        "released 1/1 EX token 1, granted 2/1 PR token 6, granted 3/1 PR token 7");
  CHECK(text(release(table, lock(3, 1), Token{7})) == "released 3/1 PR token 7");
  CHECK(text(release(table, lock(2, 1), Token{6})) ==
        "released 2/1 PR token 6, granted 4/1 EX token 8");
}

TEST_CASE("a stream of readers does not starve a writer that waits") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 1), "a", Mode::ex));
  CHECK(text(acquire(table, want(lock(3, 1), "a", Mode::pr))) == "queued 3/1 PR");
  CHECK(text(acquire(table, try_for(lock(4, 1), "a", Mode::pr))) == "refused 4/1: would block");
  CHECK(text(release(table, lock(1, 1), Token{1})) ==
        "released 1/1 PR token 1, granted 2/1 EX token 4");
}

TEST_CASE("a request taken back lets those behind it through") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 1), "a", Mode::ex));
  acquire(table, want(lock(3, 1), "a", Mode::pr));
  CHECK(text(cancel(table, lock(2, 1))) == "cancelled 2/1 EX, granted 3/1 PR token 4");
  CHECK(text(cancel(table, lock(2, 1))) == "refused 2/1: unknown lock");
  CHECK(text(cancel(table, lock(3, 1))) == "refused 3/1: already granted");
}

TEST_CASE("a session's own locks conflict like anybody's") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  CHECK(text(acquire(table, want(lock(1, 2), "a", Mode::ex))) == "queued 1/2 EX");
}

TEST_CASE("a semaphore has as many holders as slots, and the next in the queue gets a free one") {
  Table table;
  const auto slot = [&](std::uint64_t session, std::uint16_t slots) {
    Acquire request = want(lock(session, 1), "a", Mode::ex);
    request.slots = slots;
    return text(acquire(table, request));
  };
  CHECK(slot(1, 2) == "granted 1/1 EX token 1");
  CHECK(slot(2, 2) == "granted 2/1 EX token 2");
  CHECK(slot(3, 2) == "queued 3/1 EX");
  CHECK(slot(4, 5) == "queued 4/1 EX");  // It would be the third of those who see two slots.
  CHECK(text(acquire(table, want(lock(5, 1), "a", Mode::pr))) == "queued 5/1 PR");
  CHECK(text(release(table, lock(1, 1), Token{1})) ==
        "released 1/1 EX token 1, granted 3/1 EX token 6");
  CHECK(text(release(table, lock(2, 1), Token{2})) ==
        "released 2/1 EX token 2, granted 4/1 EX token 7");
  release(table, lock(3, 1), Token{6});
  CHECK(text(release(table, lock(4, 1), Token{7})) ==
        "released 4/1 EX token 7, granted 5/1 PR token 8");
}

TEST_CASE("a release under another token frees nothing, and a second release finds nothing") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  acquire(table, want(lock(2, 1), "a", Mode::ex));
  const std::uint64_t before = table.digest();
  CHECK(text(release(table, lock(1, 1), Token{2})) == "refused 1/1: wrong token");
  CHECK(text(release(table, lock(1, 1), Token{0})) == "refused 1/1: wrong token");
  CHECK(text(release(table, lock(2, 1), Token{2})) == "refused 2/1: not granted");
  CHECK(text(release(table, lock(3, 1), Token{1})) == "refused 3/1: unknown lock");
  CHECK(table.digest() == before);

  release(table, lock(1, 1), Token{1});
  CHECK(text(release(table, lock(1, 1), Token{1})) == "refused 1/1: unknown lock");
  CHECK(token_of(table, lock(2, 1)) == Token{3});
}

TEST_CASE("a request that is in the table already changes nothing") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  acquire(table, want(lock(2, 1), "a", Mode::ex));
  const std::uint64_t before = table.digest();
  CHECK(text(acquire(table, want(lock(1, 1), "a", Mode::ex))) == "refused 1/1: duplicate");
  CHECK(text(acquire(table, want(lock(2, 1), "b", Mode::ex))) == "refused 2/1: duplicate");
  CHECK(table.digest() == before);
}

TEST_CASE("names have bounds, may hold any byte, and mean a resource in one lockspace") {
  Table table;
  const std::string any("\0/\xff\n", 4);
  const std::string longest(255, '\0');
  const std::string too_long(256, 'x');
  const auto in = [&](std::string_view lockspace, std::string_view resource, LockName name) {
    return text(acquire(
        table, {name, {base::bytes_of(lockspace), base::bytes_of(resource)}, Mode::ex, 0, {}, 0}));
  };
  CHECK(in("a", any, lock(1, 1)) == "granted 1/1 EX token 1");
  CHECK(in("b", any, lock(1, 2)) == "granted 1/2 EX token 2");
  CHECK(in("a", longest, lock(1, 3)) == "granted 1/3 EX token 3");
  CHECK(in(std::string(64, 'l'), "x", lock(1, 4)) == "granted 1/4 EX token 4");
  CHECK(in("a", too_long, lock(1, 5)) == "refused 1/5: bad name");
  CHECK(in("a", "", lock(1, 5)) == "refused 1/5: bad name");
  CHECK(in("", "a", lock(1, 5)) == "refused 1/5: bad name");
  CHECK(in(std::string(65, 'l'), "x", lock(1, 5)) == "refused 1/5: bad name");
  CHECK(table.lockspaces() == 3);
  CHECK(base::text_of(table.find(lock(1, 2))->on.resource) == any);
  CHECK(base::text_of(table.find(lock(1, 2))->on.lockspace) == "b");
}

TEST_CASE("lockspaces, resources and sessions last as long as their locks") {
  Table table;
  const std::uint64_t empty = table.digest();
  acquire(table, want(lock(1, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 1), "a", Mode::pr));
  acquire(table, want(lock(2, 2), "b", Mode::pr));
  CHECK(table.locks() == 3);
  CHECK(table.resources() == 2);
  CHECK(table.lockspaces() == 1);
  CHECK(table.sessions() == 2);
  release(table, lock(2, 1), Token{2});
  release(table, lock(2, 2), Token{3});
  CHECK(table.resources() == 1);
  CHECK(table.sessions() == 1);
  release(table, lock(1, 1), Token{1});
  CHECK(table.resources() == 0);
  CHECK(table.lockspaces() == 0);
  CHECK(table.sessions() == 0);
  CHECK(table.digest() != empty);  // The tokens that were drawn are part of it.
}

TEST_CASE("each limit refuses with a status of its own, and only what is new") {
  Limits limits;
  limits.locks = 5;
  limits.resources = 3;
  Table table(limits);
  const auto in = [&](std::string_view lockspace, std::string_view resource, LockName name) {
    return text(acquire(
        table, {name, {base::bytes_of(lockspace), base::bytes_of(resource)}, Mode::pr, 0, {}, 0}));
  };
  CHECK(in("a", "1", lock(1, 1)) == "granted 1/1 PR token 1");
  CHECK(in("b", "1", lock(1, 2)) == "granted 1/2 PR token 2");
  CHECK(in("b", "2", lock(1, 3)) == "granted 1/3 PR token 3");
  CHECK(in("b", "3", lock(2, 1)) == "refused 2/1: too many resources");
  CHECK(in("b", "1", lock(2, 1)) == "granted 2/1 PR token 4");
  CHECK(in("b", "1", lock(2, 2)) == "granted 2/2 PR token 5");
  CHECK(in("b", "1", lock(2, 3)) == "refused 2/3: too many locks");
  release(table, lock(1, 1), Token{1});
  CHECK(in("c", "1", lock(2, 3)) == "granted 2/3 PR token 6");
}

TEST_CASE("a session's locks go in bounded steps, waiting requests first, by age") {
  Table table;
  acquire(table, want(lock(1, 1), "a", Mode::ex));
  acquire(table, want(lock(2, 1), "b", Mode::ex));
  acquire(table, want(lock(1, 2), "b", Mode::ex));
  acquire(table, want(lock(3, 1), "b", Mode::ex));
  acquire(table, want(lock(1, 3), "c", Mode::ex));
  acquire(table, want(lock(1, 4), "a", Mode::ex));  // Behind its own session.
  acquire(table, want(lock(3, 2), "a", Mode::ex));
  CHECK(table.count_of(SessionId{1}) == 4);

  Effects effects;
  CHECK(!table.release_some(SessionId{1}, Ending::node_gone, 1, effects));
  CHECK(text(effects) == "cancelled 1/2 EX");
  effects.clear();
  CHECK(!table.release_some(SessionId{1}, Ending::node_gone, 0, effects));
  CHECK(text(effects) == "cancelled 1/4 EX");
  effects.clear();
  CHECK(!table.release_some(SessionId{1}, Ending::node_gone, 1, effects));
  CHECK(text(effects) == "released 1/1 EX token 1, granted 3/2 EX token 8");
  effects.clear();
  CHECK(table.release_some(SessionId{1}, Ending::node_gone, 10, effects));
  CHECK(text(effects) == "released 1/3 EX token 5");
  effects.clear();
  CHECK(table.release_some(SessionId{1}, Ending::node_gone, 10, effects));
  CHECK(effects.empty());
  CHECK(table.count_of(SessionId{1}) == 0);
  CHECK(token_of(table, lock(2, 1)) == Token{2});
}

TEST_CASE("tokens only grow, from whatever base") {
  Table table;
  CHECK(table.draw_token() == Token{1});
  table.raise_token_base(1000);
  CHECK(text(acquire(table, want(lock(1, 1), "a", Mode::ex))) == "granted 1/1 EX token 1000");
  table.raise_token_base(5);
  CHECK(table.next_token() == 1001);
  CHECK(table.draw_token() == Token{1001});
}

TEST_CASE("a listing in pieces shows every resource once, and the locks of one in order") {
  Table table;
  for (std::uint64_t i = 1; i <= 300; ++i) {
    acquire(table, want(lock(i, 1), "r" + std::to_string(i), Mode::ex));
    acquire(table, want(lock(i, 2), "r" + std::to_string(i % 3), Mode::pr));
  }
  std::vector<std::string> all;
  Table::Cursor cursor;
  while (!cursor.end) {
    cursor = table.visit_resources(cursor, 7, [&](const ResourceView& view) {
      all.push_back(base::text_of(view.name.resource));
    });
  }
  CHECK(all.size() == table.resources());
  std::sort(all.begin(), all.end());
  CHECK(std::unique(all.begin(), all.end()) == all.end());

  acquire(table, want(lock(900, 1), "r0", Mode::ex));
  acquire(table, want(lock(901, 1), "r0", Mode::cr));
  CHECK(table.find(in_default("r0"))->holders == 100);
  CHECK(table.find(in_default("r0"))->waiters == 2);
  CHECK(!table.find(in_default("nobody's")));
  std::vector<LockView> tail;
  table.visit_locks(in_default("r0"), 99, 10, [&](const LockView& view) { tail.push_back(view); });
  REQUIRE(tail.size() == 3);
  CHECK(tail[0].granted);
  CHECK(tail[0].lock == lock(300, 2));
  CHECK(tail[1].lock == lock(900, 1));
  CHECK(tail[1].position == 1);
  CHECK(tail[2].lock == lock(901, 1));
  CHECK(tail[2].position == 2);
  CHECK(tail[2].mode == Mode::cr);
}

}  // namespace dlm

// What the lock table is made of, and the memory that it takes.
namespace dlm {
namespace {

TEST_CASE("the matrix is that of the kernel's lock manager") {
  constexpr std::string_view kRows[] = {"111111", "111110", "111000", "110100", "110000", "100000"};
  for (std::uint8_t a = 0; a < kModes; ++a) {
    for (std::uint8_t b = 0; b < kModes; ++b) {
      CAPTURE(a);
      CAPTURE(b);
      CHECK(compatible(*mode_of(a), *mode_of(b)) == (kRows[a][b] == '1'));
    }
  }
}

TEST_CASE("modes are read back from their names and numbers, and nothing else is a mode") {
  for (std::uint8_t number = 0; number < kModes; ++number) {
    CHECK(mode_of(to_string(*mode_of(number))) == mode_of(number));
  }
  CHECK(!mode_of(std::uint8_t{6}));
  CHECK(!mode_of(std::uint8_t{255}));
  CHECK(!mode_of("ex"));
  CHECK(!mode_of(""));
}

TEST_CASE("names of every length are kept, removed and their space used again") {
  base::Random random(1);
  Names names;
  std::map<std::uint32_t, std::string> expected;
  std::size_t memory_when_full = 0;
  for (int round = 0; round < 3; ++round) {
    for (int i = 0; i < 5000; ++i) {
      std::string name(random.below(256), '\0');
      for (char& c : name) c = static_cast<char>(random.below(256));
      const auto ref = static_cast<std::uint32_t>(names.add(base::bytes_of(name)));
      CHECK(expected.emplace(ref, name).second);
    }
    for (const auto& [ref, name] : expected) {
      CHECK(base::text_of(names[NameRef{ref}]) == name);
    }
    if (round == 0) memory_when_full = names.memory();
    for (const auto& [ref, name] : expected) names.remove(NameRef{ref});
    expected.clear();
  }
  CHECK(names.memory() < memory_when_full * 3 / 2);
}

struct Record {
  std::uint64_t key = 0;
  Slot chain = kNoSlot;

  std::uint64_t hash() const { return mix(key); }
};

Slot find(const HashedSlots<Record>& records, std::uint64_t key) {
  return records.find(mix(key), [&](const Record& record) { return record.key == key; });
}

std::vector<std::uint64_t> keys_in_order(const HashedSlots<Record>& records, std::size_t page) {
  std::vector<std::uint64_t> keys;
  std::uint64_t position = 0;
  do {
    position = records.visit(position, page, [&](Slot slot) { keys.push_back(records[slot].key); });
  } while (position != 0);
  return keys;
}

TEST_CASE("records are found through growth and shrinking, and never move") {
  base::Random random(2);
  HashedSlots<Record> records;
  std::map<std::uint64_t, Slot> expected;
  for (int phase = 0; phase < 6; ++phase) {
    const bool growing = phase % 2 == 0;
    for (int i = 0; i < 20000; ++i) {
      const std::uint64_t key = random.below(30000);
      const auto at = expected.find(key);
      if (at == expected.end() && random.chance(growing ? 9 : 1, 10)) {
        expected[key] = records.add({key});
      } else if (at != expected.end() && !random.chance(growing ? 9 : 1, 10)) {
        records.remove(at->second);
        expected.erase(at);
      }
    }
    CHECK(records.size() == expected.size());
    for (std::uint64_t key = 0; key < 30000; ++key) {
      const auto at = expected.find(key);
      CHECK(find(records, key) == (at == expected.end() ? kNoSlot : at->second));
    }
  }
}

TEST_CASE("the order of a visit depends on what is there, not on how it came there") {
  base::Random random(3);
  HashedSlots<Record> direct;
  HashedSlots<Record> with_history;
  for (std::uint64_t key = 0; key < 3000; ++key) with_history.add({1000000 + key});
  for (std::uint64_t key = 0; key < 700; ++key) {
    direct.add({key});
    with_history.add({699 - key});
  }
  for (std::uint64_t key = 0; key < 3000; ++key) {
    with_history.remove(find(with_history, 1000000 + key));
  }
  const auto order = keys_in_order(direct, 1000000);
  CHECK(std::set<std::uint64_t>(order.begin(), order.end()).size() == 700);
  CHECK(order.size() == 700);
  CHECK(keys_in_order(with_history, 1000000) == order);
  for (const std::size_t page : {1u, 2u, 7u, 64u}) CHECK(keys_in_order(direct, page) == order);
}

TEST_CASE(
    "a visit in pieces shows what was there throughout exactly once, whatever comes and goes") {
  base::Random random(4);
  HashedSlots<Record> records;
  for (std::uint64_t key = 0; key < 500; ++key) records.add({key});
  std::map<std::uint64_t, int> seen;
  std::uint64_t position = 0;
  std::uint64_t passing = 1000;
  do {
    position = records.visit(position, 3, [&](Slot slot) { ++seen[records[slot].key]; });
    for (int i = 0; i < 12; ++i) records.add({passing++});
    for (int i = 0; i < 9; ++i) {
      const Slot slot = find(records, 1000 + random.below(passing - 1000));
      if (slot != kNoSlot) records.remove(slot);
    }
  } while (position != 0);
  for (std::uint64_t key = 0; key < 500; ++key) CHECK(seen[key] == 1);
}

std::string name_of(std::uint64_t i) {
  return "volume/block-" + std::to_string(i);
}

TEST_CASE("holders are counted by mode, and only those of several modes need a record") {
  base::Random random(1);
  Holders holders;
  std::vector<Holders::Ref> refs(3);
  std::vector<ModeCounts> plain(3);
  for (int i = 0; i < 70'000; ++i) holders.add(refs[0], Mode::pr);
  CHECK(holders[refs[0]][index_of(Mode::pr)] == 70'000);
  CHECK(holders.memory() == 0);
  refs[0] = {};
  holders.add(refs[0], Mode::nl);
  holders.add(refs[0], Mode::ex);
  plain[0] = {1, 0, 0, 0, 0, 1};
  const std::size_t of_one_page = holders.memory();
  for (int step = 0; step < 20'000; ++step) {
    const std::size_t at = random.below(refs.size());
    const std::size_t mode = random.below(kModes);
    if (plain[at][mode] > 0 && random.chance(9, 10)) {
      holders.remove(refs[at], static_cast<Mode>(mode));
      --plain[at][mode];
    } else if (random.chance(1, 3)) {
      holders.add(refs[at], static_cast<Mode>(mode));
      ++plain[at][mode];
    }
    for (std::size_t i = 0; i < refs.size(); ++i) REQUIRE(holders[refs[i]] == plain[i]);
  }
  CHECK(holders.memory() == of_one_page);
}

// The daemon needs about ten more for the locks of its own clients, and has 165.
TEST_CASE("a million locks, each on a resource of its own, take at most 150 bytes each") {
  constexpr std::uint64_t kLocks = 1'000'000;
  constexpr std::uint64_t kPerSession = 50'000;
  Table table;
  Effects effects;
  for (std::uint64_t i = 0; i < kLocks; ++i) {
    table.acquire(want(lock(1 + i / kPerSession, 1 + i), name_of(i), Mode::ex), effects);
    effects.clear();
  }
  REQUIRE(table.locks() == kLocks);
  REQUIRE(table.resources() == kLocks);
  const std::size_t per_lock = table.memory() / kLocks;
  MESSAGE("bytes per lock, with a name of 19 bytes: ", per_lock);
  CHECK(per_lock <= 150);

  const std::size_t full = table.memory();
  for (std::uint64_t session = 1; session <= kLocks / kPerSession; ++session) {
    while (!table.release_some(SessionId{session}, Ending::node_gone, 1000, effects))
      effects.clear();
    effects.clear();
  }
  CHECK(table.locks() == 0);
  CHECK(table.lockspaces() == 0);
  for (std::uint64_t i = 0; i < kLocks / 10; ++i) {
    table.acquire(want(lock(100, 1 + i), name_of(i), Mode::ex), effects);
    effects.clear();
  }
  CHECK(table.memory() <= full);
}

TEST_CASE("a table that has become small gives its memory back, and stays the same") {
  Table table;
  Effects effects;
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    table.acquire(want(lock(i % 100 == 0 ? 1 : 2, 1 + i), name_of(i), Mode::ex), effects);
  }
  table.acquire(want(lock(3, 1), name_of(0), Mode::ex), effects);
  while (!table.release_some(SessionId{2}, Ending::node_gone, 1000, effects)) effects.clear();
  const std::size_t full = table.memory();
  const std::uint64_t digest = table.digest();
  {
    const Table being_sent = table.freeze();
    table.shed_memory();
    CHECK(table.memory() == full);
  }
  table.shed_memory();
  CHECK(table.memory() < full / 10);
  CHECK(table.digest() == digest);
  CHECK(table.find(in_default(name_of(0)))->waiters == 1);
  table.release({lock(1, 1), Token{1}, 0, std::nullopt}, effects);
  CHECK(table.find(in_default(name_of(0)))->waiters == 0);
}

TEST_CASE("a hundred thousand requests on one resource take less than 150 bytes each") {
  Table table;
  const std::size_t empty = table.memory();
  CHECK(empty < 32 * 1024);
  Effects effects;
  for (std::uint64_t i = 0; i < 100'000; ++i) {
    table.acquire(want(lock(1 + i / 1000, i), "one", i == 0 ? Mode::ex : Mode::pr), effects);
  }
  CHECK(table.find(in_default("one"))->waiters == 99'999);
  CHECK((table.memory() - empty) / 100'000 < 150);
  effects.clear();
  table.release({lock(1, 0), Token{1}, 0, std::nullopt}, effects);
  CHECK(effects.size() == 100'000);
}

}  // namespace
}  // namespace dlm
