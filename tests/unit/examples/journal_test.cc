#include <doctest/doctest.h>
#include <climits>
#include <functional>
#include <set>

#include "examples/journal_recovery/check.h"
#include "examples/journal_recovery/journal.h"

// The checker sees each kind of damage that is planted, and complains of nothing else.
using namespace journal_recovery;

namespace {

const Superblock kSuperblock{3, 2, 4, 100};

// A disk, and what is done to it: well as long as nothing is planted.
class Disk {
 public:
  void write(const std::string& region, unsigned sector, std::uint64_t token,
             const std::string& text) {
    trace.push_back({false, {region, sector, token, text}});
    image.replace(offset_of(kSuperblock, region, sector).value(), kSectorBytes, padded(text));
  }

  void refuse(const std::string& region, unsigned sector, std::uint64_t token,
              const std::string& text) {
    trace.push_back({true, {region, sector, token, text}});
  }

  void header(const Header& header) {
    write(journal_region(header.journal), 0, header.token, text_of(header));
  }

  void mount(unsigned journal, std::uint64_t life, std::uint64_t token) {
    header({journal, State::used, life, token, 0, 0});
  }
  void leave(unsigned journal, std::uint64_t life, std::uint64_t token) {
    header({journal, State::free, life, token, 0, 0});
  }
  void recovering(unsigned journal, std::uint64_t life, std::uint64_t token) {
    header({journal, State::recovering, life, token, 0, 0});
  }
  void recovered(unsigned journal, std::uint64_t life, std::uint64_t token, unsigned replayed,
                 unsigned dropped) {
    header({journal, State::recovered, life, token, replayed, dropped});
  }

  Block block(unsigned number) const {
    return parse_block(sector_at(image, *offset_of(kSuperblock, block_region(number), 0))).value();
  }

  // Moves 10 between two blocks as they are now.
  Intent intent(const TransactionName& name, unsigned from, unsigned to) const {
    Intent intent{name, block(from), block(to)};
    intent.from.balance -= 10;
    intent.to.balance += 10;
    for (Block* one : {&intent.from, &intent.to}) {
      ++one->version;
      one->by = name;
    }
    return intent;
  }

  void begin(const Intent& intent, std::uint64_t token) {
    write(journal_region(intent.name.journal), intent_sector(kSuperblock, intent.name.sequence),
          token, text_of(intent));
  }
  void mark(const TransactionName& name, std::uint64_t token, bool done) {
    write(journal_region(name.journal), mark_sector(kSuperblock, name.sequence), token,
          text_of(Mark{name, done}));
  }
  void apply(const Block& block, std::uint64_t token) {
    write(block_region(block.number), 0, token, text_of(block));
  }
  void transaction(const TransactionName& name, std::uint64_t journal_token, unsigned from,
                   unsigned to, std::uint64_t token) {
    const Intent all = intent(name, from, to);
    begin(all, journal_token);
    mark(name, journal_token, false);
    apply(all.from, token);
    apply(all.to, token);
    mark(name, journal_token, true);
  }

  std::string image = formatted(kSuperblock);
  std::vector<Traced> trace;
};

std::string complaints(const Disk& disk) {
  std::string all;
  for (const std::string& one : check(disk.image, disk.trace).complaints) all += one + "\n";
  return all;
}

bool complains(const Disk& disk, const std::string& what) {
  const std::string all = complaints(disk);
  INFO("complaints: ", all);
  CHECK(all.find(what) != std::string::npos);
  return all.find(what) != std::string::npos;
}

// Two owners, each with a transaction: the first one's is done.
Disk used() {
  Disk disk;
  disk.mount(1, 1, 10);
  disk.mount(2, 1, 11);
  disk.transaction({1, 1, 1}, 10, 0, 1, 20);
  return disk;
}

// The second owner dies when it has written `block` of its two blocks.
Disk orphaned(int blocks, Intent& intent) {
  Disk disk = used();
  intent = disk.intent({2, 1, 1}, 1, 2);
  disk.begin(intent, 11);
  disk.mark(intent.name, 11, false);
  if (blocks > 0) disk.apply(intent.from, 21);
  return disk;
}

void recover(Disk& disk, const Intent& intent) {
  disk.recovering(2, 1, 30);
  disk.apply(intent.from, 30);
  disk.apply(intent.to, 30);
  disk.recovered(2, 1, 30, 1, 0);
}

}  // namespace

