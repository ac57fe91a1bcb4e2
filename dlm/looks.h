// The budget of a search for deadlocks. A look is a visit to one place in a queue, to one holder,
// to a further wait of an owner, or to a further part of a request.
#pragma once

#include <algorithm>
#include <cstddef>

#include "dlm/store.h"

namespace dlm {

// It borrows the number of looks that are left, so all searches of one command share it.
class Looks {
 public:
  Looks(const Store& store, std::size_t& left) : store_(store), left_(left) {}

  bool left() const { return left_ > 0; }

  // Consumes looks, and returns whether the search may continue.
  bool take(std::size_t looks = 1) {
    looks = std::min(looks, left_);
    left_ -= looks;
    store_.count_searched(looks);
    return left();
  }

 private:
  const Store& store_;
  std::size_t& left_;
};

}  // namespace dlm
