// The tickets that one event loop waits for.
#pragma once

#include <set>
#include <utility>

#include "liblock/ticket/event_fd.h"

namespace liblock::ticket {

class Channel : public Operation {
 public:
  using Operation::Operation;

  int fd() const { return event_.fd(); }

  void watch(Operation& operation) {
    watched_.insert(operation.id());
    operation.subscribe(id());
  }

  void report(lock_ticket ticket) {
    ready_.insert(watched_.extract(ticket));
    event_.set();
  }

  lock_ticket next() {
    if (!ready_.empty()) return ready_.extract(ready_.begin()).value();
    event_.clear();
    return 0;
  }

  void end() override {
    for (const lock_ticket ticket : std::exchange(watched_, {})) {
      if (const auto operation = registry().find<Operation>(ticket)) operation->unsubscribe(id());
    }
  }

 private:
  EventFd event_;
  std::set<lock_ticket> watched_;
  std::set<lock_ticket> ready_;
};

}  // namespace liblock::ticket
