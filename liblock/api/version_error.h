// How the drop-in libraries explain a version error. Their interfaces can only return a code.
#pragma once

#include <array>
#include <atomic>
#include <cstdio>

namespace liblock {

// Writes the advice to standard error, but only once, because programs retry in a loop.
inline void report_version_error(const char* advice) {
  static std::atomic_flag is_reported;
  if (!is_reported.test_and_set()) std::fprintf(stderr, "ringlock: %s\n", advice);
}

// `advice_of` is lock_advice() or lock_evs_advice(), and this thread has just failed to connect.
template <typename Handle>
void report_version_error(std::size_t (*advice_of)(Handle*, char*, std::size_t)) {
  std::array<char, 512> advice{};
  advice_of(nullptr, advice.data(), advice.size());
  report_version_error(advice.data());
}

}  // namespace liblock
