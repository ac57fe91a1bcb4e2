#include "lockd/clients/sessions/loss_detector.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

base::Instant later_readings(base::Instant a, base::Instant b) {
  return {std::max(a.boot, b.boot), std::max(a.raw, b.raw)};
}

}  // namespace

// The daemon does not know the deadline that a resuming client had.
LossDetector::LossDetector(base::Instant now, const protocol::Welcome& welcome)
    : lease_(welcome.lease),
      in_welcome_(welcome.note.echo + welcome.note.remaining),
      newest_deadline_(in_welcome_),
      client_clock_(welcome.note.echo),
      own_clock_(now),
      may_hold_(welcome.resumed) {
  lapse_.on_note(welcome.note);
  // A new session has no lock before its Welcome. A resumed one can lose its locks while the
  // Welcome is on its way.
  if (!welcome.resumed) lapse_.learn(in_welcome_);
}

// A client without locks reads this note no later than its next grant.
void LossDetector::on_note(const protocol::LeaseNote& note) {
  lapse_.on_note(note);
  if (!may_hold_ && !MUTANT("loss_suspects_idle_client")) lapse_.learn(note.echo + note.remaining);
  newest_deadline_ = later_readings(newest_deadline_, note.echo + note.remaining);
}

void LossDetector::on_message(base::Instant now, const Message& message) {
  client_clock_ = MUTANT("loss_trusts_late_message")
                      ? message.stamp
                      : later_readings(client_time(now), message.stamp);
  own_clock_ = now;
  lapse_.on_message(message.stamp, message.acknowledged, message.is_keepalive);
  if (message.all_answered && !message.has_locks) {
    may_hold_ = false;
    reported_ = false;
  }
}

// The first allowance covers the error of client_time(), and the second a program that gives up
// shortly before its deadline.
bool LossDetector::lost_at_exit(base::Instant now) const {
  if (!may_hold_) return false;
  if (!lapse_.known() || (reported_ && !MUTANT("loss_report_ignored"))) return true;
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

}  // namespace lockd
