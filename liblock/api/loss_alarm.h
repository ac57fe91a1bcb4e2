// The lost locks that the program has not collected, and a descriptor that is readable while there
// are any. A kernel timer makes it readable at the deadline, so a suspended program sees the loss
// before any other thread has run.
#pragma once

#include <liblock/lock.h>

#include <cstddef>
#include <deque>
#include <optional>

#include "base/time.h"
#include "liblock/api/descriptor.h"
#include "liblock/client/client_config.h"

namespace liblock {

class LossAlarm {
 public:
  // Beyond this number, the oldest losses are dropped.
  static constexpr std::size_t kLossesMax = kLocksMax;

  // Creates the descriptor on first use. Returns -1 if that fails.
  int fd();
  bool watched() const { return static_cast<bool>(timer_); }

  void lost(const lock_grant& grant);
  std::optional<lock_grant> next();

  // Call this after each turn with the time until the deadline, or nullopt if nothing is held.
  void set(base::Duration now, std::optional<base::Duration> left);

 private:
  void arm(std::optional<base::Duration> at);

  Descriptor timer_;
  std::deque<lock_grant> losses_;
  std::optional<base::Duration> armed_;  // On the boot clock. Empty if the timer is off.
};

}  // namespace liblock
