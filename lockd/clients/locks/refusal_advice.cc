#include "lockd/clients/locks/refusal_advice.h"

#include <variant>

#include "base/range_rules.h"
#include "lockd/state/members_only.h"

namespace lockd {
namespace {

class RefusalAdvice {
 public:
  RefusalAdvice(const State& table, const Session& session, Status status)
      : table_(table), session_(session), status_(status) {}

  std::string operator()(const auto& /*other*/) const { return {}; }

  std::string operator()(const Acquire& acquire) const {
    if (status_ == Status::invalid && acquire.recovers() &&
        (acquire.flags & base::lock_flag::adopt_orphan) != 0)
      return "a recovery request cannot adopt an ordinary orphan lock; leave out the flag ORPHAN";
    if (status_ == Status::invalid) return on_range(acquire.range, acquire.flags);
    if (status_ == Status::not_permitted) return on_lockspace(acquire.lockspace);
    if (acquire.adopts) return on_failure(acquire.adopts->failure, acquire.lockspace);
    if (!acquire.recovery) return on_lockspace(acquire.lockspace);
    const auto cold = table_.cold_failure_of(base::bytes_of(acquire.lockspace));
    const bool awaits = cold && !table_.failures().find(*cold)->awaited.empty();
    return awaits ? on_failure(*cold, acquire.lockspace) : std::string();
  }

  std::string operator()(const AcquireAll& all) const {
    for (const AcquirePart& part : all.parts) {
      std::string advice = status_ == Status::invalid ? on_range(part.range, all.flags)
                                                      : on_lockspace(part.lockspace);
      if (!advice.empty()) return advice;
    }
    if (status_ != Status::invalid || !all.grown()) return {};
    return "two parts overlap, or the flags do not suit a request for several locks; give the "
           "parts of one name disjoint ranges";
  }

  std::string operator()(const Convert& convert) const {
    if (status_ != Status::invalid) return {};
    std::string advice = on_range(convert.range.value_or(base::Range{}), convert.flags);
    return advice.empty() ? on_held_range(convert.lock, convert.flags) : advice;
  }

  std::string operator()(const Recover& recover) const {
    return on_failure(recover.failure, recover.lockspace);
  }

  std::string operator()(const ConfirmFencing& confirm) const {
    if (status_ == Status::invalid) {
      return "this cluster has not issued the ticket " + std::to_string(confirm.ticket) +
             "; take one with \"lockctl failures ticket\", and then fence the machine again";
    }
    if (status_ != Status::not_found) return {};
    return "this machine has no failed holder that is older than the ticket, so nothing was "
           "confirmed; \"lockctl failures\" lists the failures and their machines";
  }

  std::string operator()(const JoinLockspace& join) const {
    if (status_ != Status::not_permitted || session_.agent().empty() || !retains(join.lockspace))
      return {};
    return "a machine behind an agent cannot join a retaining lockspace, because it would share "
           "its node's slot and journal; run the program on a node";
  }

  std::string operator()(const Revoke& revoke) const {
    if (status_ != Status::not_permitted || table_.failures().find(revoke.holder) == nullptr)
      return {};
    return "the lock is retained, so only a recovery can free it; see \"lockctl failures show " +
           std::to_string(base::value(revoke.holder)) + "\"";
  }

 private:
  static std::string on_range(const base::Range& range, base::LockFlags flags) {
    return std::string(base::range_refusal(range, flags, 0).value_or(""));
  }

  std::string on_held_range(RequestId lock, base::LockFlags flags) const {
    const auto held = table_.find_lock(session_.id, lock);
    return held ? on_range(held->range, flags) : std::string();
  }

  bool retains(const std::string& lockspace) const {
    return table_.find_retaining(base::bytes_of(lockspace)) != nullptr;
  }

  std::string on_lockspace(const std::string& lockspace) const {
    if (status_ == Status::not_permitted &&
        !admits_holder(table_, session_, base::bytes_of(lockspace))) {
      return "the lockspace is for programs on the members' machines only; run the program on a "
             "node, and connect to that node's socket directly";
    }
    const auto own = table_.failures().find_open(session_.id, lockspace);
    if (status_ == Status::deadlock && own && table_.failures().find(*own)->gathers) {
      return "this program has left locks to be repaired, and their repair waits for its other "
             "locks in the lockspace; release those first";
    }
    if (status_ == Status::too_many_locks && retains(lockspace) && !table_.lets_fail(session_)) {
      return "this user has too many failures to get new locks in a retaining lockspace; recover "
             "some of those that \"lockctl failures\" lists";
    }
    const auto cold = table_.cold_failure_of(base::bytes_of(lockspace));
    if (status_ != Status::busy || !cold) return {};
    return "the lockspace grants only recovery requests after a cold start; check the data, and "
           "run \"lockctl failures recovered " +
           std::to_string(base::value(*cold)) + "\"";
  }

  std::string on_failure(SessionId id, const std::string& lockspace) const {
    if (status_ != Status::not_found && status_ != Status::busy) return {};
    const std::string number = std::to_string(base::value(id));
    const Failure* failure = table_.failures().find(id);
    if (failure == nullptr || failure->lockspace != lockspace) {
      return "the lockspace has no failure " + number +
             ", or it has ended; \"lockctl failures\" lists the failures";
    }
    if (status_ == Status::not_found) {
      return "failure " + number +
             " has no such lock, or another program has adopted it; list its locks again";
    }
    if (failure->harmless)
      return "failure " + number + " is still waiting for old leases to expire; try again later";
    return "the holder of failure " + number +
           " may still be writing; make sure that it has stopped, and run \"lockctl failures "
           "confirm " +
           number + "\"";
  }

  const State& table_;
  const Session& session_;
  Status status_;
};

}  // namespace

std::string refusal_advice(const State& table, SessionId session, const Command::Body& asked,
                           Status status) {
  const Session* found = table.find(session);
  return found == nullptr ? std::string() : std::visit(RefusalAdvice(table, *found, status), asked);
}

const char* unstored_hold_advice(bool begins) {
  return begins ? "no majority of the nodes could store the minimum hold in time, so it was "
                  "removed; \"lockctl doctor\" names the disks that fail or are slow"
                : "the minimum hold has ended, but no majority of the nodes could store that in "
                  "time, so a cold start may bring it back; \"lockctl doctor\" names the disks "
                  "that fail or are slow";
}

}  // namespace lockd
