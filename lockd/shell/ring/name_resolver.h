// Resolves host names in worker threads, so that neither the daemon's start-up nor the ring waits
// for a name service. In identifiers, a "number" is a numeric IP address with its port.
#pragma once

#include <uv.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/address.h"
#include "base/result.h"
#include "base/time.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class NameResolver {
 public:
  // An unresolved name is retried at this interval. It is dropped if it is not requested during the
  // given number of retries.
  static constexpr base::Duration kRetryInterval = std::chrono::seconds(5);
  static constexpr int kRetriesMax = 12;

  // Names beyond this limit are not resolved.
  static constexpr std::size_t kNamesMax = 256;

  // Further addresses of one name are ignored.
  static constexpr std::size_t kNumbersMax = 64;

  // Both references must outlive this object. The loop runs once more before it is closed, which
  // may wait for an answer.
  NameResolver(uv_loop_t& loop, const Log& log) : loop_(loop), log_(log) {}
  ~NameResolver();
  NameResolver(const NameResolver&) = delete;
  NameResolver& operator=(const NameResolver&) = delete;

  struct Found {
    std::string number;  // The latest result, such as "192.0.2.2:5500", or empty.
    std::string wrong;   // The error, with advice. Empty while the lookup is pending.
    std::vector<std::string> numbers{};  // All addresses of the last answer, sorted.
  };

  // Returns the IP address for `address`, which may already be numeric. The first request for a
  // name starts its lookup.
  Found find(const std::string& address);

  // Waits for the answer.
  static base::Result<std::string, std::string> look_up(const base::Address& address);

  // Resolves all names again, or a single name.
  void refresh();
  void refresh(const std::string& address);

  // Call this periodically.
  void attend(base::Instant now);

  // Increases whenever the result of a lookup changes.
  std::uint64_t changes() const { return changes_; }

 private:
  struct Query;
  struct Name {
    base::Address address;
    Found found;
    Query* query = nullptr;  // The lookup in progress. The loop owns it.
    int retries = 0;         // Retries since the name was last requested.
  };

  void ask(Name& name);
  void take(Name& name, int status, const addrinfo* answers);

  uv_loop_t& loop_;
  const Log& log_;
  std::map<std::string, Name> names_;
  base::Duration asked_at_{0};
  std::uint64_t changes_ = 0;
};

}  // namespace lockd
