// The numbers behind host names, looked up by workers of the loop, so that neither the start of the
// daemon nor the ring waits for a name service.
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
  // A name without an answer is looked up again so often, and forgotten when nobody has asked for
  // it during so many retries.
  static constexpr base::Duration kRetryInterval = std::chrono::seconds(5);
  static constexpr int kRetriesMax = 12;

  // More names are not looked up.
  static constexpr std::size_t kNamesMax = 256;

  // Further addresses of one name are ignored.
  static constexpr std::size_t kNumbersMax = 64;

  // Both outlive it. The loop runs once more before it is closed, which may wait for an answer.
  NameResolver(uv_loop_t& loop, const Log& log) : loop_(loop), log_(log) {}
  ~NameResolver();
  NameResolver(const NameResolver&) = delete;
  NameResolver& operator=(const NameResolver&) = delete;

  struct Found {
    std::string number;  // "192.0.2.2:5500"; the last that was found. Empty: none so far.
    std::string wrong;   // Why there is none, with a remedy; empty while it is looked up.
    std::vector<std::string> numbers{};  // All of the last answer, sorted.
  };

  // The number of an address, which may be one. A name is looked up when it is asked for first.
  Found find(const std::string& address);

  // Waits for the answer.
  static base::Result<std::string, std::string> look_up(const base::Address& address);

  // Looks up again: all names, or one.
  void refresh();
  void refresh(const std::string& address);

  // To be called now and then.
  void attend(base::Instant now);

  // Grows when an answer is another one than before.
  std::uint64_t changes() const { return changes_; }

 private:
  struct Query;
  struct Name {
    base::Address address;
    Found found;
    Query* query = nullptr;  // Under way; the loop's.
    int retries = 0;         // Since it was asked for last.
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
