// Adopts all locks of a failure for one program, and frees them only when that program commits
// (lock_repair_begin() in liblock/recovery.h).
#pragma once

#include <liblock/recovery.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "liblock/api/client.h"

namespace liblock {

LockRequest adoption_of(const lock_retained& lock);

// The table hands out retained locks one at a time, so a repair first takes a claim: an exclusive
// recovery lock that is named after the failure. If the program fails halfway, the claim is
// retained together with the locks adopted so far. The rest of the failure is then available only
// to the repair that adopts the claim, which thus gets all locks.
class Repair {
 public:
  Repair(lock_client* client, const lock_failure& failure) : client_(client), failure_(failure) {}
  ~Repair();
  Repair(const Repair&) = delete;
  Repair& operator=(const Repair&) = delete;

  // These return an enum lock_error or 0. BUSY and NOT_FOUND mean that another program was faster.
  int begin();
  int commit();

  const lock_failure& failure() const { return failure_; }
  const lock_retained* lock(std::size_t index) const {
    return index < locks_.size() ? &locks_[index].lock : nullptr;
  }
  Duration valid_for() const;

 private:
  struct Adopted {
    std::string name;
    lock_retained lock;  // It points to `name`.
  };

  struct Claim {
    std::uint64_t failure = 0;
    lock_grant grant{};
  };

  int adopt_claimed();
  int adopt_locks_of(const lock_failure& failure);
  int adopt(const std::vector<LockRequest>& requests);
  int release_claims();

  lock_client* const client_;
  lock_failure failure_;
  std::deque<Adopted> locks_;
  std::vector<Claim> claims_;
  std::size_t released_ = 0;  // commit() has released so many of locks_.
  bool adopting_ = false;     // An adoption has been requested.
  bool committed_ = false;
};

}  // namespace liblock
