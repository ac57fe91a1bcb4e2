// What is written down: the journals and blocks in the sectors of the disk, and the trace of all
// writes. All of it is lines of text, so that `strings` shows a whole disk. What may follow what is
// check.h's business.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace journal_recovery {

constexpr std::size_t kSectorBytes = 256;

// The records in the sectors. Each has a checksum.

// The first sector: what the disk was made for.
struct Superblock {
  unsigned journals = 8;
  unsigned entries = 4;  // Of each journal, used in a ring.
  unsigned blocks = 16;
  std::int64_t balance = 1000;  // Of each block at first.

  friend bool operator==(const Superblock&, const Superblock&) = default;
};

// A transaction: the journal it was written to, which owner of that journal wrote it (its lives are
// counted), and which one of the owner's it is.
struct TransactionName {
  unsigned journal = 0;
  std::uint64_t life = 0;
  std::uint64_t sequence = 0;

  friend auto operator<=>(const TransactionName&, const TransactionName&) = default;
};

// An account. Each transaction that changes it raises the version by one.
struct Block {
  unsigned number = 0;
  std::int64_t balance = 0;
  std::uint64_t version = 0;
  TransactionName by = {};

  friend bool operator==(const Block&, const Block&) = default;
};

enum class State {
  free,        // Its last owner has left in good order, and nothing is to be done.
  used,        // Somebody owns it, or has died with it.
  recovering,  // The dead owner's transactions are being brought to an end,
  recovered,   // or have been: once in each life that ended so.
};

// The first sector of a journal.
struct Header {
  unsigned journal = 0;
  State state = State::free;
  std::uint64_t life = 0;
  std::uint64_t token = 0;  // Of who wrote this: the owner, or who recovers.
  unsigned replayed = 0;
  unsigned dropped = 0;

  bool is_clean() const { return state == State::free || state == State::recovered; }

  friend bool operator==(const Header&, const Header&) = default;
};

// What a transaction is about to do: both blocks as they will be, whole. To write them twice does
// no harm, so a recovery that was interrupted is simply done again.
struct Intent {
  TransactionName name;
  Block from;
  Block to;

  friend bool operator==(const Intent&, const Intent&) = default;
};

// Behind the intent: that it is valid, and later that both blocks are where they belong.
struct Mark {
  TransactionName name;
  bool done = false;

  friend bool operator==(const Mark&, const Mark&) = default;
};

std::string text_of(const Superblock& superblock);
std::string text_of(const Block& block);
std::string text_of(const Header& header);
std::string text_of(const Intent& intent);
std::string text_of(const Mark& mark);
std::string text_of(const TransactionName& name);  // For people: "2.1.33".

// None if it is no such record, or not as it was written.
std::optional<Superblock> parse_superblock(const std::string& text);
std::optional<Block> parse_block(const std::string& text);
std::optional<Header> parse_header(const std::string& text);
std::optional<Intent> parse_intent(const std::string& text);
std::optional<Mark> parse_mark(const std::string& text);

// Where the sectors are in the disk's one file. It is divided in regions, and each region has a
// lock of the same name in the lockspace, and a fence of the same name in front of it: "journal/2",
// "block/5".

constexpr const char* kLockspace = "journal_recovery";

std::string journal_region(unsigned journal);  // 1 to Superblock::journals.
std::string block_region(unsigned block);      // 0 to Superblock::blocks - 1.

// Of a journal: sector 0 is the header, then each entry has an intent and a mark.
unsigned intent_sector(const Superblock& superblock, std::uint64_t sequence);
unsigned mark_sector(const Superblock& superblock, std::uint64_t sequence);
unsigned journal_sectors(const Superblock& superblock);

// In bytes from the beginning of the file. None: there is no such sector.
std::optional<std::size_t> offset_of(const Superblock& superblock, const std::string& region,
                                     unsigned sector);
std::size_t disk_bytes(const Superblock& superblock);

// A new disk, on which nothing has happened.
std::string formatted(const Superblock& superblock);

// The text of the sector at an offset that is there.
std::string sector_at(const std::string& image, std::size_t offset);

// The text of a sector as it is written: filled up with zeros. At most kSectorBytes long.
std::string padded(std::string text);

// A write as it is asked for: "write REGION SECTOR TOKEN TEXT".
struct Write {
  std::string region;
  unsigned sector = 0;
  std::uint64_t token = 0;
  std::string text;
};

// What the disk did with it. The trace has a line for each, in the order in which the disk did it:
// "ok" or "stale", and the write.
struct Traced {
  bool stale = false;  // It was refused.
  Write write;
};

std::string text_of(const Write& write);
std::optional<Write> parse_write(const std::string& line);
std::string text_of(const Traced& traced);
std::optional<Traced> parse_traced(const std::string& line);

// What a journal says when its owner is gone: which of its transactions have to be brought to an
// end, and which ones never happened.
struct Replay {
  std::vector<Intent> committed;  // And not done, in the order in which they were written.
  unsigned dropped = 0;           // Begun and not committed: no block has anything of them.
  bool damaged = false;           // Something was committed whose intent can not be read.
};

// `sectors` are those behind the header: intent, mark, intent, mark...
Replay replay_of(const Header& header, const std::vector<std::string>& sectors);

}  // namespace journal_recovery
