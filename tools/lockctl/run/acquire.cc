#include "tools/lockctl/run/acquire.h"

#include <liblock/query.h>
#include <liblock/recovery.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <format>
#include <print>
#include <string_view>
#include <thread>
#include <utility>
#include <variant>

#include "liblock/api/handle.h"
#include "liblock/api/holder_queries.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/proc.h"
#include "tools/lockctl/run/descendants.h"
#include "tools/lockctl/run/enclosing_runs.h"
#include "tools/lockctl/run/obstacles.h"
#include "tools/lockctl/run/patience.h"

namespace tools::lockctl {
namespace {

// With -n, this is enough for a daemon to restart or for a ring to form again.
constexpr base::Duration kBriefOutage = std::chrono::seconds(3);

// No cluster waits this long for a lease, so only repeated failures can exceed it.
constexpr base::Duration kOldLeasesMax = std::chrono::minutes(15);

// A job may start its successor in the background just before it exits.
constexpr base::Duration kAncestorCheckDelay = std::chrono::milliseconds(500);

// A waiter looks for failures at growing intervals, because there can be many waiters.
constexpr base::Duration kFailureCheckIntervalMax = std::chrono::minutes(1);

base::Duration outage_limit(const Wanted& wanted) {
  if (wanted.wait != base::Duration(0)) return std::max(kPatience, wanted.lease.length);
  return wanted.hold_at_least ? std::min(kBriefOutage, *wanted.hold_at_least / 2) : kBriefOutage;
}

// An absent node may bring back a table in which the job has run, so a try must not outwait its
// hold.
base::Duration table_wait_limit(const Wanted& wanted) {
  return wanted.hold_at_least ? *wanted.hold_at_least / 2 : base::Duration::max();
}

// The outcome of the request that is under way.
struct Outcome {
  bool done = false;
  lock_outcome is{};
};

void note_outcome(lock_client*, const lock_outcome* outcome, void* arg) {
  *static_cast<Outcome*>(arg) = {true, *outcome};
}

void tell_holder(const Obstacles& obstacles) {
  if (obstacles.holders.empty() || obstacles.holders.front().is_retained()) return;
  const ShownLock& holder = obstacles.holders.front();
  std::fprintf(stderr, "lockctl: held by %s%s: %s\n",
               machine_text(holder.node, holder.identity).c_str(),
               holder.orphaned ? " (gone; its lease is expiring)" : "",
               program_text(holder.command, holder.identity).c_str());
}

// A failure that needs somebody to act is more important than one that ends by itself.
std::optional<ShownFailure> worst_failure(const Obstacles& obstacles) {
  if (obstacles.failures.empty()) return std::nullopt;
  return *std::ranges::min_element(obstacles.failures, {},
                                   [](const ShownFailure& one) { return remedy_of(one).empty(); });
}

Failure no_holder() {
  return {kUnavailable,
          "the lock was not granted, although no running program is known to hold it. The cluster "
          "may be waiting for old leases to expire after a restart or a node failure; try again, "
          "or use a longer --wait",
          LOCK_ERROR_NOT_QUORATE};
}

Failure held_by_ancestor(const std::string& name, pid_t ancestor) {
  return {kUsage,
          printable(name) + " is held by an ancestor of this process, " + described(ancestor) +
              ", so waiting for it would deadlock. Take the lock in only one place. A command "
              "that should get it after the ancestor needs setsid and --wait"};
}

class Acquisition {
 public:
  explicit Acquisition(const Wanted& wanted)
      : wanted_(wanted), patience_(Patience::for_lock(wanted.wait, outage_limit(wanted))) {
    patience_.wait_for_cold_starts(wanted.socket, table_wait_limit(wanted));
  }

