// Starts the HTTP clients, and reads for the checkers what commands do to HTTP sessions.
#include <limits>
#include <memory>
#include <utility>

#include "tests/sim/world.h"

namespace sim {

namespace {

std::set<std::string> taken_by_programs(const lockd::State& table,
                                        const std::optional<Ballast>& ballast) {
  constexpr std::size_t kAll = std::numeric_limits<std::uint32_t>::max();
  std::set<std::string> taken;
  const auto add = [&](const lockd::Session* session) {
    if (session == nullptr || !session->is_of_client()) return;
    const bool runs = session->attached() || session->unattached();
    for (const dlm::LockView& lock : table.locks_of(session->id, kAll)) {
      if (lock.granted && lock.mode != dlm::Mode::nl && (runs || lock.orphan))
        taken.emplace(base::text_of(lock.on.resource));
    }
  };
  if (ballast) {
    // The ballast's own locks are too many to visit after every command.
    for (const base::SessionId id : ballast->other_sessions()) add(table.find(id));
  } else {
    for (const auto& [id, session] : table.sessions()) add(&session);
  }
  for (const auto& [id, hold] : table.minimum_holds().all()) {
    for (const dlm::LockView& lock : table.locks_of(id, 1))
      taken.emplace(base::text_of(lock.on.resource));
  }
  return taken;
}

}  // namespace

void World::begin_http() {
  base::Random random(options_.seed ^ 0x736572766572u);
  const HttpContext context{options_,      *this,          http_checker_,
                            lock_checker_, lease_checker_, coverage_};
  http_network_.emplace(context, random.fork());
  for (std::size_t i = 0; i < options_.http.clients; ++i)
    http_clients_.emplace_back(context, *http_network_, resources_, random.fork());
}

void World::read_http(const lockd::Command::Body* command, const lockd::State& state,
                      const lockd::Effects& effects, Applied& applied) {
  OrderedHttp http{.taken = taken_by_programs(state, ballast_)};
  const auto is_ballast = [&](base::SessionId id) { return ballast_ && ballast_->owns(id); };
  for (const lockd::Effect& effect : effects) {
    const auto* ended = std::get_if<lockd::SessionEnded>(&effect);
    if (ended != nullptr && ended->at.incarnation == lockd::kNoDaemon &&
        ended->reason == lockd::SessionEnded::Reason::expired) {
      coverage_.add(state.find(ended->session)->lease_state.revoked ? "http.expired_revoked"
                                                                    : "http.expired");
    }
    const auto* outcome = std::get_if<lockd::HttpApplied>(&effect);
    if (outcome == nullptr) continue;
    if (applied.by == applied.sender && applied.command % 16 == 0) reached("http_command");
    if (outcome->opened == base::SessionId{} || is_ballast(outcome->opened)) continue;
    http.opened = outcome->opened;
    houses_.erase(outcome->opened);
  }
  for (const lockd::Effect& effect : effects) {
    const auto* changed = std::get_if<lockd::HttpChanged>(&effect);
    const auto* session = changed != nullptr && !is_ballast(changed->id)
                              ? state.http_sessions().find(changed->id)
                              : nullptr;
    if (session == nullptr) continue;
    for (const auto& [number, lock] : session->events) {
      const lockd::HttpRequest& request = *session->find(lock);
      if (request.reports_hold && request.hold_status != lockd::Status::storing)
        http.hold_events.push_back({changed->id, lock});
    }
  }
  const auto* operate = std::get_if<lockd::OperateHttp>(command);
  if (operate != nullptr && !is_ballast(operate->credentials.key.session) &&
      !state.changes().empty()) {
    const HttpOperation& operation = operate->operation;
    const dlm::LockName lock{operate->credentials.key.session, operation.lock};
    const dlm::Effect& first = state.changes().front();
    if (operation.takes_lock()) http.executed = lock;
    if (operation.keeps() && first.status == dlm::Status::ok) applied.hold = {first.lock, lock};
    if (operation.wait != HttpOperation::Wait::queue && first.kind == dlm::Effect::Kind::queued)
      coverage_.add("http.try_meets_cached_lock");
  }
  applied.http = std::make_shared<const OrderedHttp>(std::move(http));
}

}  // namespace sim