TEST_CASE("a disk on which nothing happened is well") {
  CHECK(complaints(Disk()) == "");
}

TEST_CASE("transactions and lives in good order are well") {
  Disk disk = used();
  disk.transaction({2, 1, 1}, 11, 1, 2, 21);
  disk.transaction({1, 1, 2}, 10, 2, 3, 22);
  disk.leave(2, 1, 11);
  disk.mount(2, 2, 23);
  disk.transaction({2, 2, 1}, 23, 0, 3, 24);
  disk.leave(2, 2, 23);
  disk.leave(1, 1, 10);
  CHECK(complaints(disk) == "");
  CHECK(check(disk.image, disk.trace).transactions == 4);
}

TEST_CASE("a recovery is well, wherever its owner has died, and when it was done twice over") {
  for (const int blocks : {0, 1}) {
    Intent intent;
    Disk disk = orphaned(blocks, intent);
    SUBCASE("at once") {}
    SUBCASE("after one that was interrupted") {
      disk.recovering(2, 1, 27);
      disk.apply(intent.from, 27);
    }
    SUBCASE("while another process works on other blocks") {
      disk.recovering(2, 1, 27);
      disk.transaction({1, 1, 2}, 10, 0, 3, 28);
    }
    // The fence of the journal is up before the header says why.
    disk.refuse("journal/2", mark_sector(kSuperblock, 1), 11, text_of(Mark{intent.name, true}));
    recover(disk, intent);
    disk.refuse("block/1", 0, 21, text_of(intent.from));
    disk.leave(1, 1, 10);
    CHECK(complaints(disk) == "");
    const Verdict verdict = check(disk.image, disk.trace);
    CHECK(verdict.recoveries == 1);
    CHECK(verdict.replayed == 1);
    CHECK(verdict.refused == 2);
  }
}

TEST_CASE("what was not committed is dropped") {
  Disk disk = used();
  disk.begin(disk.intent({2, 1, 1}, 1, 2), 11);
  disk.recovering(2, 1, 30);
  SUBCASE("well") {
    disk.recovered(2, 1, 30, 0, 1);
    disk.leave(1, 1, 10);
    CHECK(complaints(disk) == "");
  }
  SUBCASE("but it is replayed") {
    disk.apply(disk.intent({2, 1, 1}, 1, 2).from, 30);
    disk.recovered(2, 1, 30, 1, 0);
    complains(disk, "block/1: transaction 2.1.1 was not committed");
    complains(disk, "the replayed and dropped counts do not match the open transaction");
  }
}

TEST_CASE("each damaged sector is found") {
  Disk disk = used();
  disk.leave(1, 1, 10);
  disk.leave(2, 1, 11);
  REQUIRE(complaints(disk) == "");
  for (std::size_t at = 0; at < disk.image.size(); at += kSectorBytes) {
    Disk damaged = disk;
    damaged.image[at + 20] = static_cast<char>(damaged.image[at + 20] ^ 4);
    CHECK(complaints(damaged) != "");
  }
  Disk shorter = disk;
  shorter.image.pop_back();
  complains(shorter, "the wrong size");
}

TEST_CASE("money that is made or lost is found") {
  Disk disk = used();
  disk.leave(1, 1, 10);
  disk.leave(2, 1, 11);
  Block block = disk.block(3);
  ++block.balance;
  disk.image.replace(*offset_of(kSuperblock, "block/3", 0), kSectorBytes, padded(text_of(block)));
  complains(disk, "the balances add up to 401 instead of 400");
  complains(disk, "differs from the last write");
}

TEST_CASE("a journal that nobody has recovered is found") {
  Intent intent;
  const Disk disk = orphaned(1, intent);
  complains(disk, "journal/2: was abandoned in incarnation 1 and not recovered");
  complains(disk, "2.1.1 was committed and never reached block/2");
  complains(disk, "the balances add up to 390 instead");
}

