// Long work that is divided into steps, so that a daemon can serve the ring in between
// (docs/internals/lock-table.md, "Work in steps").
#pragma once

#include <cstddef>
#include <generator>
#include <limits>
#include <optional>
#include <utility>

// GCC reports this falsely for each generator whose allocation it has inlined.
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"

namespace base {

// A coroutine that yields the number of records that it has visited since it last did so. It does
// nothing until it is run, and what it refers to must neither move nor change before its end.
using Steps = std::generator<std::size_t>;

// `co_yield base::elements_of(steps)` runs other steps as a part of these.
using std::ranges::elements_of;

// Runs one piece of work at a time.
class StepRunner {
 public:
  // Earlier work is dropped where it stands.
  void start(Steps steps) {
    next_.reset();
    steps_.emplace(std::move(steps));
  }

  bool is_busy() const { return steps_.has_value(); }

  // Goes on until the work has visited this many records or has ended. Returns their number.
  std::size_t run(std::size_t records) {
    std::size_t visited = 0;
    while (steps_ && visited < records) {
      next_ ? void(++*next_) : void(next_.emplace(steps_->begin()));
      if (*next_ == steps_->end()) {
        next_.reset();
        steps_.reset();
      } else {
        visited += **next_;
      }
    }
    return visited;
  }

  void finish() { run(std::numeric_limits<std::size_t>::max()); }

 private:
  std::optional<Steps> steps_;
  std::optional<std::ranges::iterator_t<Steps>> next_;
};

// Runs all steps at once.
inline void finish(Steps steps) {
  for (auto step = steps.begin(); step != steps.end();) ++step;
}

}  // namespace base
