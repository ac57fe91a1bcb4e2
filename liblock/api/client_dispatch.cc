// The part of liblock/api/client.h that runs callbacks, in the order that liblock/api/due.h says.
// Nothing is held meanwhile: a callback may call whatever it likes.
#include <optional>
#include <utility>

#include "liblock/api/barrier_outcome.h"
#include "liblock/api/client.h"
#include "liblock/api/public_form.h"

namespace liblock {
namespace {

template <typename... Handlers>
struct Overloaded : Handlers... {
  using Handlers::operator()...;
};
template <typename... Handlers>
Overloaded(Handlers...) -> Overloaded<Handlers...>;

// What callbacks have made due is told in the same call, up to so many times: a lock that is lent
// is granted at once.
constexpr int kTurnsMax = 16;

}  // namespace

int Client::dispatch() {
  std::optional<Call> call(std::in_place, *this);
  work();
  ++dispatching_;
  tell_all(call);
  return disabled_;
}

void Client::call_and_dispatch(const std::function<void()>& calls) {
  {
    const Lock lock(mutex_);
    ++dispatching_;
  }
  calls();
  std::optional<Call> call(std::in_place, *this);
  tell_all(call);
}

// Ends the dispatch that the caller has counted.
void Client::tell_all(std::optional<Call>& call) {
  for (int turn = 0; turn < kTurnsMax && !due_.empty(); ++turn) {
    const Due due = std::exchange(due_, {});
    const Listeners listeners = listeners_;
    call.reset();
    tell(due, listeners);
    call.emplace(*this);
  }
  --dispatching_;
}

void Client::tell(const Due& due, const Listeners& listeners) {
  for (const std::optional<lock_grant>& lost : due.losses) {
    if (listeners.lost == nullptr) break;
    listeners.lost(handle_, lost ? &*lost : nullptr, listeners.lost_arg);
  }
  if (due.jeopardy && listeners.jeopardy != nullptr) {
    listeners.jeopardy(handle_, *due.jeopardy ? 1 : 0, listeners.jeopardy_arg);
  }
  tell_lockspaces(due, listeners);

  // What a completion has granted can only be in the way afterwards.
  const auto later = due.notices.empty() ? std::set<std::uint64_t>() : due.locks_with_completions();
  for (const auto& [lock, notices] : due.notices) {
    if (later.count(lock) == 0) tell_blocked(lock, notices);
  }
  for (const Completion& completion : due.completions) {
    tell(completion);
    for (const lock_outcome& outcome : completion.outcomes) {
      const auto notices = due.notices.find(outcome.grant.id);
      if (notices != due.notices.end()) tell_blocked(notices->first, notices->second);
    }
  }
  for (const BarrierCompletion& completion : due.barriers) tell(completion, listeners);
}

void Client::tell_lockspaces(const Due& due, const Listeners& listeners) {
  if (listeners.lockspace == nullptr) return;
  for (const auto& [name, lockspace] : due.lockspaces) {
    const auto members = members_of(lockspace.state.members);
    const auto failed = members_of(lockspace.state.failed);
    lock_lockspace_info info{};
    info.size = sizeof info;
    info.lockspace = name.c_str();
    info.error = lockspace.error;
    info.generation = lockspace.state.generation;
    info.recovered = lockspace.state.recovered ? 1 : 0;
    info.members = members.data();
    info.members_len = members.size();
    info.failed = failed.data();
    info.failed_len = failed.size();
    listeners.lockspace(handle_, &info, listeners.lockspace_arg);
  }
}

// Each is looked at anew: the callback before it may have given the lock back. It is in nobody's
// way any more if it has been converted, which shows by its token, or lost its mode.
void Client::tell_blocked(std::uint64_t lock, const Due::Notices& notices) {
  for (const auto& [mode, range] : notices.wanted) {
    Notify notify;
    {
      Call guard(*this);
      const Grant* grant = machine_.grant(RequestId{lock});
      const auto wish = notify_.find(RequestId{lock});
      if (grant == nullptr || grant->token() != notices.token ||
          grant->mode() == protocol::Mode::nl || wish == notify_.end()) {
        return;
      }
      notify = wish->second;
    }
    const lock_grant told{lock, base::value(notices.token)};
    if (notify.range_callback != nullptr) {
      const lock_range wanted{range.start, range.end};
      notify.range_callback(handle_, &told, mode_of(mode), &wanted, notify.arg);
    } else {
      notify.callback(handle_, &told, mode_of(mode), notify.arg);
    }
  }
}

void Client::tell(const Completion& completion) {
  const Callback& callback = completion.callback;
  const std::vector<lock_outcome>& outcomes = completion.outcomes;
  const lock_outcome& first = outcomes.front();
  std::visit(Overloaded{[](std::monostate) {},
                        [&](lock_done_fn* function) {
                          const bool granted = first.error == 0 && first.grant.token != 0;
                          function(handle_, first.error, granted ? &first.grant : nullptr,
                                   callback.arg);
                        },
                        [&](lock_outcome_fn* function) { function(handle_, &first, callback.arg); },
                        [&](lock_outcomes_fn* function) {
                          function(handle_, outcomes.data(), outcomes.size(), callback.arg);
                        }},
             callback.function);
}

void Client::tell(const BarrierCompletion& completion, const Listeners& listeners) {
  std::optional<COutcome> outcome;
  if (completion.end) outcome.emplace(*completion.end);
  if (completion.callback != nullptr) {
    completion.callback(handle_, completion.arrival, completion.error,
                        outcome ? &*outcome : nullptr, completion.arg);
  } else if (listeners.broken != nullptr) {
    listeners.broken(handle_, &*outcome, listeners.broken_arg);
  }
}

void Client::on_lost(lock_lost_fn* callback, void* arg) {
  Call lock(*this);
  listeners_.lost = callback;
  listeners_.lost_arg = arg;
}

void Client::on_jeopardy(lock_jeopardy_fn* callback, void* arg) {
  Call lock(*this);
  listeners_.jeopardy = callback;
  listeners_.jeopardy_arg = arg;
}

void Client::on_lockspace(lock_lockspace_fn* callback, void* arg) {
  Call lock(*this);
  listeners_.lockspace = callback;
  listeners_.lockspace_arg = arg;
}

}  // namespace liblock
