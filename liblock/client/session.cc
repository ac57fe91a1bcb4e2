#include "liblock/client/session.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/mutant.h"

namespace liblock {
namespace {

// A daemon can not make us talk without end.
constexpr Duration kKeepaliveMin = std::chrono::milliseconds(10);

// A node that has just rejoined its ring has new time to give at any moment.
constexpr Duration kKeepaliveNearDeadline = std::chrono::milliseconds(50);

// After a narrow escape, these prove to the daemon that the client has read its new deadline in
// time [safety rule 102].
constexpr int kKeepalivesAfterEscape = 2;

}  // namespace

void Session::greet() {
  const ClientConfig& config = common_.config;
  if (!config.caller.empty()) connection_.send(protocol::ActFor{config.caller});
  protocol::Hello hello;
  hello.instance = config.instance;
  hello.command = config.command.substr(0, protocol::kCommandBytesMax);
  hello.stamp = common_.now;
  if (config.query_only) {
    hello.kind = protocol::HelloKind::query;
  } else if (id_) {
    hello.kind = protocol::HelloKind::resume;
    hello.resume = {*id_, secret_, generation_};
    connection_.state().resuming = true;
  } else {
    hello.kind = protocol::HelloKind::open;
  }
  connection_.send(hello);
}

void Session::on(const protocol::Welcome& welcome) {
  DaemonConnection::State& state = connection_.state();
  const bool query_only = common_.config.query_only;
  const bool fits = !state.welcomed && (query_only || welcome.resumed == state.resuming) &&
                    (!welcome.resumed || (id_ && welcome.session == *id_));
  if (!fits) return connection_.protocol_error();
  lease_ = welcome.lease;
  if (!take_note(welcome.note)) return;
  state.welcomed = true;
  state.primary = welcome.primary;
  state.version = welcome.version;
  connection_.reset_pause();
  if (!query_only) {
    id_ = welcome.session;
    secret_ = welcome.secret;
    generation_ = welcome.generation;
    // Capabilities without an earlier report means that nothing is lost.
    if (!unreported_loss_) unreported_loss_ = unreleased_loss_;
    send_loss_report(false);
    if (state.pid != 0) connection_.send(protocol::ProcessId{state.pid});
    const ClientConfig& config = common_.config;
    connection_.send(protocol::Capabilities{common_.requests.last(), config.under_rights,
                                            config.borrows, true, config.lease});
    state.awaits_lease = config.lease.length > Duration::zero();
    if (has_only_background_) report_only_background();
  }
  common_.tell(Opened{welcome.resumed});
}

void Session::on(const protocol::LeaseGranted& granted) {
  if (!connection_.state().awaits_lease) return connection_.protocol_error();
  if (!take_note(granted.note)) return;
  connection_.state().awaits_lease = false;
  granted_lease_ = granted.lease;
  extension_ = granted.extension;
}

void Session::report_loss(const std::vector<RequestId>& locks) {
  if (locks.empty()) return;
  protocol::LocksLost& report = unreported_loss_ ? *unreported_loss_ : unreported_loss_.emplace();
  report.count += static_cast<std::uint32_t>(locks.size());
  for (const RequestId lock : locks) {
    if (report.locks.size() < protocol::kLostLocksNamedMax) report.locks.push_back(lock);
  }
  common_.to_send = true;
}

void Session::send_loss_report(bool all_released) {
  if (unreported_loss_) {
    connection_.send(*unreported_loss_);
    unreleased_loss_ = std::exchange(unreported_loss_, std::nullopt);
  }
  if (unreleased_loss_ && all_released) {
    connection_.send(protocol::LocksLost{});
    unreleased_loss_.reset();
  }
}

void Session::report_only_background() {
  has_only_background_ = true;
  if (connection_.open() && connection_.knows(base::feature::background_notices))
    connection_.send(protocol::OnlyBackground{});
}

void Session::report_delayed_release() {
  if (unreported_loss_ || unreleased_loss_) return;
  unreported_loss_ = protocol::LocksLost{1, {}};
  send_loss_report(false);
}

void Session::on(const protocol::State& state) {
  if (!take_note(state.note)) return;
  connection_.state().primary = state.primary;
  if (id_) generation_ = std::max(generation_, state.generation);
}

// The daemon read its clock after it had received the stamp, so what it promises from then on ends
// no earlier than stamp + remaining. The moment at which we hear of it proves nothing.
bool Session::take_note(const protocol::LeaseNote& note) {
  if (!connection_.can_echo(note.echo)) {
    connection_.protocol_error();
    return false;
  }
  std::optional<Instant>& keepalive = connection_.state().keepalive;
  if (keepalive && note.echo.boot >= keepalive->boot) keepalive.reset();
  const Instant now = common_.now;
  deadline_.extend(now, MUTANT("client_deadline_from_receipt") ? now : note.echo, note.remaining);
  Duration interval = lease_ / 4;
  const Duration left = deadline_.left(now);
  if (left > Duration::zero() && left <= lease_ / 2 && !MUTANT("client_renews_late"))
    quick_keepalives_ = kKeepalivesAfterEscape + 1;
  if (quick_keepalives_ > 0 && left > Duration::zero())
    interval = std::min(interval, kKeepaliveNearDeadline);
  keepalive_at_ = note.echo.boot + std::max(interval, kKeepaliveMin);
  return true;
}

Duration Session::left(Instant now) const {
  return std::min(deadline_.left(now), calls_.left(now).value_or(Duration::max()));
}

bool Session::in_jeopardy(Instant now) const {
  return !connection_.open() || !connection_.state().primary ||
         deadline_.left(now) <= extension_ + lease_ / 2;
}

Duration Session::half_over() const {
  return common_.now.boot + deadline_.left(common_.now) - extension_ - lease_ / 2;
}

void Session::begin_margin() {
  if (margin_ == Duration::zero() || MUTANT("client_releases_within_margin")) return;
  margin_wait_.emplace(common_.now, margin_);
}

void Session::end_margin_if_over() {
  if (!margin_wait_ || !margin_wait_->over(common_.now)) return;
  margin_wait_.reset();
  common_.to_send = true;
}

std::optional<Duration> Session::margin_due() const {
  return margin_wait_ ? std::optional(margin_wait_->due(common_.now)) : std::nullopt;
}

// The daemon has let go of the session, so nothing that the client does can free its locks.
void Session::end() {
  id_.reset();
  deadline_ = {};
  margin_wait_.reset();
  unreported_loss_.reset();
  unreleased_loss_.reset();
  quick_keepalives_ = 0;
  extension_ = Duration::zero();
}

// Of a program that has made no call since the last one, which its daemon tells who asks, none is
// acknowledged. The first one on a connection says it all the same: the daemon needs it there.
void Session::keep_alive() {
  DaemonConnection::State& state = connection_.state();
  if (common_.now.boot < keepalive_at_ || state.keepalive) return;
  const bool silent = calls_.silent_since_asked() && state.acknowledged;
  connection_.send(
      protocol::Keepalive{silent ? RequestId{} : common_.requests.acknowledged(), common_.now});
  state.acknowledged = true;
  if (quick_keepalives_ > 0) --quick_keepalives_;
  state.keepalive = common_.now;
}

std::optional<Duration> Session::keepalive_at() const {
  const bool due = connection_.open() && id_ && !common_.closing && !connection_.state().keepalive;
  return due ? std::optional(keepalive_at_) : std::nullopt;
}

}  // namespace liblock
