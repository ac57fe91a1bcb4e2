// Recovery of retained locks for C++20. This is a header-only wrapper for liblock/recovery.h, which
// documents the behaviour and errors of each call.
//
//   ringlock::recovery volumes(client, "volumes");
//   while (auto repair = volumes.next_repair(stop)) {
//     for (const ringlock::retained_lock& lock : repair->locks()) mend(lock.name, lock.token);
//     repair->commit();  // If mend() throws, the locks are retained again.
//   }
#ifndef LIBLOCK_RECOVERY_HPP
#define LIBLOCK_RECOVERY_HPP
#if __cplusplus <= 201703L
#error "liblock/recovery.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/recovery.h>
#include <liblock/client.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

namespace ringlock {

// A lock of a failure.
struct retained_lock {
  explicit retained_lock(const lock_retained& lock)
      : failure(lock.failure),
        id(lock.id),
        name(lock.name, lock.name_len),
        how(static_cast<mode>(lock.mode)),
        range(lock.range),
        token(lock.grant.token) {}

  std::uint64_t failure;
  std::uint64_t id;
  std::string name;
  mode how;
  byte_range range;
  std::uint64_t token;  // The new fencing token in a repair. It is 0 in a listing.
};

// Holds all locks of a failure. Only commit() frees them, and the destructor otherwise leaves them
// retained. The client must outlive this object.
class repair {
 public:
  // Takes ownership of the result of lock_repair_begin().
  repair(lock_client* client, lock_repair* begun) : client_(client), repair_(begun) {
    while (const lock_retained* lock = lock_repair_lock(begun, locks_.size()))
      locks_.emplace_back(*lock);
  }

  const lock_failure& failure() const { return *lock_repair_failure(repair_.get()); }
  const std::vector<retained_lock>& locks() const { return locks_; }

  // Returns true if the cluster has forgotten its locks, so that all data must be checked.
  bool is_cold_start() const { return failure().cause == LOCK_CAUSE_COLD_START; }

  // Returns the guaranteed remaining time of the locks. Check it before each write.
  std::chrono::nanoseconds valid_for() const {
    return std::chrono::nanoseconds(lock_repair_valid_for_ns(repair_.get()));
  }
  bool is_held() const { return valid_for() > std::chrono::nanoseconds(0); }

  // States that the data is repaired, and frees the locks. Throws errc::lost if they were lost.
  void commit() { check(client_, lock_repair_commit(repair_.get()), 0, "lock_repair_commit"); }

 private:
  struct closer {
    void operator()(lock_repair* begun) const noexcept { lock_repair_close(begun); }
  };

  lock_client* client_;
  std::unique_ptr<lock_repair, closer> repair_;
  std::vector<retained_lock> locks_;
};

// Recovers the failures of one lockspace. The client must outlive this object.
class recovery {
 public:
  recovery(client& owner, std::string lockspace)
      : client_(owner.client_), listeners_(owner.listeners_), lockspace_(std::move(lockspace)) {}

  // Reports whether the lockspace retains locks.
  lock_retention_info retention() const {
    lock_retention_info info{};
    info.size = sizeof info;
    check(client_, lock_retention(client_, lockspace_.c_str(), &info), 0, "lock_retention");
    return info;
  }

  // These wait for a failure that is ready for repair, and adopt all its locks. If several programs
  // race, exactly one gets them. The result is std::nullopt after a stop or the time-out.
  std::optional<repair> next_repair(std::stop_token stop = {}) {
    return begin(0, -1, std::move(stop));
  }
  std::optional<repair> next_repair_for(std::chrono::milliseconds timeout) {
    return begin(0, detail::milliseconds(timeout), {});
  }

  // Returns std::nullopt if this failure is not ready, has ended, or is being repaired.
  std::optional<repair> try_repair(std::uint64_t failure) { return begin(failure, 0, {}); }

  // Returns the failures, oldest first.
  std::vector<lock_failure> failures() const {
    std::vector<lock_failure> all;
    const int error = lock_failures(client_, lockspace_.c_str(), append<lock_failure>, &all);
    check(client_, error, 0, "lock_failures");
    return all;
  }

