// Limits one user's share of a common resource to four times the amount that is still free. A heavy
// user can therefore take four fifths, and some always remains for light users. A final reserve
// lets root repair the situation.
#pragma once

#include <cstddef>

namespace lockd {

// Whether a user may take `more` units when `taken` of `limit` are in use. `own()` returns the
// user's current amount, and is called only when needed.
template <typename Own>
bool lets_take(std::size_t limit, std::size_t taken, std::size_t more, bool root, Own own) {
  constexpr std::size_t kMostOfTheRest = 4;
  constexpr std::size_t kPartOfRoot = 64;
  const std::size_t for_him = root ? limit : limit - limit / kPartOfRoot;
  if (taken + more > for_him) return false;
  if (root) return true;
  const std::size_t most = kMostOfTheRest * (for_him - taken - more);
  return taken + more <= most || own() + more <= most;
}

}  // namespace lockd
