#include "liblock/client/lockspaces.h"

#include <algorithm>
#include <utility>

#include "liblock/client/failure.h"

namespace liblock {
namespace {

using protocol::Answer;
using protocol::JoinKind;

bool is_lockspace(std::string_view name) {
  return !name.empty() && name.size() <= protocol::kLockspaceBytesMax;
}

}  // namespace

base::Result<RequestId, CallError> Lockspaces::operate(bool valid, Command command) {
  if (common_.over()) return base::error(CallError::disabled);
  if (common_.config.query_only || !valid) return base::error(CallError::invalid);
  if (common_.requests.others() >= kOperationsMax) return base::error(CallError::limit);
  const RequestId id = common_.requests.add(std::move(command));
  common_.to_send = true;
  return id;
}

base::Result<RequestId, CallError> Lockspaces::drop_orphans(std::string_view lockspace,
                                                            base::NodeId node, std::uint32_t pid) {
  const bool valid = lockspace.empty() || is_lockspace(lockspace);
  return operate(valid, DropOrphansCommand{{node, pid, std::string(lockspace)}});
}

base::Result<RequestId, CallError> Lockspaces::join(std::string_view lockspace, JoinKind kind,
                                                    std::uint16_t permissions) {
  const bool valid = is_lockspace(lockspace) && kind <= JoinKind::create_new;
  if (joins_.size() + common_.requests.others() >= kJoinsMax) return base::error(CallError::limit);
  return operate(valid, JoinCommand{{kind, permissions, std::string(lockspace)}});
}

base::Result<RequestId, CallError> Lockspaces::leave(std::string_view lockspace, bool force) {
  return operate(is_lockspace(lockspace), LeaveCommand{{force, std::string(lockspace)}});
}

base::Result<RequestId, CallError> Lockspaces::set_permissions(std::string_view lockspace,
                                                               std::uint16_t permissions) {
  return operate(is_lockspace(lockspace),
                 PermissionsCommand{{permissions, std::string(lockspace)}});
}

base::Result<RequestId, CallError> Lockspaces::recover(const operations::Recover& step) {
  const bool valid = is_lockspace(step.lockspace) && step.step <= operations::Recover::Step::finish;
  return operate(valid, RecoverCommand{step});
}

base::Result<RequestId, CallError> Lockspaces::confirm_fencing(
    const operations::ConfirmFencing& machine) {
  return operate(machine.agent.size() <= base::kAgentAndInstanceBytesMax,
                 ConfirmFencingCommand{machine});
}

void Lockspaces::finish(const protocol::Reply& reply, bool reported) {
  common_.done(
      reply.request, reported,
      reply.answer == Answer::done ? std::nullopt : std::optional(failure_of(reply.answer)),
      reply.advice);
}

void Lockspaces::on_outcome(const protocol::Reply& reply, JoinCommand& command) {
  JoinCommand join = std::move(command);
  const RequestId id = reply.request;
  if (reply.answer == Answer::done) {
    common_.done(id, join.reported && !join.again, std::nullopt, "");
    // It is there now: what a new session has to ask for.
    if (join.kind == JoinKind::create_new) join.kind = JoinKind::create;
    join.again = true;
    joins_.insert_or_assign(id, std::move(join));
    return;
  }
  const Failure failure = failure_of(reply.answer);
  common_.done(id, join.reported && !join.again, failure, reply.advice);
  if (joins_.erase(id) != 0) {
    common_.tell(LockspaceGone{join.lockspace, failure, reply.advice});
  }
}

// Undoes the newest create of this client, or else an open.
void Lockspaces::on_outcome(const protocol::Reply& reply, LeaveCommand& command) {
  const LeaveCommand leave = std::move(command);
  const bool left = reply.answer == Answer::done;
  common_.done(reply.request, leave.reported,
               left ? std::nullopt : std::optional(failure_of(reply.answer)), reply.advice);
  if (!left) return;
  auto undone = joins_.end();
  for (auto join = joins_.begin(); join != joins_.end(); ++join) {
    if (join->second.lockspace != leave.lockspace) continue;
    const bool opens = join->second.kind == JoinKind::open;
    if (undone == joins_.end() || !opens || undone->second.kind == JoinKind::open) undone = join;
  }
  if (undone != joins_.end()) joins_.erase(undone);
}

void Lockspaces::on(const protocol::LockspaceState& state) {
  const auto of_it = [&](const auto& join) { return join.second.lockspace == state.lockspace; };
  if (std::any_of(joins_.begin(), joins_.end(), of_it) || joining(state.lockspace)) {
    common_.tell(LockspaceChanged{state});
  }
}

// After a resume the state can come before the answer.
bool Lockspaces::joining(const std::string& lockspace) {
  for (RequestId id : common_.requests.ids()) {
    const auto* join = common_.requests.find<JoinCommand>(id);
    if (join != nullptr && join->lockspace == lockspace) return true;
  }
  return false;
}

void Lockspaces::on_new_session() {
  for (const auto& [id, join] : joins_) {
    if (common_.requests.find(id) == nullptr) common_.requests.add_again(id, join);
  }
}

}  // namespace liblock
