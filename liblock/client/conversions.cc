#include "liblock/client/conversions.h"

#include <utility>

#include "base/mutant.h"
#include "base/range_rules.h"
#include "liblock/client/failure.h"

namespace liblock {

using protocol::Answer;

std::optional<std::string_view> range_refusal(const Grant& grant,
                                              const LockConversion& conversion) {
  const auto refusal =
      base::range_refusal(conversion.range.value_or(grant.range()), conversion.flags);
  return refusal ? refusal : base::range_refusal(grant.range(), conversion.flags);
}

base::Result<RequestId, CallError> Conversions::convert(RequestId acquire,
                                                        const LockConversion& conversion) {
  if (common_.over()) return base::error(CallError::disabled);
  if (grants_.is_lost(acquire)) return base::error(CallError::lost);
  Grant* found = grants_.find(acquire);
  if (found == nullptr) return base::error(CallError::not_held);
  Grant& grant = *found;
  if (conversion.mode > protocol::Mode::ex) return base::error(CallError::invalid);
  if (grant.conversion) return base::error(CallError::in_progress);
  if (!base::legal_conversion(grant.mode(), conversion.mode, conversion.flags) ||
      range_refusal(grant, conversion)) {
    return base::error(CallError::invalid);
  }
  if (common_.requests.acquires() + common_.requests.conversions() >= kWaitingMax) {
    return base::error(CallError::limit);
  }
  if ((conversion.flags & base::lock_flag::persistent) != 0) common_.notes.on_persistent_request();
  // A range that does not change is left out, which keeps the message short.
  const auto range = conversion.range == grant.range() ? std::nullopt : conversion.range;
  const RequestId id = common_.requests.add(ConvertCommand{
      {acquire, conversion.mode, conversion.flags, conversion.patience, conversion.value, range}});
  grant.conversion = id;
  common_.to_send = true;
  return id;
}

void Conversions::on_outcome(const protocol::Reply& reply, ConvertCommand& command) {
  const RequestId id = reply.request;
  const Grant* found = grants_.find(command.lock);
  switch (reply.answer) {
    case Answer::queued:
      return common_.requests.on_answered(id);
    case Answer::granted:
      // The token that it had: of a conversion that has ended, we hear how the lock is now.
      if (found != nullptr && found->token() == reply.token) {
        const bool demoted =
            reply.mode == protocol::Mode::nl && found->mode() != protocol::Mode::nl;
        const Failure failure = common_.requests.cancelling(id) ? Failure::cancelled
                                : command.patience != 0         ? Failure::timed_out
                                                                : Failure::deadlock;
        return fail(id, failure, demoted ? base::grant_note::demoted : 0, "");
      }
      return take(reply, command);
    case Answer::not_held:
    case Answer::stale:
      return lose(id);
    default:
      return fail(id, failure_of(reply.answer), reply.notes, reply.advice);
  }
}

void Conversions::take(const protocol::Reply& granted, const ConvertCommand& command) {
  const RequestId acquire = command.lock;
  const bool reported = command.reported;
  const std::optional<base::Range> range = command.range;
  common_.requests.resolve(granted.request);
  Grant* found = grants_.find(acquire);
  if (found == nullptr) return;  // Lost or released meanwhile: that ends it, by force.
  found->convert(granted.token, granted.mode, range.value_or(found->range()));
  if (reported && !MUTANT("client_conversion_not_told")) {
    common_.tell(Converted{
        granted.request,
        {acquire, granted.token, granted.mode, granted.notes, granted.value, found->range()}});
  }
  grants_.tell_early_blocks(acquire);
}

// The daemon knows nothing of the lock: we believed to have it.
void Conversions::lose(RequestId operation) {
  const RequestId acquire = common_.requests.find<ConvertCommand>(operation)->lock;
  if (Grant* found = grants_.find(acquire); found != nullptr) {
    common_.tell(GrantLost{acquire, found->token()});
    grants_.note_lost(acquire);
    end(*found, Failure::lost);
    grants_.erase(acquire);
  }
  if (common_.requests.find(operation) != nullptr) common_.requests.resolve(operation);
}

// The lock ends, and the conversion with it. What was sent is asked until its answer is known: the
// release that ends it follows behind.
void Conversions::end(Grant& grant, Failure failure) {
  const RequestId operation = *grant.conversion;
  auto& command = *common_.requests.find<ConvertCommand>(operation);
  if (std::exchange(command.reported, false)) {
    common_.tell(ConversionFailed{operation, failure, {command.lock}, "", {}});
  }
  if (!common_.requests.seen(operation)) common_.requests.resolve(operation);
}

// The lock is held on, as it was but for a demotion.
void Conversions::fail(RequestId operation, Failure failure, protocol::GrantNotes notes,
                       const std::string& advice) {
  const ConvertCommand command = *common_.requests.find<ConvertCommand>(operation);
  common_.requests.resolve(operation);
  DeadlockSteps deadlock;
  if (failure == Failure::deadlock) deadlock = grants_.take_deadlock(command.lock, operation);
  Granted lock{command.lock};
  if (Grant* found = grants_.find(command.lock); found != nullptr) {
    found->conversion.reset();
    const bool demoted = (notes & base::grant_note::demoted) != 0;
    if (demoted && !MUTANT("client_demotion_unseen")) found->demote();
    lock = {command.lock, found->token(), found->mode(), notes, std::nullopt, found->range()};
  }
  if (command.reported) {
    common_.tell(ConversionFailed{operation, failure, lock, advice, std::move(deadlock)});
  }
}

}  // namespace liblock