TEST_CASE("planted faults of a recovery are found") {
  using Plant = std::function<void(Disk&, const Intent&)>;
  struct Planted {
    const char* complaint;
    Plant plant;
  };
  const Planted planted[] = {
      {"incarnation 1: is recovered a second time",
       [](Disk& disk, const Intent& intent) {
         recover(disk, intent);
         disk.recovering(2, 1, 40);
       }},
      {"never reached block/2",
       [](Disk& disk, const Intent&) {
         disk.recovering(2, 1, 30);
         disk.recovered(2, 1, 30, 1, 0);
       }},
      {"wrote data that differs from its intent",
       [](Disk& disk, const Intent& intent) {
         disk.recovering(2, 1, 30);
         Block twice = intent.from;
         twice.balance -= 10;
         disk.apply(twice, 30);
       }},
      // Somebody has used the block as it was, and now loses what he has done.
      {"block/2: transaction 2.1.1 writes version 1 over version 1",
       [](Disk& disk, const Intent& intent) {
         disk.transaction({1, 1, 2}, 10, 2, 3, 25);
         recover(disk, intent);
       }},
      {"1.1.2: uses block/1 while journal/2 has an unfinished transaction on it",
       [](Disk& disk, const Intent&) {
         disk.recovering(2, 1, 30);
         disk.transaction({1, 1, 2}, 10, 1, 3, 31);
       }},
      {"1.1.2 was refused, though its journal is in use",
       [](Disk& disk, const Intent& intent) {
         const Intent other = disk.intent({1, 1, 2}, 0, 3);
         disk.begin(other, 10);
         disk.mark(other.name, 10, false);
         recover(disk, intent);
         disk.refuse("block/0", 0, 25, text_of(other.from));
       }},
      {"journal/1: is written by 1.1.2, which does not own it",
       [](Disk& disk, const Intent&) {
         const Intent other = disk.intent({1, 1, 2}, 0, 3);
         disk.refuse("journal/1", intent_sector(kSuperblock, 2), 10, text_of(other));
         disk.begin(other, 10);
       }},
      {"journal/1, incarnation 1: is unmounted by a process that was fenced off",
       [](Disk& disk, const Intent&) {
         disk.refuse("journal/1", mark_sector(kSuperblock, 1), 10, text_of(Mark{{1, 1, 1}, true}));
         disk.leave(1, 1, 10);
       }},
      {"block/1: a write with token 21 was accepted after one with 30",
       [](Disk& disk, const Intent& intent) {
         recover(disk, intent);
         disk.apply(intent.from, 21);
       }},
      {"journal/2: is written by 2.1.1, which does not own it",
       [](Disk& disk, const Intent& intent) {
         recover(disk, intent);
         disk.mark(intent.name, 11, true);
       }},
      {"incarnation 2: begins before the previous incarnation was recovered",
       [](Disk& disk, const Intent&) { disk.mount(2, 2, 30); }},
      {"incarnation 3: follows incarnation 1",
       [](Disk& disk, const Intent& intent) {
         recover(disk, intent);
         disk.mount(2, 3, 40);
       }},
      {"is marked recovered by a process that did not start the recovery",
       [](Disk& disk, const Intent&) {
         disk.recovering(2, 1, 30);
         disk.recovered(2, 1, 31, 1, 0);
       }},
      {"incarnation 1: is unmounted in the middle of a transaction",
       [](Disk& disk, const Intent&) { disk.leave(2, 1, 11); }},
      {"incarnation 1: is unmounted by a process that does not own it",
       [](Disk& disk, const Intent&) { disk.leave(2, 1, 12); }},
      {"has another writer's token",
       [](Disk& disk, const Intent&) {
         disk.write("journal/2", 0, 31, text_of(Header{2, State::recovering, 1, 30, 0, 0}));
       }},
  };
  for (const Planted& one : planted) {
    Intent intent;
    Disk disk = orphaned(1, intent);
    one.plant(disk, intent);
    complains(disk, one.complaint);
  }
}

