// How long a command waits for a daemon, for a quorum, and for what it asked for.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "liblock/reports/client.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// Enough for a ring to form anew and for the wait after a lost node.
constexpr base::Duration kPatience = std::chrono::seconds(10);

// Who has waited so long is told what for.
constexpr base::Duration kTellAfter = std::chrono::seconds(1);

class Patience {
 public:
  // None: without end, but for a daemon or a quorum no longer than kPatience. Else so long for all
  // of it, from now on.
  explicit Patience(std::optional<base::Duration> wait);

  // The time-outs of a lock request. It also waits for a daemon that may be restarting. Without a
  // `wait`, or with one of 0, it waits up to `outage` for a daemon or a quorum.
  static Patience for_lock(std::optional<base::Duration> wait, base::Duration outage);
  bool is_for_lock() const { return is_for_lock_; }

  // A cluster that is waiting for an absent table opens no session, but that wait has an end. It
  // does not count as an outage, until `limit` has passed since the start.
  void wait_for_cold_starts(std::string socket, base::Duration limit);

  // Whether a daemon with a quorum is there. While there is none, that is what we wait for.
  void note(bool served);

  base::Duration left() const;
  bool is_over() const { return left() <= base::Duration(0); }
  base::Duration waited() const;

  // What poll() is to be given, so as to see the end of `most` or of our patience.
  int poll_timeout_ms(base::Duration most) const;

  const std::optional<base::Duration>& wait() const { return wait_; }

 private:
  bool is_in_cold_start() const;

  std::optional<base::Duration> wait_;
  base::Duration start_;
  std::optional<base::Duration> unavailable_since_;
  base::Duration outage_ = kPatience;
  bool is_for_lock_ = false;
  std::string socket_;
  base::Duration cold_start_limit_{0};
};

// What to do when the user has as many sessions at the daemon as he may.
enum class AtLimit { wait, fail };

// Connects with all of `options` but socket and times, which are set here; `tell` hears what is
// waited for, again and again. Who does not want to wait at all fails at a limit too.
base::Result<Client, Failure> connect(lock_options options, const std::string& socket,
                                      Patience& patience, AtLimit at_limit,
                                      const std::function<void(const std::string& what)>& tell);

// Whether the error means that the daemon or the quorum is missing.
bool is_transient(int error);

// What a client lacks that is not ready.
int unavailable_error(lock_client* client);

}  // namespace tools::lockctl