  base::Result<Held, Failure> run() {
    lock_options options{};
    options.command = wanted_.holder.c_str();
    (wanted_.lease.or_less ? options.preferred_lease_ms : options.lease_ms) =
        std::chrono::ceil<std::chrono::milliseconds>(wanted_.lease.length).count();
    auto connected = connect(options, wanted_.socket, patience_, AtLimit::wait,
                             [this](const std::string& what) { tell(what); });
    if (!connected) return base::error(connected.error());
    client_ = std::move(*connected);
    // A grant whose lease was over when we heard of it is none: ask again.
    for (;;) {
      Outcome outcome;
      if (!adopt(outcome)) {
        const auto waited =
            wanted_.wait == base::Duration(0) ? try_once(outcome) : wait_for(outcome);
        if (!waited) return base::error(waited.error());
      }
      const int error = outcome.is.error;
      if (error == 0) return Held{std::move(client_), outcome.is.grant, outcome.is, wanted_.socket};
      if (error == LOCK_ERROR_CANCELLED && wanted_.recovery) continue;  // See check_failures().
      if (error != LOCK_ERROR_LOST) return base::error(failure(error));
      patience_.note(false);
      if (patience_.is_over()) return base::error(failure(LOCK_ERROR_NOT_QUORATE));
    }
  }

 private:
  // Returns false if there is nothing to adopt, or if another program was faster.
  bool adopt(Outcome& outcome) {
    const auto found = wanted_.recovery ? failure_obstacles().adoptable : std::nullopt;
    if (!found) return false;
    const lock_retained lock{sizeof lock,
                             value(found->session),
                             value(found->request),
                             lockspace(),
                             wanted_.name.c_str(),
                             wanted_.name.size(),
                             wanted_.mode,
                             range_,
                             {}};
    outcome.is.mode = wanted_.mode;
    outcome.is.error = lock_adopt(client_.get(), &lock, &outcome.is.grant);
    return outcome.is.error != LOCK_ERROR_NOT_FOUND && outcome.is.error != LOCK_ERROR_BUSY;
  }

  // The result is empty unless the lockspace has failures.
  Obstacles failure_obstacles() const {
    return lockspace_has_failures(client_.get(), wanted_) ? find_obstacles(client_.get(), wanted_)
                                                          : Obstacles{};
  }

  // Nobody runs the job meanwhile, so the lock does not count as busy.
  Failure blocked_by(const ShownFailure& failure) const {
    const bool differs = wanted_.recovery && failure.stage == base::FailureStage::repair;
    return {kUnavailable, printable(wanted_.name) + " is waiting for recovery. " +
                              (differs ? "To adopt a retained lock, request the mode and the range "
                                         "that \"lockctl show\" prints. "
                                       : "") +
                              explanation_of(failure)};
  }

  // The job does not run anywhere then, so even a quiet caller says so.
  std::optional<Failure> held_by_background() const {
    const auto holder = find_background_holder(client_.get(), wanted_);
    if (!holder) return std::nullopt;
    return Failure{
        kBusy,
        std::format(
            "{} is held only by the background processes of an earlier run: {}, pid {} on {}. "
            "Wait for them to exit, or send SIGTERM to that pid to end them",
            printable(wanted_.name), program_text(holder->command, holder->identity), holder->pid,
            machine_text(holder->node, holder->identity)),
        0, kHeldByBackground};
  }

  void check_failures() {
    const base::Duration waited = patience_.waited();
    if (waited < check_failures_at_) return;
    check_failures_at_ = waited + std::clamp(waited / 4, kTellAfter, kFailureCheckIntervalMax);
    if (lock_state(client_.get()) != LOCK_STATE_READY || !client_->client.is_queued(request_id_))
      return;
    if (wanted_.tell_background && !has_told_background_) {
      const auto background = held_by_background();
      has_told_background_ = background.has_value();
      if (background) std::println(stderr, "lockctl: {}", background->message);
    }
    if (!wanted_.tell_failures && !wanted_.recovery) return;
    const Obstacles obstacles = failure_obstacles();
    if (obstacles.adoptable) {
      lock_cancel(client_.get(), request_id_);
    } else if (const auto failure = worst_failure(obstacles); failure && wanted_.tell_failures) {
      const std::string message = blocked_by(*failure).message;
      if (std::exchange(told_failure_, message) != message)
        std::fprintf(stderr, "lockctl: %s\n", message.c_str());
    }
  }