TEST_CASE("planted faults of an owner are found") {
  using Plant = std::function<void(Disk&)>;
  struct Planted {
    const char* complaint;
    Plant plant;
  };
  const Planted planted[] = {
      {"1.1.2: begins in the middle of another one",
       [](Disk& disk) {
         disk.begin(disk.intent({2, 1, 1}, 1, 2), 11);
         disk.begin(disk.intent({1, 1, 2}, 1, 2), 10);
         disk.begin(disk.intent({1, 1, 2}, 1, 2), 10);
       }},
      {"1.1.3: is out of sequence",
       [](Disk& disk) {
         disk.begin(disk.intent({1, 1, 3}, 1, 2), 10);
       }},
      {"1.1.2: is based on a stale copy of block/1",
       [](Disk& disk) {
         const Intent old = disk.intent({1, 1, 2}, 1, 2);
         disk.transaction({2, 1, 1}, 11, 1, 3, 22);
         disk.begin(old, 10);
       }},
      {"1.1.2: creates or loses money",
       [](Disk& disk) {
         Intent intent = disk.intent({1, 1, 2}, 1, 2);
         ++intent.to.balance;
         disk.begin(intent, 10);
       }},
      {"1.1.2: is committed out of sequence",
       [](Disk& disk) {
         disk.mark({1, 1, 2}, 10, false);
       }},
      {"1.1.2: is marked done before its blocks are written",
       [](Disk& disk) {
         const Intent intent = disk.intent({1, 1, 2}, 1, 2);
         disk.begin(intent, 10);
         disk.mark(intent.name, 10, false);
         disk.apply(intent.from, 22);
         disk.mark(intent.name, 10, true);
       }},
      {"block/1: transaction 1.1.2 was not committed",
       [](Disk& disk) {
         const Intent intent = disk.intent({1, 1, 2}, 1, 2);
         disk.begin(intent, 10);
         disk.apply(intent.from, 22);
       }},
      {"block/1: invalid block", [](Disk& disk) { disk.write("block/1", 0, 22, "torn"); }},
      {"journal/1: invalid header", [](Disk& disk) { disk.write("journal/1", 0, 22, "torn"); }},
      {"there is no such sector",
       [](Disk& disk) {
         disk.trace.push_back({false, {"block/9", 0, 1, "text"}});
       }},
  };
  for (const Planted& one : planted) {
    Disk disk = used();
    one.plant(disk);
    complains(disk, one.complaint);
  }
}

// What stands in a sector, and where.
using namespace journal_recovery;

namespace {

const Block kOne{3, -20, 7, {2, 1, 33}};
const Block kOther{15, 1020, 9, {2, 1, 33}};

}  // namespace

TEST_CASE("each record is read as it was written") {
  CHECK(parse_superblock(text_of(Superblock{})) == Superblock{});
  CHECK(parse_block(text_of(kOne)) == kOne);
  const Intent intent{{2, 1, 33}, kOne, kOther};
  CHECK(parse_intent(text_of(intent)) == intent);
  for (const bool done : {false, true}) {
    const Mark mark{{2, 1, 33}, done};
    CHECK(parse_mark(text_of(mark)) == mark);
  }
  for (const State state : {State::free, State::used, State::recovering, State::recovered}) {
    const Header header{4, state, 3, 4294967330, 1, 2};
    CHECK(parse_header(text_of(header)) == header);
  }
}

TEST_CASE("no record is read as another one, or when any byte of it has changed") {
  const std::string text = text_of(kOne);
  CHECK_FALSE(parse_mark(text));
  CHECK_FALSE(parse_header(text));
  CHECK_FALSE(parse_intent(text));
  CHECK_FALSE(parse_block(""));
  for (std::size_t i = 0; i < text.size(); ++i) {
    std::string damaged = text;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    CHECK_FALSE(parse_block(damaged));
    CHECK_FALSE(parse_block(text.substr(0, i)));
  }
}

TEST_CASE("the longest record fits in a sector") {
  const std::uint64_t most = UINT64_MAX;
  const Block block{9999, INT64_MIN, most, {8, 4294967295, 4294967295}};
  const Intent intent{{8, 4294967295, 4294967295}, block, block};
  CHECK(text_of(intent).size() <= kSectorBytes);
  CHECK(text_of(Header{8, State::recovering, most, most, UINT_MAX, UINT_MAX}).size() <=
        kSectorBytes);
}

