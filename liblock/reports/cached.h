// Caches an answer from the daemon that many readers need. It is thread-safe.
#pragma once

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>

namespace liblock::reports {

// A reader that arrives while another one is asking waits for that answer.
template <typename Answer, typename Clock = std::chrono::steady_clock>
class Cached {
 public:
  static constexpr std::chrono::milliseconds kLifetime{900};

  std::shared_ptr<const Answer> get(const auto& ask) {
    return get(ask, [](const Answer&, auto) { return kLifetime; });
  }

  // For a Result whose cost grows with the lock table. It is cached long enough that the daemon
  // spends at most a tenth of its time on it. A slow failure is a time-out, and says nothing about
  // the cost.
  std::shared_ptr<const Answer> get_costly(const auto& ask) {
    return get(ask, [](const Answer& answer, typename Clock::duration took) {
      return std::max<typename Clock::duration>(kLifetime, (answer.has_value() ? 9 : 0) * took);
    });
  }

 private:
  std::shared_ptr<const Answer> get(const auto& ask, const auto& lifetime) {
    const std::lock_guard lock(mutex_);
    const auto begin = Clock::now();
    if (answer_ && begin < until_) return answer_;
    answer_ = std::make_shared<const Answer>(ask());
    const auto end = Clock::now();
    until_ = end + lifetime(*answer_, end - begin);
    return answer_;
  }

  std::mutex mutex_;
  std::shared_ptr<const Answer> answer_;
  typename Clock::time_point until_;
};

}  // namespace liblock::reports
