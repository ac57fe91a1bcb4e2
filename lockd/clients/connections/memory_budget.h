// Counts the memory that each user occupies for one purpose, and shares it out by the rule of
// lockd/state/shares.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "lockd/state/shares.h"

namespace lockd {

class MemoryBudget {
 public:
  // Holds a part of the budget, which must outlive it. Without a budget it counts nothing.
  class Charge {
   public:
    Charge() = default;
    Charge(MemoryBudget& budget, std::uint32_t uid) : budget_(&budget), uid_(uid) {}
    Charge(Charge&& other) noexcept { *this = std::move(other); }
    Charge& operator=(Charge&& other) noexcept {
      std::swap(budget_, other.budget_);
      std::swap(uid_, other.uid_);
      std::swap(bytes_, other.bytes_);
      return *this;
    }
    ~Charge() { set(0); }

    void set(std::size_t bytes) {
      if (bytes == bytes_ || budget_ == nullptr) return;
      std::size_t& own = budget_->of_user_[uid_];
      own = own - bytes_ + bytes;
      budget_->taken_ = budget_->taken_ - bytes_ + bytes;
      bytes_ = bytes;
      if (own == 0) budget_->of_user_.erase(uid_);
    }

   private:
    MemoryBudget* budget_ = nullptr;
    std::uint32_t uid_ = 0;
    std::size_t bytes_ = 0;
  };

  // Queues are charged in these steps, so most messages need no accounting. A shorter queue is
  // always allowed.
  static constexpr std::size_t kStepBytes = std::size_t{64} * 1024;
  static constexpr std::size_t in_steps(std::size_t bytes) { return bytes - bytes % kStepBytes; }

  MemoryBudget() = default;
  MemoryBudget(const MemoryBudget&) = delete;
  MemoryBudget& operator=(const MemoryBudget&) = delete;

  bool is_within(std::size_t limit, std::uint32_t uid, bool is_root) const {
    return lets_take(limit, taken_, 0, is_root, [&] {
      const auto found = of_user_.find(uid);
      return found == of_user_.end() ? 0 : found->second;
    });
  }

 private:
  std::size_t taken_ = 0;
  std::map<std::uint32_t, std::size_t> of_user_;
};

}  // namespace lockd
