#include "tests/sim/renewal_checker.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace sim {

using base::Duration;
using base::Processor;
using base::SessionId;

void RenewalChecker::ordered(const Place& place, Sessions sessions) {
  const auto of_ring = history_.lower_bound({std::get<0>(place), 0, 0});
  if (of_ring == history_.end() || std::get<0>(of_ring->first) != std::get<0>(place) ||
      sessions != sessions_)
    history_.emplace(place, sessions);
  std::swap(sessions_, sessions);
  for (const auto& [id, before] : sessions) {
    if (!before.at || is_attached(*before.at, id)) continue;
    Daemon& daemon = daemons_[*before.at];
    daemon.release_before_loss[id] = daemon.last_release;
  }
  for (const auto& [id, session] : sessions_)
    longest_leases_[id] = std::max(longest_leases_[id], session.lease);
  for (auto& [name, daemon] : daemons_) {
    for (auto& [id, checks] : daemon.checks) cover_if_attached(name, id, checks);
  }
}

void RenewalChecker::released_token(const Processor& daemon, Duration now) {
  daemons_[daemon].last_release = now;
}

void RenewalChecker::activated(const Processor& daemon) {
  Daemon& loader = daemons_[daemon];
  loader.release_before_load = loader.last_release;
  loader.checks.clear();
}

void RenewalChecker::sent_check(const Processor& daemon, Duration now,
                                std::span<const SessionId> sessions) {
  Daemon& loader = daemons_[daemon];
  for (const SessionId id : sessions) {
    Checks& checks = loader.checks[id];
    checks.last_release = loader.last_release;
    if (checks.answers_in_vain == 0) checks.first_in_vain = now;
    cover_if_attached(daemon, id, checks);
  }
}

void RenewalChecker::delivered_check(const Processor& daemon, std::uint64_t check,
                                     const Place& place) {
  daemons_[daemon].places_of_checks[check] = place;
}

void RenewalChecker::got_answer(const Processor& daemon, Duration now, std::uint64_t check,
                                SessionId session, bool says_orphan) {
  constexpr std::uint32_t kAnswersInVainMax = 3;
  const auto& places = daemons_[daemon].places_of_checks;
  const auto after =
      places.contains(check) ? history_.upper_bound(places.at(check)) : history_.begin();
  if (after != history_.begin()) {
    const Sessions& at_check = std::prev(after)->second;
    if (says_orphan != (at_check.contains(session) && !at_check.at(session).at))
      report(daemon, session, "is not described as it was at its CHECK");
  }
  Checks& checks = daemons_[daemon].checks[session];
  const auto found = sessions_.find(session);
  const bool is_orphan = found != sessions_.end() && !found->second.at;
  checks.answers_in_vain = is_orphan ? checks.answers_in_vain + 1 : 0;
  if (checks.answers_in_vain > kAnswersInVainMax &&
      now - checks.first_in_vain > found->second.lease / 2)
    report(daemon, session, "stays an orphan, although its daemon goes on checking it");
}

void RenewalChecker::promised(const Processor& daemon, bool is_loading, Duration now,
                              SessionId session, Duration remaining) {
  Daemon& sender = daemons_[daemon];
  Duration release = sender.last_release;
  if (is_loading) {
    release = std::max(sender.release_before_load, sender.checks[session].covered_release);
  } else if (!is_attached(daemon, session)) {
    release = sender.release_before_loss[session];
  }
  const Duration excess = now + remaining - release - longest_leases_[session];
  if (excess <= Duration::zero()) return;
  report(daemon, session,
         "is promised " + std::to_string(excess.count()) +
             " ns more than its daemon can know to be safe");
}

bool RenewalChecker::is_attached(const Processor& daemon, SessionId id) const {
  const auto found = sessions_.find(id);
  return found != sessions_.end() && found->second.at == daemon;
}

void RenewalChecker::cover_if_attached(const Processor& daemon, SessionId id,
                                       Checks& checks) const {
  if (!is_attached(daemon, id)) return;
  checks.covered_release = checks.last_release;
  checks.answers_in_vain = 0;
}

void RenewalChecker::report(const Processor& daemon, SessionId session, const std::string& what) {
  if (violation_) return;
  violation_ = Violation{"RENEW", "session " + std::to_string(base::value(session)) + " at " +
                                      base::to_string(daemon) + " " + what};
}

}  // namespace sim
