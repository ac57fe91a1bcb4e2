// Large objects that the replica no longer needs. Freeing a whole table would hold up the ring, so
// the driver takes them, and destroys them in another thread.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

namespace lockd {

class Discards {
 public:
  using Objects = std::vector<std::shared_ptr<void>>;

  // Leaves `object` in its initial state.
  template <typename Object>
  void add(Object& object) {
    if (objects_.size() == kObjectsMax) objects_.erase(objects_.begin());
    objects_.push_back(std::make_shared<Object>(std::exchange(object, {})));
  }

  Objects take() { return std::exchange(objects_, {}); }

 private:
  // Beyond this number, the oldest one is destroyed at once.
  static constexpr std::size_t kObjectsMax = 16;

  Objects objects_;
};

}  // namespace lockd