TEST_CASE("every sector has a place of its own, and the disk ends with the last one") {
  const Superblock superblock{3, 2, 5, 10};
  std::set<std::size_t> offsets = {0};
  for (unsigned journal = 1; journal <= 3; ++journal) {
    for (unsigned sector = 0; sector < journal_sectors(superblock); ++sector) {
      offsets.insert(offset_of(superblock, journal_region(journal), sector).value());
    }
  }
  for (unsigned block = 0; block < 5; ++block) {
    offsets.insert(offset_of(superblock, block_region(block), 0).value());
  }
  CHECK(offsets.size() * kSectorBytes == disk_bytes(superblock));
  CHECK(*offsets.rbegin() + kSectorBytes == disk_bytes(superblock));
  CHECK(formatted(superblock).size() == disk_bytes(superblock));
  for (const auto& [region, sector] : {std::pair("journal/0", 0u),
                                       {"journal/4", 0u},
                                       {"journal/1", 5u},
                                       {"block/5", 0u},
                                       {"block/1", 1u},
                                       {"block/", 0u},
                                       {"block/1x", 0u},
                                       {"super", 0u}}) {
    CHECK_FALSE(offset_of(superblock, region, sector));
  }
}

TEST_CASE("a line of the trace is read as it was written") {
  const Traced traced{true, {"block/3", 0, 4294967330, text_of(kOne)}};
  const auto read = parse_traced(text_of(traced));
  REQUIRE(read);
  CHECK(read->stale);
  CHECK(read->write.region == "block/3");
  CHECK(read->write.token == 4294967330);
  CHECK(read->write.text == text_of(kOne));
  for (const char* line :
       {"", "ok", "ok write block/3", "no write block/3 0 1 text", "ok read a 0 1 t"}) {
    CHECK_FALSE(parse_traced(line));
  }
}

// What a journal says when its owner is gone.
using namespace journal_recovery;

namespace {

const Header kHeader{2, State::used, 5, 100, 0, 0};

Intent intent(std::uint64_t life, std::uint64_t sequence) {
  const TransactionName name{2, life, sequence};
  return {name, {1, 990, sequence, name}, {4, 1010, sequence, name}};
}

std::vector<std::string> entry(const Intent& begun, bool done) {
  return {text_of(begun), text_of(Mark{begun.name, done})};
}

std::vector<std::string> operator+(std::vector<std::string> a, const std::vector<std::string>& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

}  // namespace

TEST_CASE("a new journal has nothing to replay") {
  const Replay replay = replay_of(kHeader, {"", "", "", ""});
  CHECK(replay.committed.empty());
  CHECK(replay.dropped == 0);
  CHECK_FALSE(replay.damaged);
}

TEST_CASE("what is committed and not done is replayed, in its order") {
  const Replay replay = replay_of(
      kHeader, entry(intent(5, 4), false) + entry(intent(5, 2), true) + entry(intent(5, 3), false));
  REQUIRE(replay.committed.size() == 2);
  CHECK(replay.committed[0] == intent(5, 3));
  CHECK(replay.committed[1] == intent(5, 4));
  CHECK(replay.dropped == 0);
}

TEST_CASE("what is not committed never happened, whatever mark its entry had before") {
  const Intent begun = intent(5, 6);
  for (const std::string& mark :
       {std::string(), text_of(Mark{{2, 5, 2}, true}), text_of(Mark{{2, 4, 6}, false})}) {
    const Replay replay = replay_of(kHeader, {text_of(begun), mark});
    CHECK(replay.committed.empty());
    CHECK(replay.dropped == 1);
    CHECK_FALSE(replay.damaged);
  }
}

TEST_CASE("an intent that was torn while it was written never happened") {
  const std::string torn = text_of(intent(5, 6)).substr(0, 50);
  const Replay replay = replay_of(kHeader, {torn, text_of(Mark{{2, 5, 2}, true})});
  CHECK(replay.committed.empty());
  CHECK_FALSE(replay.damaged);
}

TEST_CASE("what was committed and can not be read is damage") {
  const std::string mark = text_of(Mark{{2, 5, 6}, false});
  CHECK(replay_of(kHeader, {"damaged", mark}).damaged);
  CHECK(replay_of(kHeader, {text_of(intent(5, 7)), mark}).damaged);
}

TEST_CASE("an earlier life has nothing to say any more") {
  const Replay replay = replay_of(kHeader, entry(intent(4, 9), false) + entry(intent(3, 1), true) +
                                               std::vector{text_of(intent(4, 10)), std::string()});
  CHECK(replay.committed.empty());
  CHECK(replay.dropped == 0);
  CHECK_FALSE(replay.damaged);
}
