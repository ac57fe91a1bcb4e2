// The tickets of this process. A forked child begins with an empty registry. No registry is ever
// destroyed, so threads can use it while the process exits.
#pragma once

#include <bit>
#include <functional>
#include <map>
#include <memory>
#include <mutex>

#include "liblock/ticket/operation.h"

namespace liblock::ticket {

class Registry {
 public:
  static constexpr std::size_t kTicketsMax = std::size_t{1} << 20;

  // Returns null if there is no such ticket, or if it is of another kind.
  template <typename Kind>
  std::shared_ptr<Kind> find(lock_ticket id) const {
    const auto found = operations_.find(id);
    return found == operations_.end() ? nullptr : std::dynamic_pointer_cast<Kind>(found->second);
  }

  template <typename Kind>
  std::shared_ptr<Kind> find(void* callback_argument) const {
    return find<Kind>(std::bit_cast<lock_ticket>(callback_argument));
  }

  // Returns 0 or an enum lock_error.
  int add(const std::shared_ptr<Operation>& operation);

  // These end the operations first.
  void remove(lock_ticket id);
  void remove_all_of(lock_ticket client);

  // A child must close its copy of each socket, or the locks would outlive the parent.
  void close_after_fork(const void* handle, std::function<void()> close);
  void forget_handle(const void* handle) { closers_.erase(handle); }
  void close_handles_of_parent() const;

 private:
  std::map<lock_ticket, std::shared_ptr<Operation>> operations_;
  std::map<const void*, std::function<void()>> closers_;
};

Lock lock_registry();

// The caller must hold the lock.
Registry& registry();

// Runs a job in a thread of its own. The job is called, and destroyed, with the lock held.
void run_in_background(std::function<void(Lock&)> job);

// Makes a blocking call without the lock.
template <typename Call>
auto unlocked(Lock& lock, Call call) noexcept {
  lock.unlock();
  auto result = call();
  lock.lock();
  return result;
}

}  // namespace liblock::ticket
