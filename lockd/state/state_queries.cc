// The queries of lockd/state/state.h about leases, HTTP sessions, retention and machines. The rule
// classes share them with the rest of the daemon.
#include <algorithm>
#include <optional>
#include <span>
#include <string>

#include "base/mutant.h"
#include "base/session_text.h"
#include "lockd/state/state.h"

namespace lockd {

base::Duration State::longest_lease() const {
  const base::Duration of_sessions =
      MUTANT("record_forgets_long_sessions") ? base::Duration::zero() : sessions_.longest_lease();
  return std::max({cold_lease_, terms_.limit, of_sessions});
}

const Session* State::find_http(const HttpCredentials& credentials) const {
  const Session* session = sessions_.find(credentials.key.session);
  if (session == nullptr || !session->unattached()) return nullptr;
  const bool has_secret = base::same_secret(session->secret.bits, credentials.key.secret) ||
                          MUTANT("http_secret_ignored");
  const bool is_caller =
      http_.find(session->id)->caller == credentials.caller || MUTANT("http_caller_ignored");
  return has_secret && is_caller ? session : nullptr;
}

std::span<const base::RetainingLockspace> State::retaining() const {
  return membership_.in_force->settings.retaining;
}

const base::RetainingLockspace* State::find_retaining(base::Bytes lockspace) const {
  for (const base::RetainingLockspace& mark : retaining()) {
    if (std::ranges::equal(base::bytes_of(mark.name), lockspace)) return &mark;
  }
  return nullptr;
}

bool State::is_in_retaining_lockspace(dlm::LockName name) const {
  if (retaining().empty()) return false;
  const auto lock = locks_.find(name);
  return lock && find_retaining(lock->on.lockspace) != nullptr;
}

bool State::has_cached_locks_in(const std::string& lockspace) const {
  // The holders from before a cold start are just as unknown.
  if (cold_ && !cold_failure_of(base::bytes_of(lockspace))) return true;
  return !MUTANT("retention_in_effect_at_once") &&
         std::ranges::any_of(sessions_.houses(), [&](SessionId house) {
           return locks_.holds_in(house, base::bytes_of(lockspace));
         });
}

base::FailureStage State::stage_of(SessionId id) const {
  // A repair must see all locks, so it waits until PURGE has moved the last one.
  const Failure& failure = *failures_.find(id);
  const bool incomplete = failure.holder == kNobody ? cold_.has_value() : failure.open;
  if (sessions_.find(id)->mark() || incomplete) return base::FailureStage::lease;
  return failure.harmless || MUTANT("retention_needs_no_fencing") ? base::FailureStage::repair
                                                                  : base::FailureStage::fencing;
}

std::optional<SessionId> State::cold_failure_of(base::Bytes lockspace) const {
  if (failures_.all().empty()) return std::nullopt;
  return failures_.find_open(kNobody, base::text_of(lockspace));
}

// Until the member set first records a machine for an id, the id alone counts.
bool State::is_on_recorded_machine(const Session& session) const {
  if (!session.agent().empty() || session.host.is_remote) return false;
  if (MUTANT("confirmation_covers_id")) return true;
  const MachineId recorded = machines_.of(session.at.node).recorded;
  if (recorded != 0) return session.host.machine == recorded;
  const Member* member = membership_.in_force->find(session.at.node);
  return member == nullptr || !member->replaced;
}

// An agent moves to another node when its node restarts, and must still find its own orphans.
bool State::is_on_machine_of(const Session& owner, base::NodeId node, std::uint32_t uid) const {
  return owner.at.node == node || (uid >= kFirstUidOfAgents && owner.uid == uid);
}

const Session* State::find_participant(SessionId participant) const {
  const HttpArrival* arrival = http_.find_arrival(participant);
  return find(arrival != nullptr ? arrival->session : participant);
}

std::string State::program_of(const Session& session, RequestId lock) const {
  const HttpSession* http = session.has_daemon() ? nullptr : http_.find(session.id);
  const HttpRequest* request = http != nullptr ? http->find(lock) : nullptr;
  if (request == nullptr || !request->leader_value) return session.program;
  return base::text_of_caller(http->caller, *request->leader_value);
}

}  // namespace lockd
