// Queries one daemon over its socket and renders the data for the page, the JSON API and the
// metrics. It is thread-safe, and the daemon receives few queries regardless of the request rate.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/result.h"
#include "tools/lockctl/ask/cached.h"
#include "tools/lockctl/ask/happenings.h"
#include "tools/lockctl/ask/lists.h"
#include "tools/lockctl/ask/query.h"

namespace tools::web {

// Selects one page of the lock list.
struct LocksWanted {
  lockctl::LockChoice choice;
  std::size_t offset = 0;
  std::size_t limit = 50;
};

constexpr std::size_t kLocksPerPageMax = 200;

using JsonAnswer = base::Result<std::string, lockctl::Failure>;

class DaemonView {
 public:
  explicit DaemonView(std::string socket) : socket_(std::move(socket)) {}

  // Records events until the process exits. Call it on a dedicated thread.
  [[noreturn]] void listen() { lockctl::Query::follow(socket_, happenings_); }

  JsonAnswer status();
  JsonAnswer members();
  JsonAnswer changes();
  JsonAnswer deadlocks();
  JsonAnswer barriers();
  JsonAnswer lockspaces();
  JsonAnswer ring_log();
  JsonAnswer locks(const LocksWanted& wanted);
  JsonAnswer lock(const std::string& lockspace, const std::string& name);
  std::string events(std::uint64_t after) const;

  // The data for the live page, in one response.
  JsonAnswer overview();

  // Why this node is not granting locks, or an empty string if it is ready.
  std::string why_not_ready();

  std::string metrics();

  const std::string& socket() const { return socket_; }

  // Whether any rule denies reading. It is also true if the daemon does not answer.
  bool rules_limit_reading();

 private:
  using LockList = base::Result<lockctl::LockList, lockctl::Failure>;
  template <typename Answer>
  using Cached = lockctl::Cached<Answer>;

  template <typename Ask>
  JsonAnswer ask(Cached<JsonAnswer>& cached, Ask question);
  base::Result<lockctl::Query, lockctl::Failure> connect() const;

  std::string socket_;
  lockctl::Happenings happenings_;
  Cached<JsonAnswer> status_;
  Cached<JsonAnswer> members_;
  Cached<JsonAnswer> changes_;
  Cached<JsonAnswer> deadlocks_;
  Cached<JsonAnswer> barriers_;
  Cached<JsonAnswer> lockspaces_;
  Cached<JsonAnswer> ring_log_;
  Cached<LockList> locks_;
  Cached<std::string> not_ready_;
  Cached<std::string> metrics_;
  Cached<bool> rules_limit_reading_;
};

}  // namespace tools::web
