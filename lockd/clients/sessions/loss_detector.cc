#include "lockd/clients/sessions/loss_detector.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// `lockctl run` begins to stop its command at most half a lease plus this time before its deadline.
constexpr base::Duration kGuardMargin = std::chrono::milliseconds(50);

// A client that has at most this many requests in flight can send any other.
constexpr std::uint64_t kInFlightWithRoom = protocol::kInFlightMax - protocol::kPartsMax;

base::Instant later_readings(base::Instant a, base::Instant b) {
  return {std::max(a.boot, b.boot), std::max(a.raw, b.raw)};
}

}  // namespace

// The daemon does not know the deadline that a resuming client had.
LossDetector::LossDetector(base::Instant now, const protocol::Welcome& welcome,
                           base::Duration margin)
    : lease_(welcome.lease),
      margin_(margin),
      in_welcome_(welcome.note.echo + welcome.note.remaining),
      newest_deadline_(in_welcome_),
      previous_keepalive_(welcome.note.echo),
      client_clock_(welcome.note.echo),
      own_clock_(now),
      may_hold_(welcome.resumed),
      last_grace_period_(welcome.resumed ? std::optional(now.boot) : std::nullopt) {
  lapse_.on_note(welcome.note);
  lapse_.on_welcome(welcome.resumed);
}

// A client without locks reads this note no later than its next grant.
void LossDetector::on_note(base::Instant now, const protocol::LeaseNote& note) {
  lapse_.on_note(note);
  if (!may_hold_ && !MUTANT("loss_suspects_idle_client")) lapse_.learn(note.echo + note.remaining);
  if (may_hold_ && is_in_grace_period(now)) last_grace_period_ = now.boot;
  newest_deadline_ = later_readings(newest_deadline_, note.echo + note.remaining);
}

// The keep-alive follows a quarter of a lease after the echo. A third allows for a faster clock.
std::optional<base::Instant> LossDetector::echo_for_reminder(base::Instant echo) const {
  if (is_current_ || !may_hold_ || doubt_ || !lapse_.known() ||
      -base::elapsed_at_most(*lapse_.known(), echo) > lease_ / 3)
    return std::nullopt;
  if (echo == lapse_.last_keepalive() && !MUTANT("loss_keepalive_proves_too_late"))
    return previous_keepalive_;
  return MUTANT("loss_reply_postpones_proof") ? std::nullopt : lapse_.last_keepalive();
}

void LossDetector::on_current_library() {
  is_current_ = true;
  lapse_.learn(in_welcome_);
  doubt_.reset();
}

void LossDetector::on_old_library(base::RequestId last, bool executed) {
  lapse_.learn(in_welcome_);
  if (may_hold_ && !executed && !doubt_ && !MUTANT("loss_forgotten_at_resume"))
    doubt_ = Doubt{last};
}

void LossDetector::on_message(base::Instant now, const Message& message) {
  client_clock_ = MUTANT("loss_trusts_late_message")
                      ? message.stamp
                      : later_readings(client_time(now), message.stamp);
  own_clock_ = now;
  if (!message.request) previous_keepalive_ = lapse_.last_keepalive().value_or(previous_keepalive_);
  const bool lapsed = lapse_.on_message(message.stamp, message.acknowledged, !message.request);
  if (message.all_answered && !message.has_locks) {
    may_hold_ = false;
    reported_ = false;
    doubt_.reset();
    last_grace_period_.reset();
  }
  if (is_current_ || !may_hold_) return;
  if (lapsed && !MUTANT("loss_ignores_lapse")) doubt_ = Doubt{};
  if (doubt_ && shows_empty_queue(*doubt_, message) && !MUTANT("loss_doubt_never_ends"))
    doubt_.reset();
}

// Every library sends its queue in order, as soon as its margin is over and it has room.
bool LossDetector::shows_empty_queue(Doubt& doubt, const Message& message) const {
  if (doubt.last && (message.acknowledged >= *doubt.last || message.request > doubt.last))
    return true;
  if (!doubt.since) doubt.since = message.stamp;
  if (base::elapsed_at_least(*doubt.since, message.stamp) < margin_ &&
      !MUTANT("loss_doubt_ends_within_margin"))
    return false;
  const bool was_idle = std::exchange(doubt.was_idle, !message.request && message.all_answered);
  if (!message.request) return was_idle;

  // A busy client sends no keep-alives. Repeats of waiting requests take up room although they are
  // acknowledged, and the first round trip shows that they have been answered.
  const bool has_room =
      *message.request > message.acknowledged &&
      base::value(*message.request) - base::value(message.acknowledged) < kInFlightWithRoom;
  if (!has_room && !MUTANT("loss_doubt_ends_with_full_window")) {
    doubt.round_trips = 0;
  } else if (doubt.round_trips == 0 || message.acknowledged >= doubt.awaited) {
    doubt.awaited = *message.request;
    ++doubt.round_trips;
  }
  return doubt.round_trips > 2;
}

// An old library invalidates the value block of every write lock that it has lost, even if only
// its program's silence was the cause. If the lock was converting, the release is forced, and the
// table may show another mode than the client knew.
bool LossDetector::lost_at_release(const liblock::operations::Release& release, bool writes) const {
  const auto has = [&](base::LockFlags flag) { return (release.flags & flag) != 0; };
  if (has(base::lock_flag::lost)) return true;
  if (is_current_ || release.token == base::Token{}) return false;
  if (has(base::lock_flag::invalidate_value)) return !MUTANT("loss_ignores_invalid_value");
  return doubt_.has_value() && (!writes || has(base::lock_flag::force));
}

// An old `lockctl run` that has stopped its command closes its client without a release, even if
// the lease has recovered in the meantime.
bool LossDetector::lost_at_close(base::Instant now, const protocol::Close& close) const {
  if (close.lost || reported_) return true;
  if (is_current_ || !may_hold_) return false;
  const bool may_have_stopped_command =
      is_in_grace_period(now) || (last_grace_period_ && now.boot - *last_grace_period_ < lease_);
  return lost_at_exit(now) || (may_have_stopped_command && !MUTANT("loss_ignores_old_lockctl"));
}

// The first allowance covers the error of client_time(), and the second a program that gives up
// shortly before its deadline.
bool LossDetector::lost_at_exit(base::Instant now) const {
  if (!may_hold_) return false;
  if (doubt_ || !lapse_.known() || (reported_ && !MUTANT("loss_report_ignored"))) return true;
  const base::Duration error = lease_ / 16 + base::elapsed_at_most(own_clock_, now) / 4;
  if (time_until(*lapse_.known(), now) <= error && !MUTANT("loss_trusts_unread_deadline"))
    return true;
  return time_until(newest_deadline_, now) <= lease_ / 4;
}

// The end of a connection has no stamp, so its time is estimated from the fastest recent message.
// The estimate runs slightly slow, so that a drift between the clocks cannot accumulate.
base::Instant LossDetector::client_time(base::Instant now) const {
  const auto slowed = [](base::Duration elapsed) { return elapsed - elapsed / 64; };
  return {client_clock_.boot + slowed(now.boot - own_clock_.boot),
          client_clock_.raw + slowed(now.raw - own_clock_.raw)};
}

// A deadline has passed as soon as either clock says so.
base::Duration LossDetector::time_until(base::Instant deadline, base::Instant now) const {
  return -base::elapsed_at_most(deadline, client_time(now));
}

bool LossDetector::is_in_grace_period(base::Instant now) const {
  return time_until(newest_deadline_, now) <= lease_ / 2 + kGuardMargin;
}

}  // namespace lockd