  base::Result<void, Failure> try_once(Outcome& outcome) {
    outcome.is.size = sizeof outcome.is;
    const lock_request wanted = request();
    for (liblock::BusyCheck check;;) {
      outcome.is.error = lock_acquire_with(client_.get(), &wanted, 0, &outcome.is);
      int error = outcome.is.error;
      if (error == LOCK_ERROR_BUSY) {
        if (const auto failure = worst_failure(failure_obstacles())) {
          if (!remedy_of(*failure).empty()) return base::error(blocked_by(*failure));
          allow_for_lease();
        }
        const auto busy = is_busy(check);
        if (busy && *busy) {
          if (const auto background = held_by_background()) return base::error(*background);
          return {};
        }
        if (!busy) error = busy.error();
      }
      if (error == LOCK_ERROR_BUSY) {
        patience_.note(true);
        if (!may_wait_for_old_leases()) return base::error(no_holder());
        tell("waiting for old leases to expire");
      } else {
        outcome.is.error = error;
        patience_.note(false);
        if (!is_transient(error) || patience_.is_over()) return {};
        tell("waiting for a quorum");
      }
      std::this_thread::sleep_for(liblock::BusyCheck::kRetryInterval);
    }
  }

  // Nobody can run the job during a cold start. At other times it may be running on a node that is
  // cut off, so the wait must end after kPatience, or before that node's --hold-at-least does.
  bool may_wait_for_old_leases() {
    lock_status_info status{};
    status.size = sizeof status;
    const base::Duration waited = patience_.waited();
    if (lock_status(client_.get(), &status) == 0) {
      if (std::string_view(status.state.data, status.state.len) == "cold") {
        retry_until_ = waited + kPatience;
      } else if (status.orphaned > 0) {
        allow_for_lease();
      }
    }
    return waited < std::min(retry_until_, kOldLeasesMax);
  }

  void allow_for_lease() {
    retry_until_ = std::max(retry_until_, std::min(patience_.waited() + kPatience,
                                                   wanted_.hold_at_least.value_or(kPatience)));
  }

  base::Result<void, Failure> wait_for(Outcome& outcome) {
    const lock_request wanted = request();
    const int refused =
        lock_acquire_with_async(client_.get(), &wanted, &note_outcome, &outcome, &request_id_);
    if (refused != 0) return base::error(failure(refused));
    for (;;) {
      const int broken = lock_dispatch(client_.get());
      if (outcome.done) return {};
      if (broken != 0) return base::error(failure(broken));
      const bool ready = lock_state(client_.get()) == LOCK_STATE_READY;
      patience_.note(ready);
      // Closing the session, which the caller does by going, withdraws the request.
      if (patience_.is_over()) {
        if (ready) return time_out(outcome);
        return base::error(failure(unavailable_error(client_.get())));
      }
      if (const auto ancestor = blocking_ancestor()) {
        return base::error(held_by_ancestor(wanted_.name, *ancestor));
      }
      tell(ready ? "waiting for the lock " + printable(wanted_.name) : "waiting for a quorum",
           ready);
      check_failures();
      sleep_until_news();
    }
  }

  // The check is repeated at growing intervals, because a query can fail or be out of date.
  std::optional<pid_t> blocking_ancestor() {
    if (wanted_.wait || patience_.waited() < check_ancestors_at_) return std::nullopt;
    check_ancestors_at_ = 2 * patience_.waited();
    if (lock_state(client_.get()) != LOCK_STATE_READY || !client_->client.is_queued(request_id_))
      return std::nullopt;
    return find_blocking_ancestor(wanted_);
  }

  // Finds out why the wait has timed out. It succeeds if the outcome arrives in the meantime.
  base::Result<void, Failure> time_out(const Outcome& outcome) {
    liblock::BusyCheck check(client_->client.session());
    auto busy = is_busy(check);
    if (busy && !*busy) {
      std::this_thread::sleep_for(liblock::BusyCheck::kRetryInterval);
      busy = is_busy(check);
    }
    const auto blocker = busy ? worst_failure(failure_obstacles()) : std::nullopt;
    lock_dispatch(client_.get());
    if (outcome.done) return {};
    if (blocker) return base::error(blocked_by(*blocker));
    if (!busy) return base::error(failure(busy.error()));
    if (*busy) return base::error(held_by_background().value_or(failure(LOCK_ERROR_TIMEOUT)));
    // A request that was never queued shows an outage that the daemon has not noticed yet.
    return base::error(client_->client.is_queued(request_id_) ? no_holder()
                                                              : failure(LOCK_ERROR_NOT_QUORATE));
  }

