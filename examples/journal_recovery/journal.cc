#include "journal.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <sstream>
#include <string_view>
#include <utility>

namespace journal_recovery {
namespace {

constexpr std::array kStates = {"free", "used", "recovering", "recovered"};

// FNV-1a. It finds a torn or damaged sector; it is no protection against malice.
std::uint64_t sum_of(const std::string& text) {
  std::uint64_t sum = 14695981039346656037u;
  for (const char byte : text) sum = (sum ^ static_cast<unsigned char>(byte)) * 1099511628211u;
  return sum;
}

std::string sealed(const std::string& body) {
  return body + " sum " + std::to_string(sum_of(body));
}

std::string named(const TransactionName& name) {
  return std::to_string(name.journal) + ' ' + std::to_string(name.life) + ' ' +
         std::to_string(name.sequence);
}

std::string body_of(const Block& block) {
  return "block " + std::to_string(block.number) + " balance " + std::to_string(block.balance) +
         " version " + std::to_string(block.version) + " by " + named(block.by);
}

// Takes a sealed text apart, word by word. Once something is not as expected it stays so.
class Words {
 public:
  explicit Words(const std::string& text) {
    const auto end = text.rfind(" sum ");
    const std::string body = end == std::string::npos ? "" : text.substr(0, end);
    good_ = end != std::string::npos && sealed(body) == text;
    words_.str(body);
  }

  void expect(const std::string& wanted) { good_ = good_ && word() == wanted; }

  template <typename Number>
  void expect(const std::string& wanted, Number& number) {
    expect(wanted);
    read(number);
  }

  template <typename Number>
  void read(Number& number) {
    good_ = good_ && static_cast<bool>(words_ >> number);
  }

  void read(TransactionName& name) {
    read(name.journal);
    read(name.life);
    read(name.sequence);
  }

  void read(Block& block) {
    expect("block", block.number);
    expect("balance", block.balance);
    expect("version", block.version);
    expect("by");
    read(block.by);
  }

  std::string word() {
    std::string word;
    words_ >> word;
    return word;
  }

  bool ended() { return good_ && (words_ >> std::ws).eof(); }

