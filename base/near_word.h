// Suggests the closest known word for a mistyped one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace base {

// Returns the edit distance: the number of substitutions, insertions and deletions.
inline std::size_t wrong_letters(std::string_view a, std::string_view b) {
  std::vector<std::size_t> row(b.size() + 1);
  for (std::size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (std::size_t i = 1; i <= a.size(); ++i) {
    std::size_t diagonal = std::exchange(row[0], i);
    for (std::size_t j = 1; j <= b.size(); ++j) {
      const std::size_t change = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = std::exchange(row[j], std::min({change, row[j] + 1, row[j - 1] + 1}));
    }
  }
  return row.back();
}

// Returns an empty string if no word is close. At most half of the letters may differ.
inline std::string near_word(std::string_view typed, std::span<const std::string> known) {
  typed = typed.substr(0, 64);
  std::string nearest;
  std::size_t best = 1 + typed.size() / 2;
  for (const std::string& word : known) {
    const std::size_t wrong = wrong_letters(typed, word);
    if (wrong >= best) continue;
    best = wrong;
    nearest = word;
  }
  return nearest;
}

}  // namespace base
