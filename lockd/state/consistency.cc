#include "lockd/state/consistency.h"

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
std::generator<bool> check_http_sessions(const State& state) {
  for (const auto& [id, session] : state.sessions()) {
    co_yield !session.unattached() ||
        (state.http_sessions().find(id) != nullptr && !session.has_daemon());
  }
  for (const auto& [id, http] : state.http_sessions().all()) {
    const Session* session = state.find(id);
    const bool has_ended = session != nullptr && session->dead() && http.participants.empty();
    co_yield has_ended || (session != nullptr && session->unattached());
    if (has_ended) continue;
    std::size_t live = 0;
    for (const auto& [lock, request] : http.requests) {
      const bool is_lock = state.find_lock(id, lock).has_value();
      if (request.is_arrival()) {
        co_yield !request.ended && !is_lock && is_at_barrier(state, lock, request);
      } else {
        co_yield request.ended.has_value() != is_lock;
        live += is_lock ? 1 : 0;
      }
    }
    co_yield live == state.locks().count_of(id);
  }
}

// Each failure is a session, and only its own kind of session can stand as failed.
std::generator<bool> check_failures(const State& state) {
  std::size_t failed = 0;
  for (const auto& [id, session] : state.sessions()) {
    const bool is_failure = session.kind() == SessionKind::failure;
    co_yield session.failed() == (state.failures().find(id) != nullptr) &&
        session.failed() == (is_failure && !session.dead()) &&
        !(is_failure && (session.has_daemon() || session.leaves_orphans()));
    failed += session.failed() ? 1 : 0;
  }
  co_yield failed == state.failures().all().size();
  for (const auto& [id, suspect] : state.failures().suspects()) co_yield state.find(id) != nullptr;
}

}  // namespace

std::generator<bool> check_consistency(const State& state) {
  const dlm::Table& locks = state.locks();
  std::size_t owners = locks.count_of(kNobody) > 0 ? 1 : 0;
  for (const auto& [id, session] : state.sessions()) {
    co_yield base::value(id) < locks.next_token();
    if (locks.count_of(id) > 0) ++owners;
  }
  for (const auto& [id, hold] : state.minimum_holds().all()) {
    co_yield base::value(id) < locks.next_token() && state.find(id) == nullptr;
    if (locks.count_of(id) > 0) ++owners;
  }
  co_yield state.hold_storage().version() < locks.next_token();
  for (const auto& [name, lockspace] : state.lockspaces().all()) {
    for (const SessionId user : lockspace.users) co_yield state.find(user) != nullptr;
  }
  for (const SessionId id : state.barriers().sessions()) {
    const Session* session = state.find_participant(id);
    co_yield session != nullptr && !session->ended();
  }
  co_yield state.barriers().next_generation() <= locks.next_token() && owners == locks.sessions();
  co_yield base::elements_of(check_http_sessions(state));
  co_yield base::elements_of(check_failures(state));
}

}  // namespace lockd
