// Remembers which streams held their locks until the release, so that a client that has missed the
// response gets the same one again. Beyond the limit, the oldest release is forgotten early.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "base/time.h"

namespace lockd::web::gateway {

class RecentReleases {
 public:
  static constexpr std::size_t kReleasesMax = 65'536;
  static constexpr base::Duration kAgeMax = std::chrono::minutes(1);

  // The caller, and the id of the hold.
  using Key = std::pair<std::string, std::string>;

  void add(base::Instant now, const Key& key) {
    while (!oldest_first_.empty() &&
           (oldest_first_.size() >= kReleasesMax || oldest_first_.front()->second <= now.boot)) {
      until_.erase(oldest_first_.front());
      oldest_first_.pop_front();
    }
    const auto [entry, is_new] = until_.insert_or_assign(key, now.boot + kAgeMax);
    if (is_new) oldest_first_.push_back(entry);
  }

  // The id is being used for another lock.
  void forget(const Key& key) {
    if (const auto found = until_.find(key); found != until_.end()) found->second = {};
  }

  bool contains(base::Instant now, const Key& key) const {
    const auto found = until_.find(key);
    return found != until_.end() && now.boot < found->second;
  }

 private:
  std::map<Key, base::Duration> until_;
  std::deque<std::map<Key, base::Duration>::iterator> oldest_first_;
};

}  // namespace lockd::web::gateway
