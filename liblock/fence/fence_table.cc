#include "liblock/fence/fence_table.h"

#include <algorithm>
#include <string_view>

namespace liblock {
namespace {

// Returns a successor of `old` that says exactly what both records say, if there is one.
std::optional<FenceRecord> merged(const FenceRecord& old, const FenceRecord& added) {
  const base::Range hull{std::min(old.range.start, added.range.start),
                         std::max(old.range.end, added.range.end)};
  const FenceTokens highest{std::max(old.tokens.any, added.tokens.any),
                            std::max(old.tokens.written, added.tokens.written)};
  const bool touches = old.range.start <= added.range.end && added.range.start <= old.range.end;
  const bool extends = touches && old.tokens == added.tokens && !hull.whole();
  const bool supersedes = hull == added.range && highest == added.tokens;
  if (old.range != added.range && !extends && !supersedes) return std::nullopt;
  return FenceRecord{old.index, old.generation + 1, highest, old.lockspace, old.name, hull};
}

}  // namespace

FenceTokens FenceTable::seen(const FenceName& name, base::Range range) const {
  const auto found = locks_.find(name);
  if (found == locks_.end()) return {};
  return {found->second.any.highest(range), found->second.written.highest(range)};
}

bool FenceTable::has_recorded(const FenceAccess& access) const {
  const auto found = locks_.find(access.lock);
  if (found == locks_.end()) return false;
  const TokenMap& map = access.use == FenceUse::write ? found->second.written : found->second.any;
  return map.lowest(access.range) >= access.token;
}

std::optional<FenceRecord> FenceTable::prepare(const FenceAccess& access) const {
  FenceRecord record{.index = static_cast<std::uint32_t>(entries_.size()),
                     .generation = 1,
                     .tokens = FenceTokens{}.raised(access.use, access.token),
                     .lockspace = access.lock.first,
                     .name = access.lock.second,
                     .range = access.range};
  if (const auto found = locks_.find(access.lock); found != locks_.end()) {
    if (auto successor = merge(found->second, record)) return successor;
  }
  if (!redundant_.empty()) {
    record.index = *redundant_.begin();
    record.generation = entries_[record.index].record.generation + 1;
  }
  if (record.index == capacity_) return std::nullopt;
  return record;
}

std::optional<FenceRecord> FenceTable::merge(const Lock& lock, const FenceRecord& added) const {
  if (added.range.whole() && lock.whole) return merged(entries_[*lock.whole].record, added);
  base::Range with_neighbours = added.range;
  if (with_neighbours.start > 0) --with_neighbours.start;
  if (with_neighbours.end < base::Range::kEnd) ++with_neighbours.end;
  std::optional<FenceRecord> successor;
  for (const TokenMap* map : {&lock.any, &lock.written}) {
    map->for_each(with_neighbours, [&](const TokenMap::Piece& piece) {
      if (!successor && piece.token != 0) successor = merged(entries_[piece.record].record, added);
    });
  }
  return successor;
}

std::vector<const FenceRecord*> FenceTable::most_ranges_of_one_lock() const {
  std::map<std::pair<std::string_view, std::string_view>, std::vector<const FenceRecord*>> by_lock;
  std::vector<const FenceRecord*>* most = nullptr;
  for (const auto& [record, references] : entries_) {
    if (record.range.whole()) continue;
    auto& ranges = by_lock[{record.lockspace, record.name}];
    ranges.push_back(&record);
    if (most == nullptr || ranges.size() > most->size()) most = &ranges;
  }
  return most != nullptr ? std::move(*most) : std::vector<const FenceRecord*>();
}

std::optional<FenceRecord> FenceTable::prepare_summary() const {
  std::vector<const FenceRecord*> oldest = most_ranges_of_one_lock();
  if (oldest.size() < 2) return std::nullopt;
  std::ranges::sort(oldest, {}, [](const FenceRecord* one) { return one->tokens.any; });
  oldest.resize(std::max<std::size_t>(oldest.size() / 4, 2));
  FenceRecord summary = *oldest.back();
  ++summary.generation;
  for (const FenceRecord* one : oldest) {
    summary.range = {std::min(summary.range.start, one->range.start),
                     std::max(summary.range.end, one->range.end)};
  }
  // A server that restores its tokens in any order loses nothing if such a record rejects one.
  summary.tokens.written = summary.tokens.any;
  const auto whole = locks_.at({summary.lockspace, summary.name}).whole;
  return summary.range.whole() && whole ? merged(entries_[*whole].record, summary) : summary;
}

void FenceTable::put(const FenceRecord& record) {
  if (record.index == entries_.size()) entries_.emplace_back();
  entries_[record.index].record = record;
  add_references(record.index, 0);  // A record from a file may be redundant from the start.
  Lock& lock = locks_[{record.lockspace, record.name}];
  if (record.range.whole()) lock.whole = record.index;
  const auto count = [this](const TokenMap::Piece& piece, int change) {
    if (piece.token != 0) add_references(piece.record, change);
  };
  lock.any.raise(record.range, {record.tokens.any, record.index}, count);
  lock.written.raise(record.range, {record.tokens.written, record.index}, count);
}

void FenceTable::add_references(std::uint32_t index, int change) {
  Entry& entry = entries_[index];
  entry.references += change;
  if (entry.references == 0 && !entry.record.range.whole()) {
    redundant_.insert(index);
  } else {
    redundant_.erase(index);
  }
}

}  // namespace liblock
