// Joins and leaves lockspaces, reports their members, drops orphans and recovers failures. A new
// session repeats the joins.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "liblock/client/common.h"

namespace liblock {

class Lockspaces {
 public:
  explicit Lockspaces(Common& common) : common_(common) {}

  base::Result<RequestId, CallError> drop_orphans(std::string_view lockspace, base::NodeId node,
                                                  std::uint32_t pid);
  base::Result<RequestId, CallError> join(std::string_view lockspace, protocol::JoinKind kind,
                                          std::uint16_t permissions);
  base::Result<RequestId, CallError> leave(std::string_view lockspace, bool force);
  base::Result<RequestId, CallError> set_permissions(std::string_view lockspace,
                                                     std::uint16_t permissions);
  base::Result<RequestId, CallError> revoke(const operations::Revoke& grant) {
    return operate(true, RevokeCommand{grant});
  }
  base::Result<RequestId, CallError> recover(const operations::Recover& step);
  base::Result<RequestId, CallError> confirm_fencing(const operations::ConfirmFencing& machine);

  void on_outcome(const protocol::Reply& reply, RecoverCommand& command) {
    finish(reply, command.reported);
  }
  void on_outcome(const protocol::Reply& reply, ConfirmFencingCommand& command) {
    finish(reply, command.reported);
  }
  void on_outcome(const protocol::Reply& reply, RevokeCommand& command) {
    finish(reply, command.reported);
  }
  void on_outcome(const protocol::Reply& reply, DropOrphansCommand& command) {
    finish(reply, command.reported);
  }
  void on_outcome(const protocol::Reply& reply, PermissionsCommand& command) {
    finish(reply, command.reported);
  }
  void on_outcome(const protocol::Reply& reply, JoinCommand& command);
  void on_outcome(const protocol::Reply& reply, LeaveCommand& command);
  void on(const protocol::LockspaceState& state);

  void on_new_session();

  bool joined() const { return !joins_.empty(); }

 private:
  base::Result<RequestId, CallError> operate(bool valid, Command command);
  void finish(const protocol::Reply& reply, bool reported);
  bool joining(const std::string& lockspace);

  Common& common_;
  std::map<RequestId, JoinCommand> joins_;  // The active joins.
};

}  // namespace liblock