  // Returns the oldest failure that has reached `stage`, or std::nullopt after the time-out.
  std::optional<lock_failure> await_failure(std::chrono::milliseconds timeout,
                                            lock_failure_stage stage = LOCK_STAGE_LEASE) const {
    lock_failure found{};
    found.size = sizeof found;
    const int error = lock_await_failure(client_, lockspace_.c_str(), stage,
                                         detail::milliseconds(timeout), nullptr, &found);
    if (error == LOCK_ERROR_TIMEOUT) return std::nullopt;
    check(client_, error, 0, "lock_await_failure");
    return found;
  }

  std::vector<retained_lock> locks_of(std::uint64_t failure) const {
    std::vector<retained_lock> all;
    const int error =
        lock_retained_locks(client_, lockspace_.c_str(), failure, append<retained_lock>, &all);
    check(client_, error, 0, "lock_retained_locks");
    return all;
  }

  // States that the holder is harmless. Returns false if the failure does not exist (any more).
  bool confirm(std::uint64_t failure, lock_proof proof) {
    return was_found(lock_confirm_failure(client_, lockspace_.c_str(), failure, proof),
                     "lock_confirm_failure");
  }

  // States that the data needs no repair. Returns false if the failure does not exist (any more).
  bool declare_recovered(std::uint64_t failure) {
    return was_found(lock_declare_recovered(client_, lockspace_.c_str(), failure),
                     "lock_declare_recovered");
  }

  // Adopts one lock, or returns std::nullopt if another program was faster. Only held::release()
  // frees it, and the destructor otherwise leaves it retained.
  std::optional<held> adopt(const retained_lock& lock) {
    const lock_retained wanted{sizeof wanted,
                               lock.failure,
                               lock.id,
                               lockspace_.c_str(),
                               lock.name.data(),
                               lock.name.size(),
                               static_cast<lock_mode>(lock.how),
                               lock.range,
                               {}};
    lock_outcome outcome{};
    outcome.mode = wanted.mode;
    if (!was_found(lock_adopt(client_, &wanted, &outcome.grant), "lock_adopt")) return std::nullopt;
    terms on;
    on.flags = LOCK_FLAG_RECOVERY;
    return held(on, client_, listeners_, outcome);
  }

  // Take the ticket before you fence a machine, and confirm afterwards. A confirmation applies to
  // all lockspaces, and returns false if it covers nothing.
  std::uint64_t fencing_ticket() const {
    std::uint64_t ticket = 0;
    check(client_, lock_fencing_ticket(client_, &ticket), 0, "lock_fencing_ticket");
    return ticket;
  }
  bool confirm_node_fenced(std::uint32_t node, std::uint64_t ticket) {
    return was_found(lock_confirm_fencing(client_, node, nullptr, ticket), "lock_confirm_fencing");
  }
  bool confirm_agent_fenced(const std::string& agent, std::uint64_t ticket) {
    return was_found(lock_confirm_fencing(client_, 0, agent.c_str(), ticket),
                     "lock_confirm_fencing");
  }

 private:
  template <typename Element, typename Item>
  static int append(const Item* item, void* all) {
    static_cast<std::vector<Element>*>(all)->emplace_back(*item);
    return 0;
  }

  bool was_found(int error, const char* call) const {
    if (error == LOCK_ERROR_NOT_FOUND) return false;
    check(client_, error, 0, call);
    return true;
  }

  std::optional<repair> begin(std::uint64_t failure, int timeout_ms, std::stop_token stop) {
    const detail::stop_word word(client_, std::move(stop));
    lock_repair* begun = nullptr;
    const int error =
        lock_repair_begin(client_, lockspace_.c_str(), failure, timeout_ms, word.get(), &begun);
    const bool stopped = error == LOCK_ERROR_CANCELLED && word.stopped();
    if (stopped || error == LOCK_ERROR_TIMEOUT || !was_found(error, "lock_repair_begin"))
      return std::nullopt;
    return repair(client_, begun);
  }

  lock_client* client_;
  std::shared_ptr<detail::listeners> listeners_;
  std::string lockspace_;
};

}  // namespace ringlock

#endif
#endif
