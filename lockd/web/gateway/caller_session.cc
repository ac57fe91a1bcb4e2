#include "lockd/web/gateway/caller_session.h"

#include <algorithm>
#include <utility>

namespace lockd::web::gateway {

CallerSession::CallerSession(ClientConfig config, Duration linger, Replies& replies,
                             Holds::OnRelease on_release)
    : machine_(std::move(config)),
      lookups_(machine_),
      holds_(machine_, lookups_, replies, std::move(on_release)),
      leaders_(machine_, lookups_, replies),
      queries_(machine_, lookups_, replies),
      arrival_(machine_, replies),
      linger_(linger) {}

void CallerSession::start(Instant now, CallId id, const Call& call) {
  close_at_.reset();
  std::visit(
      [&](const auto& one) {
        if constexpr (requires { holds_.start(now, id, one); }) {
          holds_.start(now, id, one);
        } else if constexpr (requires { leaders_.start(now, id, one); }) {
          leaders_.start(now, id, one);
        } else if constexpr (requires { queries_.start(now, id, one); }) {
          queries_.start(now, id, one);
        } else if constexpr (requires { arrival_.start(now, id, one); }) {
          arrival_.start(now, id, one);
        }
      },
      call);
}

void CallerSession::abandon(Instant now, CallId id) {
  holds_.abandon(now, id);
  leaders_.abandon(id);
  queries_.abandon(id);
  arrival_.abandon(id);
}

// While the lease lasts, the daemon may come back and resume the session with its waiters.
void CallerSession::handle_unreachable(Instant now, const std::string& reason) {
  machine_.handle_disconnected(now);
  if (!machine_.has_lease(now)) refuse_pending(now, daemon_is_unreachable(reason));
}

void CallerSession::advance(Instant now) {
  machine_.handle_timeout(now);
  take_events(now);
  if (phase_ != Phase::open) return;
  holds_.handle_timeout(now);
  leaders_.handle_timeout(now);
  arrival_.handle_timeout(now);
  watch_lease(now);
  take_events(now);
  close_if_unused(now);
  take_events(now);
}

void CallerSession::take_events(Instant now) {
  while (const auto event = machine_.poll_event())
    std::visit([this, now](const auto& one) { this->on(now, one); }, *event);
}

template <typename Event>
void CallerSession::on([[maybe_unused]] Instant now, const Event& event) {
  if constexpr (requires { holds_.on(now, event); }) {
    holds_.on(now, event);
  } else if constexpr (requires { lookups_.on(now, event); }) {
    lookups_.on(now, event);
  } else if constexpr (requires { arrival_.on(now, event); }) {
    arrival_.on(now, event);
  }
}

void CallerSession::on(Instant now, const Refused& refused) {
  if (machine_.has_lease(now)) return;
  refuse_pending(now,
                 {refused.refusal == protocol::Refusal::limit ? Error::limit : Error::unavailable,
                  refused.advice});
}

// The next call gets a new session, which the daemon judges by the rules that are in force then.
void CallerSession::on(Instant now, const Disabled& disabled) {
  const bool is_denied = disabled.refusal != protocol::Refusal::version;
  refuse_pending(now, {is_denied ? Error::denied : Error::unavailable, disabled.advice});
  linger_ = Duration::zero();
  close_at_.reset();
}

void CallerSession::watch_lease(Instant now) {
  next_check_ = now.boot + kOutageMax / 4;
  if (machine_.has_lease(now)) return give_up_at_.reset();
  if (!give_up_at_) give_up_at_ = now.boot + kOutageMax;
  if (now.boot < *give_up_at_) return;
  refuse_pending(
      now, {Error::unavailable, "lockd is not responding or has no quorum; try another server"});
}

void CallerSession::close_if_unused(Instant now) {
  if (!holds_.empty() || !leaders_.empty() || !queries_.empty() || !arrival_.empty()) return;
  if (!close_at_) close_at_ = now.boot + linger_;
  if (now.boot < *close_at_) return;
  phase_ = Phase::closing;
  machine_.close(now);
}

void CallerSession::refuse_pending(Instant now, const Refusal& refusal) {
  lookups_.clear(now);
  holds_.refuse_pending(now, refusal);
  leaders_.refuse_pending(refusal);
  queries_.refuse_pending(refusal);
  arrival_.refuse_pending(refusal);
}

std::optional<Duration> CallerSession::next_timeout() const {
  if (phase_ != Phase::open) return machine_.next_timeout();
  Duration next = next_check_;
  for (const auto& due : {machine_.next_timeout(), holds_.next_timeout(), leaders_.next_timeout(),
                          arrival_.next_timeout()}) {
    if (due) next = std::min(next, *due);
  }
  return next;
}

}  // namespace lockd::web::gateway