 private:
  std::istringstream words_;
  bool good_ = false;
};

// The number behind the prefix.
std::optional<unsigned> number_in(std::string_view region, std::string_view prefix) {
  if (!region.starts_with(prefix)) return std::nullopt;
  region.remove_prefix(prefix.size());
  unsigned number = 0;
  const char* end = region.data() + region.size();
  const auto parsed = std::from_chars(region.data(), end, number);
  if (parsed.ec != std::errc() || parsed.ptr != end) return std::nullopt;
  return number;
}

}  // namespace

std::string text_of(const Superblock& superblock) {
  return sealed("disk journals " + std::to_string(superblock.journals) + " entries " +
                std::to_string(superblock.entries) + " blocks " +
                std::to_string(superblock.blocks) + " balance " +
                std::to_string(superblock.balance));
}

std::string text_of(const Block& block) {
  return sealed(body_of(block));
}

std::string text_of(const Header& header) {
  return sealed("journal " + std::to_string(header.journal) + ' ' +
                kStates[static_cast<std::size_t>(header.state)] + " life " +
                std::to_string(header.life) + " token " + std::to_string(header.token) +
                " replayed " + std::to_string(header.replayed) + " dropped " +
                std::to_string(header.dropped));
}

std::string text_of(const Intent& intent) {
  return sealed("intent " + named(intent.name) + ' ' + body_of(intent.from) + ' ' +
                body_of(intent.to));
}

std::string text_of(const Mark& mark) {
  return sealed((mark.done ? "done " : "commit ") + named(mark.name));
}

std::string text_of(const TransactionName& name) {
  return std::to_string(name.journal) + '.' + std::to_string(name.life) + '.' +
         std::to_string(name.sequence);
}

std::optional<Superblock> parse_superblock(const std::string& text) {
  Words words(text);
  Superblock superblock;
  words.expect("disk");
  words.expect("journals", superblock.journals);
  words.expect("entries", superblock.entries);
  words.expect("blocks", superblock.blocks);
  words.expect("balance", superblock.balance);
  return words.ended() ? std::optional(superblock) : std::nullopt;
}

std::optional<Block> parse_block(const std::string& text) {
  Words words(text);
  Block block;
  words.read(block);
  return words.ended() ? std::optional(block) : std::nullopt;
}

std::optional<Header> parse_header(const std::string& text) {
  Words words(text);
  Header header;
  words.expect("journal", header.journal);
  const std::string state = words.word();
  words.expect("life", header.life);
  words.expect("token", header.token);
  words.expect("replayed", header.replayed);
  words.expect("dropped", header.dropped);
  for (std::size_t i = 0; i < kStates.size() && words.ended(); ++i) {
    header.state = static_cast<State>(i);
    if (state == kStates[i]) return header;
  }
  return std::nullopt;
}

std::optional<Intent> parse_intent(const std::string& text) {
  Words words(text);
  Intent intent;
  words.expect("intent");
  words.read(intent.name);
  words.read(intent.from);
  words.read(intent.to);
  return words.ended() ? std::optional(intent) : std::nullopt;
}

std::optional<Mark> parse_mark(const std::string& text) {
  Words words(text);
  Mark mark;
  const std::string kind = words.word();
  mark.done = kind == "done";
  words.read(mark.name);
  return words.ended() && (mark.done || kind == "commit") ? std::optional(mark) : std::nullopt;
}

std::string journal_region(unsigned journal) {
  return "journal/" + std::to_string(journal);
}

std::string block_region(unsigned block) {
  return "block/" + std::to_string(block);
}

unsigned intent_sector(const Superblock& superblock, std::uint64_t sequence) {
  return 1 + 2 * static_cast<unsigned>(sequence % superblock.entries);
}

unsigned mark_sector(const Superblock& superblock, std::uint64_t sequence) {
  return intent_sector(superblock, sequence) + 1;
}

unsigned journal_sectors(const Superblock& superblock) {
  return 1 + 2 * superblock.entries;
}

std::optional<std::size_t> offset_of(const Superblock& superblock, const std::string& region,
                                     unsigned sector) {
  const std::size_t in_journal = journal_sectors(superblock);
  if (const auto journal = number_in(region, "journal/")) {
    if (*journal < 1 || *journal > superblock.journals || sector >= in_journal) return std::nullopt;
    return (1 + (*journal - 1) * in_journal + sector) * kSectorBytes;
  }
  if (const auto block = number_in(region, "block/")) {
    if (*block >= superblock.blocks || sector != 0) return std::nullopt;
    return (1 + superblock.journals * in_journal + *block) * kSectorBytes;
  }
  return std::nullopt;
}

std::size_t disk_bytes(const Superblock& superblock) {
  return (1 + std::size_t{superblock.journals} * journal_sectors(superblock) + superblock.blocks) *
         kSectorBytes;
}

std::string formatted(const Superblock& superblock) {
  std::string image(disk_bytes(superblock), '\0');
  const auto put = [&image](std::size_t offset, const std::string& text) {
    image.replace(offset, kSectorBytes, padded(text));
  };
  put(0, text_of(superblock));
  for (unsigned i = 1; i <= superblock.journals; ++i) {
    put(*offset_of(superblock, journal_region(i), 0), text_of(Header{.journal = i}));
  }
  for (unsigned i = 0; i < superblock.blocks; ++i) {
    put(*offset_of(superblock, block_region(i), 0),
        text_of(Block{.number = i, .balance = superblock.balance}));
  }
  return image;
}

std::string sector_at(const std::string& image, std::size_t offset) {
  const std::string sector = image.substr(offset, kSectorBytes);
  return sector.substr(0, sector.find('\0'));
}

std::string padded(std::string text) {
  text.resize(kSectorBytes, '\0');
  return text;
}

std::string text_of(const Write& write) {
  return "write " + write.region + ' ' + std::to_string(write.sector) + ' ' +
         std::to_string(write.token) + ' ' + write.text;
}

std::optional<Write> parse_write(const std::string& line) {
  std::istringstream words(line);
  std::string verb;
  Write write;
  words >> verb >> write.region >> write.sector >> write.token;
  std::getline(words >> std::ws, write.text);
  return words && verb == "write" ? std::optional(write) : std::nullopt;
}

std::string text_of(const Traced& traced) {
  return (traced.stale ? "stale " : "ok ") + text_of(traced.write);
}

std::optional<Traced> parse_traced(const std::string& line) {
  const bool stale = line.starts_with("stale ");
  if (!stale && !line.starts_with("ok ")) return std::nullopt;
  const auto write = parse_write(line.substr(line.find(' ') + 1));
  return write ? std::optional(Traced{stale, *write}) : std::nullopt;
}

Replay replay_of(const Header& header, const std::vector<std::string>& sectors) {
  Replay replay;
  for (std::size_t i = 0; i + 1 < sectors.size(); i += 2) {
    const auto intent = parse_intent(sectors[i]);
    const auto mark = parse_mark(sectors[i + 1]);
    const bool ours = intent && mark && mark->name == intent->name;
    // What an earlier life has left was brought to an end before this one began.
    if (ours && !mark->done && mark->name.life == header.life) {
      replay.committed.push_back(*intent);
    } else if (!ours && mark && !mark->done && mark->name.life == header.life) {
      replay.damaged = true;
    } else if (!ours && intent && intent->name.life == header.life) {
      ++replay.dropped;  // The mark is that of the transaction which had this entry before.
    }
  }
  std::sort(replay.committed.begin(), replay.committed.end(),
            [](const Intent& a, const Intent& b) { return a.name < b.name; });
  return replay;
}

}  // namespace journal_recovery
