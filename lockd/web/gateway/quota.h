// Shares a limit among callers. A caller may use four fifths of what the others leave, so one that
// asks for too much does not lock them out.
#pragma once

#include <cstddef>
#include <map>
#include <string>

namespace lockd::web::gateway {

class Quota {
 public:
  explicit Quota(std::size_t limit) : free_(limit) {}

  bool has_room_for(const std::string& caller) const {
    const auto found = used_.find(caller);
    return (found == used_.end() ? 0 : found->second) < 4 * free_;
  }

  void take(const std::string& caller) {
    ++used_[caller];
    --free_;
  }

  void give_back(const std::string& caller) {
    if (--used_.at(caller) == 0) used_.erase(caller);
    ++free_;
  }

 private:
  std::size_t free_;
  std::map<std::string, std::size_t> used_;
};

}  // namespace lockd::web::gateway
