// The budget of a search for deadlocks. A look is a visit to one place in a queue or to one holder.
#pragma once

#include <algorithm>
#include <cstddef>

#include "dlm/store.h"

namespace dlm {

// It borrows the number of looks that are left, so all searches of one command share it.
class Looks {
 public:
  Looks(const Store& store, std::size_t& left, bool bounded)
      : store_(store), left_(left), bounded_(bounded) {}

  bool left() const { return left_ > 0; }

  // Consumes one look, and returns whether the search may continue.
  bool take() { return take(1); }

  // The same for further waits of an owner and for further parts of a request. They cost looks only
  // in bounded steps, because older formats must end their searches where they always did.
  bool take_extra(std::size_t records) {
    if (bounded_) return take(records);
    store_.count_searched(records);
    return true;
  }

 private:
  bool take(std::size_t looks) {
    looks = std::min(looks, left_);
    left_ -= looks;
    store_.count_searched(looks);
    return left();
  }

  const Store& store_;
  std::size_t& left_;
  bool bounded_;
};

}  // namespace dlm
