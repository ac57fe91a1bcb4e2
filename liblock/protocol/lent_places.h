// The shared memory for locks that are cached in one client ("lent") [safety rules 68 to 70]. While
// a place contains the word of a loan, the client locks and unlocks by changing that word, and
// sends nothing. The daemon ends the loan by clearing the word, and treats the memory as untrusted.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "base/ids.h"
#include "base/lock_flags.h"

namespace liblock::protocol {

struct LentWord {
  std::uint64_t loan = 0;  // At most 2^44 - 1, or 0 if the place is unused.
  std::uint16_t used = 0;  // The number of tokens used.
  bool held = false;
  base::LockMode mode = base::LockMode::nl;

  friend bool operator==(const LentWord&, const LentWord&) = default;
};

// A loan's word, and the holder of the lock.
class LentPlace {
 public:
  // ---- The client ----

  // Call this before the word marks the lock as held.
  void name_holder(base::RequestId acquire, base::Owner owner) {
    acquire_.store(base::value(acquire), std::memory_order_relaxed);
    owner_.store(base::value(owner), std::memory_order_relaxed);
  }

  // Returns false if the loan has ended. Later memory accesses are ordered after the change.
  bool change(const LentWord& from, const LentWord& to) {
    std::uint64_t expected = packed(from);
    return word_.compare_exchange_strong(expected, packed(to));
  }

  // ---- The daemon ----

  void lend(std::uint64_t loan) { word_.store(packed({loan})); }
  LentWord end() { return unpacked(word_.exchange(0)); }
  LentWord look() const { return unpacked(word_.load()); }
  base::RequestId acquire() const {
    return base::RequestId{acquire_.load(std::memory_order_relaxed)};
  }
  base::Owner owner() const { return base::Owner{owner_.load(std::memory_order_relaxed)}; }

 private:
  static std::uint64_t packed(const LentWord& word) {
    return word.loan << 20 | std::uint64_t{word.used} << 4 |
           static_cast<std::uint64_t>(word.mode) << 1 | std::uint64_t{word.held};
  }
  static LentWord unpacked(std::uint64_t bits) {
    const auto mode = base::mode_of(static_cast<std::uint8_t>(bits >> 1 & 7));
    return {bits >> 20, static_cast<std::uint16_t>(bits >> 4), (bits & 1) != 0,
            mode.value_or(base::LockMode::nl)};
  }

  std::atomic<std::uint64_t> word_{0};
  std::atomic<std::uint64_t> acquire_{0};
  std::atomic<std::uint64_t> owner_{0};
};

// Locks from the client's cache get ids from this value up, which request ids never reach.
inline constexpr std::uint64_t kFirstLent = std::uint64_t{1} << 48;

// The maximum number of locks that are cached in one client.
inline constexpr std::size_t kLentPlaces = 128;

using LentPlaces = std::array<LentPlace, kLentPlaces>;

static_assert(std::atomic<std::uint64_t>::is_always_lock_free);
static_assert(sizeof(LentPlaces) <= 4096);  // A page.

// Returns the places in a zero-filled shared page, or null if there is no page.
inline std::shared_ptr<LentPlaces> places_in(std::shared_ptr<void> page) {
  auto* places = static_cast<LentPlaces*>(page.get());
  return {std::move(page), places};
}

}  // namespace liblock::protocol
