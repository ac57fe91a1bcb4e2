// What the judge of sealing remembers of each datagram, and a set of those. A run adds several for
// each datagram, so the set is one array: std::unordered_set took a tenth of the simulator's time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

namespace sim {

// Two independent hashes of some bytes. Equal bytes have equal ones; unequal bytes have different
// ones but once in 2^128. Just as rarely both are zero, which marks a free place.
struct Fingerprint {
  std::uint64_t a = 0;
  std::uint64_t b = 0;

  friend bool operator==(const Fingerprint&, const Fingerprint&) = default;
};

class Fingerprints {
 public:
  bool contains(const Fingerprint& one) const { return places_[place_of(one)] == one; }

  // False if it was there.
  bool insert(const Fingerprint& one) {
    if (std::exchange(places_[place_of(one)], one) == one) return false;
    if (2 * ++size_ > places_.size()) grow();
    return true;
  }

 private:
  std::size_t place_of(const Fingerprint& one) const {
    const std::size_t mask = places_.size() - 1;
    std::size_t at = one.a & mask;
    while (places_[at] != one && places_[at] != Fingerprint{}) at = (at + 1) & mask;
    return at;
  }

  void grow() {
    const auto before = std::exchange(places_, std::vector<Fingerprint>(2 * places_.size()));
    for (const Fingerprint& one : before) {
      if (one != Fingerprint{}) places_[place_of(one)] = one;
    }
  }

  std::vector<Fingerprint> places_ = std::vector<Fingerprint>(1024);  // A power of two.
  std::size_t size_ = 0;
};

}  // namespace sim
