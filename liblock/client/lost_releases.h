// The releases of lost locks that have their request ids but are not commands yet. A client can
// lose millions of locks at once, and a command is twenty times as large as an entry here.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>
#include <utility>
#include <vector>

#include "liblock/client/commands.h"

namespace liblock {

struct LostLock {
  RequestId lock{};
  Token token{};
  LockFlags flags = 0;  // These are the flags of its release.
  bool adopted = false;
};

// It has at most one entry for each lock that the daemon counts against the session.
class LostReleases {
 public:
  // The locks must be sorted. Their releases get consecutive ids that start at `first`.
  void add(RequestId first, std::vector<LostLock> locks) {
    if (!locks.empty()) batches_.push_back({first, std::move(locks)});
  }

  bool empty() const { return batches_.empty(); }
  void clear() { batches_.clear(); }

  RequestId next_id() const {
    return base::part_of(batches_.front().first, batches_.front().taken);
  }

  ReleaseCommand take_next() {
    Batch& batch = batches_.front();
    const LostLock next = batch.locks[batch.taken++];
    if (batch.taken == batch.locks.size()) batches_.pop_front();
    return {{next.lock, next.token, next.flags, {}}};
  }

  // Returns null if the lock is not listed, or its release has been taken.
  LostLock* find(RequestId lock) {
    for (Batch& batch : batches_) {
      const auto rest = batch.locks.begin() + static_cast<std::ptrdiff_t>(batch.taken);
      const auto found =
          std::ranges::lower_bound(rest, batch.locks.end(), lock, {}, &LostLock::lock);
      if (found != batch.locks.end() && found->lock == lock) return &*found;
    }
    return nullptr;
  }

  void append_locks_to(std::vector<RequestId>& locks) const {
    for (const Batch& batch : batches_) {
      for (std::size_t i = batch.taken; i < batch.locks.size(); ++i)
        locks.push_back(batch.locks[i].lock);
    }
  }

 private:
  struct Batch {
    RequestId first{};
    std::vector<LostLock> locks;
    std::size_t taken = 0;
  };

  std::list<Batch> batches_;
};

}  // namespace liblock
