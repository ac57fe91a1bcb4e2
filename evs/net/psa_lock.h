// From version 3 on, mbedTLS keeps keys in one store per process, and its default build does not
// lock that store. Threads that may use it take turns with this lock.
#pragma once

#include <mbedtls/version.h>

#include <mutex>

namespace evs::net {

// The lock is empty if mbedTLS needs none.
[[nodiscard]] inline std::unique_lock<std::recursive_mutex> lock_psa() {
#if MBEDTLS_VERSION_MAJOR >= 3 && !defined(MBEDTLS_THREADING_C)
  static std::recursive_mutex mutex;
  return std::unique_lock(mutex);
#else
  return {};
#endif
}

}  // namespace evs::net
