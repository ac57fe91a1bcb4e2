#include "liblock/client/locks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "base/range_rules.h"
#include "liblock/client/failure.h"

namespace liblock {
namespace {

using protocol::Answer;

bool names_lock(std::string_view lockspace, std::string_view resource) {
  return protocol::within(lockspace, protocol::kLockspaceBytesMax) &&
         protocol::within(resource, protocol::kResourceBytesMax);
}

// The flags of a request that is granted on several resources at once: nothing about queues.
constexpr LockFlags kForAll = base::lock_flag::no_queue | base::lock_flag::value_block |
                              base::lock_flag::persistent | base::lock_flag::notify |
                              base::lock_flag::no_deadlock_wait |
                              base::lock_flag::no_deadlock_block;

// An adopted lock that the program has not seen is retained again, but needs no fencing.
constexpr LockFlags kUnusedAdoption = base::lock_flag::lost | base::lock_flag::aborted;

}  // namespace

const operations::AcquirePart* find_overlap(const AllRequest& request) {
  for (auto part = request.parts.begin(); part != request.parts.end(); ++part) {
    const auto overlaps = [&part](const operations::AcquirePart& other) {
      return part->resource == other.resource && part->lockspace == other.lockspace &&
             part->range.overlaps(other.range);
    };
    if (std::any_of(request.parts.begin(), part, overlaps)) return &*part;
  }
  return nullptr;
}

// ---- Calls ----

base::Result<RequestId, CallError> Locks::acquire(LockRequest request) {
  if (common_.over()) return base::error(CallError::disabled);
  if (common_.config.query_only || request.mode > protocol::Mode::ex ||
      !names_lock(request.lockspace, request.resource) ||
      !base::legal_request(request.mode, request.flags, request.slots) ||
      base::range_refusal(request.range, request.flags, request.slots)) {
    return base::error(CallError::invalid);
  }
  const bool adopts_orphan = (request.flags & base::lock_flag::adopt_orphan) != 0;
  if (request.recovers() && (request.slots != 0 || adopts_orphan))
    return base::error(CallError::invalid);
  if (full(1)) return base::error(CallError::limit);
  if ((request.flags & base::lock_flag::persistent) != 0 || adopts_orphan)
    common_.notes.on_persistent_request();
  const RequestId id = common_.requests.add(AcquireCommand{std::move(request)});
  common_.to_send = true;
  return id;
}

base::Result<RequestId, CallError> Locks::acquire(AllRequest request) {
  if (common_.over()) return base::error(CallError::disabled);
  const bool parts = !request.parts.empty() && request.parts.size() <= protocol::kPartsMax;
  if (common_.config.query_only || !parts || (request.flags & ~kForAll) != 0 ||
      find_overlap(request) != nullptr) {
    return base::error(CallError::invalid);
  }
  for (const protocol::AcquirePart& part : request.parts) {
    if (part.mode > protocol::Mode::ex || !names_lock(part.lockspace, part.resource) ||
        base::range_refusal(part.range, request.flags)) {
      return base::error(CallError::invalid);
    }
  }
  if (full(request.parts.size())) return base::error(CallError::limit);
  if ((request.flags & base::lock_flag::persistent) != 0) common_.notes.on_persistent_request();
  AcquireAllCommand command{std::move(request)};
  command.outcomes.resize(command.parts.size());
  const RequestId id = common_.requests.add(std::move(command));
  common_.to_send = true;
  return id;
}

bool Locks::full(std::size_t more) const {
  const std::size_t waiting = common_.requests.acquires() + common_.requests.conversions();
  return waiting + more > kWaitingMax ||
         grants_.size() + common_.requests.acquires() + more > kLocksMax;
}

base::Result<RequestId, CallError> Locks::release(RequestId acquire, LockFlags flags,
                                                  const std::optional<ValueBlock>& value) {
  constexpr LockFlags kAboutFailure = base::lock_flag::lost | base::lock_flag::aborted;
  if (!base::legal_release(flags & ~kAboutFailure)) return base::error(CallError::invalid);
  if (grants_.take_lost(acquire)) return base::error(CallError::lost);
  const bool force = (flags & base::lock_flag::force) != 0;
  ReleaseCommand release{{acquire, Token{}, flags, value}, false, true};
  if (Grant* grant = grants_.find(acquire)) {
    if (grant->conversion && !force) return base::error(CallError::in_progress);
    if (grant->conversion) conversions_.end(*grant, Failure::cancelled);
    release.token = grant->token();
    release.under_right = grant->under_right;
    if (grant->given_up) release.flags = (flags & ~kAboutFailure) | base::lock_flag::lost;
    if (!grant->given_up && base::reports_loss(flags)) {
      release.flags |= base::lock_flag::abandoned;
      common_.notes.on_loss(grant->place.lockspace);
    }
    if (grant->given_up || (flags & base::lock_flag::aborted) != 0) grants_.fail(*grant);
    release.flags |= grants_.erase(acquire);
  } else {
    Caller* caller = common_.requests.caller_of(acquire);
    if (!force || caller == nullptr || *caller != Caller::waits) {
      return base::error(CallError::not_held);
    }
    common_.tell(Failed{common_.requests.first_id(acquire), Failure::cancelled, "", {}});
    release.flags = (flags & ~kAboutFailure) | flags_to_withdraw(acquire);
    take_back(acquire, acquire);
    release.waited = true;
  }
  const RequestId id = common_.requests.add(std::move(release));
  common_.to_send = true;
  return id;
}

base::Result<void, CallError> Locks::cancel(RequestId acquire) {
  std::optional<RequestId> target;
  if (common_.requests.caller_of(acquire) != nullptr) {
    target = common_.requests.first_id(acquire);
  } else if (Grant* grant = grants_.find(acquire)) {
    target = grant->conversion;
  }
  if (!target) return base::error(CallError::not_held);
  if (common_.requests.cancelling(*target)) return {};
  if (common_.requests.seen(*target)) {
    common_.requests.add(
        CancelCommand{common_.requests.caller_of(acquire) != nullptr ? *target : acquire, *target});
  } else if (common_.requests.caller_of(*target) != nullptr) {
    fail(*target, Failure::cancelled, "");
  } else {
    conversions_.fail(*target, Failure::cancelled, 0, "");
  }
  common_.to_send = true;
  return {};
}

base::Result<RequestId, CallError> Locks::keep(const operations::KeepLock& request) {
  if (common_.over()) return base::error(CallError::disabled);
  if (!request.has_valid_time() && request.milliseconds != operations::KeepLock::kEnd)
    return base::error(CallError::invalid);
  const Grant* grant = grants_.find(request.lock);
  if (grant == nullptr) return base::error(CallError::lost);
  if (!grant->range().whole()) return base::error(CallError::invalid);
  if (common_.requests.keeps() >= kWaitingMax) return base::error(CallError::limit);
  common_.to_send = true;
  return common_.requests.add(KeepCommand{request});
}

void Locks::forget(RequestId acquire) {
  if (const Caller* caller = common_.requests.caller_of(acquire)) {
    if (*caller == Caller::waits) take_back(acquire);
    common_.to_send = true;
    return;
  }
  if (const Grant* held = grants_.find(acquire)) {
    const LockFlags flags =
        (held->conversion ? base::lock_flag::force : 0) | (held->adopted ? kUnusedAdoption : 0);
    if (const auto id = release(acquire, flags, {}))
      common_.requests.find<ReleaseCommand>(*id)->reported = false;
    return;
  }
  if (grants_.is_lost(acquire)) return;  // Its release is not reported anyway.
  for (RequestId id : common_.requests.ids()) {
    auto* release = common_.requests.find<ReleaseCommand>(id);
    if (release != nullptr && release->lock == acquire) release->reported = false;
  }
}

// ---- Answers ----

void Locks::on_outcome(const protocol::Reply& reply, KeepCommand& command) {
  const bool done = reply.answer == Answer::done;
  common_.done(reply.request, command.reported,
               done ? std::nullopt : std::optional(failure_of(reply.answer)), reply.advice);
}

void Locks::on_outcome(const protocol::Reply& reply, AcquireCommand& command) {
  const RequestId id = reply.request;
  if (reply.answer == Answer::queued) return common_.requests.on_answered(id);
  if (reply.answer == Answer::granted) {
    const Caller caller = command.caller;
    const base::Range range = command.range;
    const bool adopted = command.adopts.has_value();
    const std::string lockspace = std::move(command.lockspace);
    common_.requests.resolve(id);
    // Nobody is told of a grant unless its lease is live as we speak: the word may have waited for
    // us longer than the lease was [safety rule 12].
    const bool live = session_.live() || MUTANT("client_grant_without_recheck");
    if (live && caller == Caller::waits) {
      common_.tell(grants_.add(reply, lockspace, range));
      if (adopted) grants_.find(id)->adopted = true;
      return grants_.tell_early_blocks(id);
    }
    if (caller == Caller::released) return;  // What ends it is under way.
    give_back(reply, adopted && !MUTANT("client_frees_unseen_adoption") ? kUnusedAdoption : 0);
    common_.tell(Failed{id, Failure::lost, "", {}});
    return;
  }
  // Not in the table any more: it was ended by us, or by what else can end a wait.
  const bool ended = reply.answer == Answer::stale;
  if (ended && common_.requests.cancelling(id)) return fail(id, Failure::cancelled, "");
  if (ended && command.patience != 0) return fail(id, Failure::timed_out, "");
  fail(id, failure_of(reply.answer), reply.advice);
}

// All parts have the same outcome, but each is told of its own; after a retry, what is not in the
// table any more may have ended in different ways.
void Locks::on_outcome(const protocol::Reply& reply, AcquireAllCommand& command) {
  const RequestId first = common_.requests.first_id(reply.request);
  common_.requests.on_answered(reply.request);
  if (reply.answer == Answer::queued) return;
  if (reply.answer != Answer::granted && reply.answer != Answer::stale) {
    for (const auto& outcome : command.outcomes) {
      if (outcome && outcome->answer == Answer::granted) give_back(*outcome);
    }
    return fail(first, failure_of(reply.answer), reply.advice);
  }
  std::optional<protocol::Reply>& own =
      command.outcomes[base::value(reply.request) - base::value(first)];
  if (!own) own = reply;
  const auto known = [](const auto& outcome) { return outcome.has_value(); };
  if (std::all_of(command.outcomes.begin(), command.outcomes.end(), known)) finish_all(first);
}

void Locks::finish_all(RequestId first) {
  const AcquireAllCommand command = *common_.requests.find<AcquireAllCommand>(first);
  const bool cancelled = common_.requests.cancelling(first);
  common_.requests.resolve(first);
  const auto granted = [](const auto& outcome) { return outcome->answer == Answer::granted; };
  const bool all = std::all_of(command.outcomes.begin(), command.outcomes.end(), granted);
  if (all && session_.live() && command.caller == Caller::waits) {
    GrantedAll told;
    for (std::size_t i = 0; i < command.parts.size(); ++i)
      told.parts.push_back(
          grants_.add(*command.outcomes[i], command.parts[i].lockspace, command.parts[i].range));
    common_.tell(std::move(told));
    for (const auto& outcome : command.outcomes) grants_.tell_early_blocks(outcome->request);
    return;
  }
  if (command.caller != Caller::waits) return;
  for (const auto& outcome : command.outcomes) {
    if (granted(outcome)) give_back(*outcome);
  }
  const Failure failure = !all && cancelled               ? Failure::cancelled
                          : !all && command.patience != 0 ? Failure::timed_out
                                                          : Failure::lost;
  common_.tell(Failed{first, failure, "", {}});
}

void Locks::on_outcome(const protocol::Reply& reply, ReleaseCommand& command) {
  const ReleaseCommand release = command;
  common_.requests.resolve(reply.request);
  if (release.waited) end_wait(release.lock);
  const bool gone = reply.answer == Answer::not_held || reply.answer == Answer::stale;
  // Under a right it may have been executed, and its answer lost with the connection.
  const bool in_time =
      reply.answer == Answer::released || ((release.waited || release.under_right) && gone);
  if (release.reported) {
    common_.tell(Released{release.lock, in_time, reply.request});
  }
}

// What was released while it waited has no answer of its own to come.
void Locks::end_wait(RequestId acquire) {
  const Caller* caller = common_.requests.caller_of(acquire);
  if (caller != nullptr && *caller == Caller::released) common_.requests.resolve(acquire);
}

void Locks::on_outcome(const protocol::Reply& reply, CancelCommand& command) {
  const RequestId target = command.target;
  common_.requests.resolve(reply.request);
  if (reply.answer != Answer::cancelled) return;
  if (common_.requests.caller_of(target) != nullptr) {
    fail(target, Failure::cancelled, "");
  } else if (common_.requests.find<ConvertCommand>(target) != nullptr) {
    conversions_.fail(target, Failure::cancelled, reply.notes, "");
  }
}

// ---- Grants ----

void Locks::give_back(const protocol::Reply& granted, LockFlags flags) {
  flags |= grants_.flags_of_unseen_lock();
  common_.requests.add(ReleaseCommand{{granted.request, granted.token, flags, {}}, false, false});
  common_.to_send = true;
}

// The program has not repaired anything under an adoption that it has not seen [safety rule 105].
LockFlags Locks::flags_to_withdraw(RequestId waiting) {
  const auto* acquire = common_.requests.find<AcquireCommand>(waiting);
  return base::lock_flag::force | grants_.flags_of_unseen_lock() |
         (acquire != nullptr && acquire->adopts ? kUnusedAdoption : 0);
}

// Nobody wants it any more. It is released by force, whether it waits or is granted by then, and
// not cancelled: a grant would stay until we hear of it, and whatever its owner asks for next would
// meet it and be a deadlock. Each part is a lock of its own; the caller releases the one in `but`.
void Locks::take_back(RequestId waiting, std::optional<RequestId> but) {
  const RequestId first = common_.requests.first_id(waiting);
  const auto* all = common_.requests.find<AcquireAllCommand>(first);
  const std::size_t parts = all == nullptr ? 1 : all->parts.size();
  *common_.requests.caller_of(first) = Caller::released;
  if (!common_.requests.seen(first)) return common_.requests.resolve(first);
  for (std::size_t i = 0; i < parts; ++i) {
    const RequestId part = base::part_of(first, i);
    if (part == but) continue;
    common_.requests.add(ReleaseCommand{{part, {}, flags_to_withdraw(first), {}}, true, false});
  }
}

void Locks::fail(RequestId waiting, Failure failure, const std::string& advice) {
  const Caller* caller = common_.requests.caller_of(waiting);
  if (caller == nullptr) return;
  const RequestId first = common_.requests.first_id(waiting);
  DeadlockSteps deadlock;
  if (failure == Failure::deadlock) deadlock = grants_.take_deadlock(first, first);
  if (*caller == Caller::waits) {
    common_.tell(Failed{first, failure, advice, std::move(deadlock)});
  }
  common_.requests.resolve(first);
}

void Locks::lose_grants() {
  if (MUTANT("client_lost_forgotten")) return;
  lose(grants_.ids());
}

void Locks::lose_converting() {
  if (MUTANT("client_refused_keeps_mode")) return;
  std::vector<RequestId> converting;
  for (const RequestId acquire : grants_.ids()) {
    const std::optional<RequestId> conversion = grants_.find(acquire)->conversion;
    if (conversion && common_.requests.seen(*conversion)) converting.push_back(acquire);
  }
  lose(converting);
}

// Lost is final per grant: it leaves the table of grants, and the daemon is told to take the lock
// back, in case that it still counts as ours [safety rule 13]. Whether a conversion has given it
// another token meanwhile we do not know: then the token does not count. What its owner was writing
// under it may be half done, and the value block says nothing of that: it is marked, as if he had
// died.
void Locks::lose(const std::vector<RequestId>& acquires) {
  session_.report_loss(acquires);
  for (const RequestId request : acquires) {
    common_.tell(GrantLost{request, grants_.find(request)->token()});
    grants_.note_lost(request);
  }
  std::vector<LostLock> lost;
  lost.reserve(acquires.size());
  // A lock that stays valid may be held for ever, so no repair waits for it.
  const bool loses_all = acquires.size() == grants_.size();
  for (const RequestId request : acquires) {
    Grant& grant = *grants_.find(request);
    const bool writes = grant.mode() == base::LockMode::ex || grant.mode() == base::LockMode::pw;
    const LockFlags flags = (grant.conversion ? base::lock_flag::force : 0) |
                            (writes ? base::lock_flag::invalidate_value : 0) |
                            (MUTANT("client_release_hides_loss") ? 0 : base::lock_flag::lost);
    if (grant.conversion) conversions_.end(grant, Failure::lost);
    common_.notes.on_loss(grant.place.lockspace);
    if (loses_all) grants_.fail(grant);
    LostLock& one = lost.emplace_back(LostLock{request, grant.token(), flags, grant.adopted});
    one.flags |= grants_.erase(request);
  }
  common_.requests.add_lost(std::move(lost));
}

void Locks::on_session_lost() {
  for (const RequestId id : common_.requests.ids()) {
    const Caller* caller = common_.requests.caller_of(id);
    if (caller == nullptr) continue;
    if (*caller != Caller::waits || common_.requests.cancelling(id)) {
      fail(id, Failure::cancelled, "");
    }
    // What was granted of it went with the session.
    if (auto* all = common_.requests.find<AcquireAllCommand>(id)) {
      all->outcomes.assign(all->parts.size(), std::nullopt);
    }
  }
}

}  // namespace liblock
