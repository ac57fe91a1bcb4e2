// Checks every reply of every gateway against the order of commands. The lock checker covers what
// HTTP sessions share with other sessions. The properties are stated in docs/internals/testing.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/sim/http_exchange.h"
#include "tests/sim/lock_checker.h"

namespace sim {

// What a command means for HTTP sessions, in addition to its effects on locks.
struct OrderedHttp {
  std::optional<base::SessionId> opened{};
  std::optional<dlm::LockName> executed{};  // This request has reached the lock table.
  std::set<std::string> taken{};            // Programs or minimum holds have these afterwards.

  // These requests have an event for the outcome of their hold, and the first has the oldest.
  std::vector<dlm::LockName> hold_events{};
};

class HttpChecker : public OrderListener {
 public:
  void ordered(const Applied& applied) override;
  void began_empty(std::uint64_t epoch) override { last_cold_ = epoch; }

  void client_asks(base::SessionId session, const HttpOperation& lock);
  void client_releases(dlm::LockName lock) { requests_[lock].given_up = true; }

  // `renewed` is the time of the last attempt that extended the deadline.
  void client_lost(TrueTime now, base::SessionId session, TrueTime renewed);

  // From now on, nothing prevents a renewal.
  void undisturbed(TrueTime now) { undisturbed_from_ = now; }

  // A gateway replies to a call that it has received at `began`.
  void replied(TrueTime now, TrueTime began, const HttpCall& call, const HttpOutcome& outcome);

  const std::optional<Violation>& violation() const { return violation_; }

 private:
  static constexpr TrueTime kNotYet = TrueTime::max();

  struct Session {
    std::uint64_t epoch = 0;
    TrueTime ended = kNotYet;
    TrueTime revoked = kNotYet;
    std::vector<base::RequestId> events{};
  };

  struct Request {
    HttpOperation asked;
    bool given_up = false;
    bool reported_over = false;

    // These follow the order.
    bool executed = false;
    bool live = false;
    bool has_hold_event = false;
    base::Token token{};
    std::uint64_t event = 0;
    std::optional<std::uint64_t> wanted_by;  // The number of that event.
  };

  struct Period {
    TrueTime from{};
    TrueTime until{};
  };

  void follow(Session& session, const dlm::Effect& effect);
  void follow_holders(const std::set<std::string>& taken);
  void check_gone(base::SessionId id);
  void check_result(TrueTime began, base::SessionId id, const HttpOperation& operation,
                    const HttpResult& result);
  void check_grant(dlm::LockName lock, const HttpResult& result);
  void check_once(TrueTime began, dlm::LockName lock, HttpResult::State state);
  void check_events(const gateway::PollEvents& poll, const std::vector<HttpResult>& events);
  void report(const char* property, dlm::LockName about, const std::string& what);

  TrueTime now_{};
  TrueTime undisturbed_from_ = kNotYet;
  std::uint64_t last_cold_ = 0;
  std::map<base::SessionId, Session> sessions_;
  std::map<dlm::LockName, Request> requests_;
  std::map<std::string, Period> last_taken_;
  std::optional<Violation> violation_;
};

}  // namespace sim
