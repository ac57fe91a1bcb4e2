// Timers on this node's boot clock, for entries of the table that end when a node orders it.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/time.h"

namespace lockd {

template <typename Key>
class Timers {
 public:
  void set(Key key, base::Duration end) {
    stop(key);
    ends_[key] = end;
    in_order_.emplace(end, key);
  }

  // Does nothing if the key has no timer.
  void stop(Key key) {
    const auto found = ends_.find(key);
    if (found == ends_.end()) return;
    in_order_.erase({found->second, key});
    ends_.erase(found);
  }

  void drop(const std::function<bool(Key)>& is_over) {
    for (auto at = ends_.begin(); at != ends_.end();) {
      const Key key = (at++)->first;
      if (is_over(key)) stop(key);
    }
  }

  // Returns at most `most` keys whose timers expired `late` ago. They expire once more after
  // `again`, because the command that the caller sends may be lost.
  std::vector<Key> take_due(base::Instant now, base::Duration late, base::Duration again,
                            std::size_t most) {
    std::vector<Key> due;
    while (due.size() < most && !in_order_.empty() && in_order_.begin()->first + late <= now.boot) {
      due.push_back(in_order_.begin()->second);
      set(due.back(), now.boot + again);
    }
    return due;
  }

  // The time at which take_due() will next return a key.
  std::optional<base::Duration> next_due(base::Duration late) const {
    if (in_order_.empty()) return std::nullopt;
    return in_order_.begin()->first + late;
  }

  std::optional<base::Duration> end_of(Key key) const {
    const auto found = ends_.find(key);
    return found == ends_.end() ? std::nullopt : std::optional(found->second);
  }

  std::size_t size() const { return ends_.size(); }

 private:
  std::map<Key, base::Duration> ends_;
  std::set<std::pair<base::Duration, Key>> in_order_;
};

}  // namespace lockd