  base::Result<bool, int> is_busy(liblock::BusyCheck& check) const {
    const auto busy =
        liblock::confirm_busy(client_.get(), {wanted_.lockspace_name(), wanted_.name}, check);
    if (!busy || wanted_.range.whole() || !has_failed_holders()) return busy;

    // The running holders may have other ranges, while only a failed one blocks this request.
    const Obstacles obstacles = find_obstacles(client_.get(), wanted_);
    protocol::ShowPage page;
    page.locks.assign(obstacles.holders.begin(), obstacles.holders.end());
    return obstacles.failures.empty() && check.is_busy(page);
  }

  bool has_failed_holders() const {
    lock_status_info status{};
    status.size = sizeof status;
    return (lock_status(client_.get(), &status) == 0 && status.orphaned > 0) ||
           lockspace_has_failures(client_.get(), wanted_);
  }

  void sleep_until_news() {
    const bool to_tell = told_.empty() && wanted_.tell;
    base::Duration wake_at = to_tell ? kTellAfter : check_failures_at_;
    if (!wanted_.wait) wake_at = std::min(wake_at, check_ancestors_at_);
    int timeout = patience_.poll_timeout_ms(wake_at - patience_.waited());
    const int due = lock_timeout_ms(client_.get());
    if (due >= 0) timeout = std::min(timeout, due);
    pollfd news = {lock_fd(client_.get()), POLLIN, 0};
    ::poll(&news, 1, timeout);
  }

  // Each thing once, when it has taken a while.
  void tell(const std::string& what, bool with_holder = false) {
    if (!wanted_.tell || told_ == what || patience_.waited() < kTellAfter) return;
    told_ = what;
    std::fprintf(stderr, "lockctl: %s\n", what.c_str());
    if (with_holder) tell_holder(find_obstacles(client_.get(), wanted_));
  }

  lock_request request() const {
    lock_request request{};
    request.size = sizeof request;
    request.lockspace = lockspace();
    request.name = wanted_.name.data();
    request.name_len = wanted_.name.size();
    request.mode = wanted_.mode;
    request.flags = wanted_.flags;
    request.slots = wanted_.slots;
    request.range = &range_;
    if (wanted_.recovery) request.flags |= LOCK_FLAG_RECOVERY;
    return request;
  }
  Failure failure(int error) const { return failure_of(error, client_.get(), wanted_.socket); }
  const char* lockspace() const {
    return wanted_.lockspace.empty() ? nullptr : wanted_.lockspace.c_str();
  }

  const Wanted& wanted_;
  const lock_range range_{wanted_.range.start, wanted_.range.end};
  Patience patience_;
  Client client_;
  std::uint64_t request_id_ = 0;
  std::string told_;
  std::string told_failure_;
  bool has_told_background_ = false;
  // These count from the start of the acquisition.
  base::Duration retry_until_ = kPatience;
  base::Duration check_ancestors_at_ = kAncestorCheckDelay;
  base::Duration check_failures_at_ =
      wanted_.tell_failures || wanted_.tell_background || wanted_.recovery ? kTellAfter
                                                                           : base::Duration::max();
};

}  // namespace

std::string Held::revocation() const {
  std::array<char, 256> text{};
  lock_revocation(client.get(), &grant, text.data(), text.size());
  return printable(text.data());
}

bool Held::may_retain_dead_writer(const Wanted& wanted) const {
  const auto answer = client->client.query(protocol::RetentionQuery{0, wanted.lockspace_name()});
  if (!answer) return true;
  const auto* page = std::get_if<protocol::Retention>(&*answer);
  return page != nullptr && !page->marks.empty() && page->marks.front().lockspace.dead_writers;
}

std::string loss_text(const std::string& revocation) {
  return revocation.empty() ? "the lock was lost" : revocation;
}

base::Result<Held, Failure> acquire(const Wanted& wanted) {
  return Acquisition(wanted).run();
}

}  // namespace tools::lockctl
