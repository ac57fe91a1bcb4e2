// The highest token of each byte of one lock, and the record that stores it. FenceTable uses the
// records' reference counts to find those that have become redundant.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <map>

#include "base/range.h"

namespace liblock {

class TokenMap {
 public:
  // Consecutive bytes that have their token from the same record. Bytes without a token have 0,
  // and no record. A map has at most two pieces for each record that it refers to, plus one.
  struct Piece {
    std::uint64_t token = 0;
    std::uint32_t record = 0;

    friend bool operator==(const Piece&, const Piece&) = default;
  };

  // Calls `visit` for each piece that overlaps the range.
  void for_each(base::Range range, const auto& visit) const {
    for (auto at = std::prev(pieces_.upper_bound(range.start));
         at != pieces_.end() && at->first < range.end; ++at) {
      visit(at->second);
    }
  }

  std::uint64_t highest(base::Range range) const {
    std::uint64_t token = 0;
    for_each(range, [&](const Piece& piece) { token = std::max(token, piece.token); });
    return token;
  }

  std::uint64_t lowest(base::Range range) const {
    std::uint64_t token = UINT64_MAX;
    for_each(range, [&](const Piece& piece) { token = std::min(token, piece.token); });
    return token;
  }

  // Assigns `raised` to the bytes that have no higher token. It calls `count(piece, 1)` for each
  // piece that it adds, and `count(piece, -1)` for each that it removes.
  void raise(base::Range range, const Piece& raised, const auto& count) {
    if (raised.token == 0) return;
    const auto split = [&](std::uint64_t offset) {
      const auto [at, added] =
          pieces_.emplace(offset, std::prev(pieces_.upper_bound(offset))->second);
      if (added) count(at->second, 1);
      return at;
    };
    if (range.end != base::Range::kEnd) split(range.end);
    for (auto at = split(range.start); at != pieces_.end() && at->first <= range.end;) {
      if (at->first < range.end && at->second.token <= raised.token) {
        count(raised, 1);
        count(at->second, -1);
        at->second = raised;
      }
      if (at != pieces_.begin() && std::prev(at)->second == at->second) {
        count(at->second, -1);
        at = pieces_.erase(at);
      } else {
        ++at;
      }
    }
  }

 private:
  std::map<std::uint64_t, Piece> pieces_ = {{0, Piece{0, 0}}};  // The key is a piece's start.
};

}  // namespace liblock
