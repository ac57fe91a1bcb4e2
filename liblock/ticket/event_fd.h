// A descriptor that is readable from set() until clear().
#pragma once

#include <poll.h>
#include <sys/eventfd.h>

#include <array>
#include <utility>

#include "liblock/api/descriptor.h"
#include "liblock/ticket/registry.h"

namespace liblock::ticket {

class EventFd {
 public:
  // This is negative if the process had no descriptor left.
  int fd() const { return descriptor_.get(); }

  void set() {
    if (!std::exchange(is_set_, true)) eventfd_write(fd(), 1);
  }

  void clear() {
    eventfd_t count = 0;
    if (std::exchange(is_set_, false)) eventfd_read(fd(), &count);
  }

  // Waits without the lock until this descriptor or the other one is readable, and clears this one.
  void poll_with(Lock& lock, int other, int timeout_ms) {
    std::array<pollfd, 2> both{{{fd(), POLLIN, 0}, {other, POLLIN, 0}}};
    unlocked(lock, [&] { return poll(both.data(), both.size(), timeout_ms); });
    clear();
  }

 private:
  Descriptor descriptor_{eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  bool is_set_ = false;
};

}  // namespace liblock::ticket
