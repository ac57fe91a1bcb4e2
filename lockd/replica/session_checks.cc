#include "lockd/replica/session_checks.h"

#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {
namespace {

// These cover all sessions that a daemon and its agents can have.
constexpr std::size_t kOpenChecksMax = 80;

}  // namespace

void SessionChecks::on(const Processor& origin, CheckSessions&& m) {
  if (!epoch_.follows() || epoch_.active->server != self_) return;
  CheckResult result{origin, m.number, {}};
  for (const SessionId id : m.sessions) result.sessions.push_back(look_up(origin, id));
  ring_.send(std::move(result));
}

CheckedSession SessionChecks::look_up(const Processor& asker, SessionId id) const {
  using Kind = CheckedSession::Kind;
  const State& table = epoch_.table->state;
  const Session* session = table.find(id);
  if (session == nullptr || session->ended() || session->kind() != SessionKind::program)
    return {id};
  if (session->lease_state.revoked && !MUTANT("loader_renews_revoked_session")) return {id};
  Kind kind = Kind::other;
  if (session->orphaned()) {
    kind = MUTANT("loader_renews_orphan") ? Kind::attached : Kind::orphan;
  } else if (session->at == asker || MUTANT("loader_renews_moved_session")) {
    kind = Kind::attached;
  }
  return {id, kind, session->generation, table.lease_of(*session)};
}

bool SessionChecks::has_room() const {
  return open_.size() < kOpenChecksMax;
}

void SessionChecks::check(std::vector<SessionId> sessions) {
  CHECK(is_active() && sessions.size() <= kCheckedSessionsMax);
  open_.emplace(++last_number_, MUTANT("check_counts_from_clock") ? ring_.now() : *release_);
  unsent_.push_back({last_number_, std::move(sessions)});
}

std::optional<base::Buffer> SessionChecks::poll_message(std::size_t room) {
  if (unsent_.empty()) return std::nullopt;
  base::Buffer message = encode(RingMessage{ring_.regular().id, unsent_.front()});
  if (message.size() > room) return std::nullopt;
  unsent_.pop_front();
  return message;
}

void SessionChecks::on(const Processor&, CheckResult&& m) {
  if (m.asker != self_) return;
  const auto check = open_.extract(m.number);
  if (!check) return;
  const Instant release =
      MUTANT("check_counts_from_answer") && release_ ? *release_ : check.mapped();
  for (const CheckedSession& session : m.sessions) {
    results_.push_back(session);
    confirmed_.erase(session.id);
    if (session.kind == CheckedSession::Kind::attached)
      confirmed_[session.id] = {session.generation, release, session.lease};
  }
}

std::vector<CheckedSession> SessionChecks::take_results() {
  return is_active() ? std::exchange(results_, {}) : std::vector<CheckedSession>();
}

std::optional<Confirmation> SessionChecks::find(SessionId session, Generation generation) const {
  const auto found = confirmed_.find(session);
  if (found == confirmed_.end() || found->second.generation != generation) return std::nullopt;
  if (!is_active() && !MUTANT("check_outlives_load")) return std::nullopt;
  Confirmation confirmation = found->second;
  if (MUTANT("check_is_used_again") && release_) confirmation.release = *release_;
  return confirmation;
}

void SessionChecks::discard() {
  if (MUTANT("check_outlives_load")) return;
  open_.clear();
  unsent_.clear();
  results_.clear();
  confirmed_.clear();
}

}  // namespace lockd
