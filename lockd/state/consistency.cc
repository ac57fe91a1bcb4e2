#include "lockd/state/consistency.h"

#include <algorithm>
#include <cstddef>

namespace lockd {
namespace {

bool is_at_barrier(const State& state, RequestId number, const HttpRequest& arrival) {
  const auto standing = state.barriers().standing_of(arrival.participant);
  return standing.size() == 1 && standing.front().request == number &&
         base::value(arrival.participant) < state.locks().next_token() &&
         state.find(arrival.participant) == nullptr;
}

// Each open HTTP session has its details, and its unfinished requests are exactly its locks and
// its arrivals.
bool has_consistent_http_sessions(const State& state) {
  for (const auto& [id, session] : state.sessions()) {
    if (session.unattached() && (state.http_sessions().find(id) == nullptr || session.has_daemon()))
      return false;
  }
  for (const auto& [id, http] : state.http_sessions().all()) {
    const Session* session = state.find(id);
    if (session != nullptr && session->dead() && http.participants.empty()) continue;
    if (session == nullptr || !session->unattached()) return false;
    std::size_t live = 0;
    for (const auto& [lock, request] : http.requests) {
      if (request.is_arrival()) {
        if (request.ended || state.find_lock(id, lock) || !is_at_barrier(state, lock, request))
          return false;
        continue;
      }
      if (request.ended.has_value() == state.find_lock(id, lock).has_value()) return false;
      live += request.ended ? 0 : 1;
    }
    if (live != state.locks().count_of(id)) return false;
  }
  return true;
}

// Each failure is a session, and only its own kind of session can stand as failed.
bool has_consistent_failures(const State& state) {
  std::size_t failed = 0;
  for (const auto& [id, session] : state.sessions()) {
    if (session.failed() != (state.failures().find(id) != nullptr)) return false;
    const bool is_failure = session.kind() == SessionKind::failure;
    if (session.failed() != (is_failure && !session.dead())) return false;
    if (is_failure && (session.has_daemon() || session.leaves_orphans())) return false;
    failed += session.failed() ? 1 : 0;
  }
  return failed == state.failures().all().size() &&
         std::ranges::all_of(state.failures().suspects(),
                             [&](const auto& one) { return state.find(one.first) != nullptr; });
}

}  // namespace

bool is_consistent(const State& state) {
  std::size_t owners = state.locks().count_of(kNobody) > 0 ? 1 : 0;
  for (const auto& [id, session] : state.sessions()) {
    if (base::value(id) >= state.locks().next_token()) return false;
    if (state.locks().count_of(id) > 0) ++owners;
  }
  for (const auto& [id, hold] : state.minimum_holds().all()) {
    if (base::value(id) >= state.locks().next_token() || state.find(id) != nullptr) return false;
    if (state.locks().count_of(id) > 0) ++owners;
  }
  for (const auto& [name, lockspace] : state.lockspaces().all()) {
    for (const SessionId user : lockspace.users) {
      if (state.find(user) == nullptr) return false;
    }
  }
  for (const SessionId id : state.barriers().sessions()) {
    const Session* session = state.find_participant(id);
    if (!session || session->ended()) return false;
  }
  if (state.barriers().next_generation() > state.locks().next_token()) return false;
  return owners == state.locks().sessions() && has_consistent_http_sessions(state) &&
         has_consistent_failures(state);
}

}  // namespace lockd
