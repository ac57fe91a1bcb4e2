// Decides which releases say that more locks of the same failure will follow [safety rule 126].
// After work has failed in a lockspace, they do so until all locks that were held there are gone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "base/bytes.h"
#include "base/hash.h"

namespace liblock {

class FailedWork {
 public:
  // Each lock remembers this, even a cached one: its lockspace can be marked while it is held.
  struct Place {
    std::uint32_t lockspace = 0;  // Two names with the same hash only delay each other's repair.
    std::uint32_t failure = 0;    // The lockspace's latest failure at the time of the grant.
  };

  static std::uint32_t key_of(std::string_view name) {
    return static_cast<std::uint32_t>(base::hash_bytes(0, base::bytes_of(name)));
  }

  Place add(std::string_view name) {
    const std::uint32_t key = key_of(name);
    Lockspace& lockspace = lockspaces_[key];
    ++lockspace.held;
    return {key, lockspace.failure};
  }

  // All locks that are held in this lockspace now belong to the failure.
  void fail(const Place& lock) {
    Lockspace& lockspace = lockspaces_.at(lock.lockspace);
    ++lockspace.failure;
    awaited_ += lockspace.held - lockspace.awaited;
    lockspace.awaited = lockspace.held;
  }

  bool awaits_any() const { return awaited_ > 0; }

  // Returns whether a failure still awaits other locks.
  bool remove(const Place& lock) {
    Lockspace& lockspace = lockspaces_.at(lock.lockspace);
    if (lock.failure != lockspace.failure) {
      --lockspace.awaited;
      --awaited_;
    }
    const bool awaits_more = lockspace.awaited > 0;
    if (--lockspace.held == 0 && lockspaces_.size() > 1) lockspaces_.erase(lock.lockspace);
    return awaits_more;
  }

 private:
  struct Lockspace {
    std::size_t held = 0;
    std::size_t awaited = 0;  // So many of those were granted before the latest failure.
    std::uint32_t failure = 0;
  };

  // At most one entry has no lock. It saves an allocation in each cycle of a single lock.
  std::unordered_map<std::uint32_t, Lockspace> lockspaces_;
  std::size_t awaited_ = 0;
};

}  // namespace liblock
