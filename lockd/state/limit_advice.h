// Explains a refusal caused by a table limit: which limit was reached, which user consumes the
// most, and what to do.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "base/time.h"
#include "lockd/state/state.h"

namespace lockd {

using base::Instant;

class LimitAdvice {
 public:
  std::string on_locks(Instant now, const State& table);
  std::string on_barriers(Instant now, const State& table);
  static std::string on_lockspaces(const State& table);

 private:
  // Finding the heaviest user visits many sessions, so the result is cached for a second.
  struct Found {
    std::string text;
    std::optional<Instant> at;

    template <typename Look>
    const std::string& of(Instant now, const Look& look) {
      if (!at || base::elapsed_at_least(*at, now) >= std::chrono::seconds(1)) {
        text = look();
        at = now;
      }
      return text;
    }
  };
  Found locks_;
  Found barriers_;
};

}  // namespace lockd
