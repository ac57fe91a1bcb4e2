// The locks that one session holds or waits for on behalf of its caller. It remembers what it has
// promised for each, and frees none earlier unless the caller releases it [safety rules 75 to 77].
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <variant>

#include "base/minimum_wait.h"
#include "liblock/client/busy_check.h"
#include "lockd/web/gateway/calls.h"
#include "lockd/web/gateway/lookups.h"

namespace lockd::web::gateway {

using liblock::BusyCheck;
using liblock::Done;
using liblock::Failed;
using liblock::Granted;
using liblock::GrantLost;
using liblock::Released;

class Holds {
 public:
  // It is called with the id of each hold that lasted until its release.
  using OnRelease = std::function<void(Instant, const std::string&)>;

  Holds(ClientMachine& machine, Lookups& lookups, Replies& replies, OnRelease on_release)
      : machine_(machine),
        lookups_(lookups),
        replies_(replies),
        on_release_(std::move(on_release)) {}

  void start(Instant now, CallId call, const Take& take);
  void start(Instant now, CallId call, const Renew& renew);
  void start(Instant now, CallId call, const Keep& keep);
  void start(Instant now, CallId call, const Release& release);

  // The connection of this call has ended.
  void abandon(Instant now, CallId call);

  // Ends every call that waits for the daemon. Granted locks stay.
  void refuse_pending(Instant now, const Refusal& refusal);

  void on(Instant now, const Granted& granted);
  void on(Instant now, const Failed& failed);
  void on(Instant now, const liblock::Blocked& blocked);
  void on(Instant now, const GrantLost& lost);
  void on(Instant now, const liblock::Revoked& revoked);
  void on(Instant now, const Released& released);
  void on(Instant now, const Done& done);

  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const;

  bool contains(const std::string& hold) const { return by_secret_.contains(hold); }
  bool empty() const { return holds_.empty() && releases_.empty() && keeps_.empty(); }

 private:
  struct Waiting {
    LockRequest lock;
    bool once = false;
    ClientClock clock{};
    BusyCheck check = BusyCheck();
  };
  struct Holding {
    base::MinimumWait promise;  // The last reported deadline, plus the margin.
  };
  struct Expiring {
    base::MinimumWait promise;
  };
  struct Hold {
    CallId call{};
    std::string secret;
    std::variant<Waiting, Holding, Expiring> state;
    RequestId request{};
    Instant deadline{};  // The last one that was reported, less the allowance for slew.
    std::string revocation{};
  };

  Hold* find(CallId call);
  Hold* find(RequestId request);
  Hold* find(const std::string& secret);
  void acquire(Instant now, Hold& hold);
  void check_refused_job(Instant now, const Hold& hold);
  void skip_or_retry(Instant now, CallId call, const auto& answer);
  Duration promise(Instant now, Hold& hold, ClientClock clock);
  void let_expire(Instant now, Hold& hold);
  void refuse(Instant now, Hold& hold, const Refusal& refusal);
  std::optional<RequestId> remove(Instant now, Hold& hold, bool lost = false);

  ClientMachine& machine_;
  Lookups& lookups_;
  Replies& replies_;
  OnRelease on_release_;
  std::map<CallId, Hold> holds_;
  std::map<std::string, CallId> by_secret_;
  std::map<RequestId, CallId> by_request_;
  std::map<RequestId, CallId> releases_;
  std::map<RequestId, CallId> keeps_;
  std::set<std::pair<Duration, CallId>> timers_;  // An entry may outlive its hold.
};

// The refusal for a hold that does not exist, or that can no longer be renewed.
Refusal hold_is_gone();

}  // namespace lockd::web::gateway
