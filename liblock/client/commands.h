// What a client has asked of its daemon and has no final answer to, as it is asked again after a
// reconnect, and what it has to remember of that. Their ids and their order are
// liblock/client/requests.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "liblock/client/outcome_parts.h"
#include "liblock/protocol/barrier_messages.h"
#include "liblock/protocol/lock_messages.h"
#include "liblock/protocol/operations.h"

namespace liblock {

using base::LockFlags;
using base::RequestId;
using base::Token;
using base::ValueBlock;

// How a wait that ended is told: by its outcome, or, when its caller has gone, by none.
enum class Caller : std::uint8_t {
  waits,
  gone,      // Of barriers: an arrival is taken back, or its outcome is told to nobody.
  released,  // Of locks: the release that ends it is under way.
};

struct AcquireCommand : operations::Acquire {
  using What = operations::Acquire;
  Caller caller = Caller::waits;
};

// Takes as many ids as there are parts.
struct AcquireAllCommand : operations::AcquireAll {
  using What = operations::AcquireAll;
  Caller caller = Caller::waits;
  std::vector<std::optional<protocol::Reply>> outcomes{};  // The final ones, as they come.
};

struct ConvertCommand : operations::Convert {
  using What = operations::Convert;
  bool reported = true;  // Somebody waits for the outcome.
};

struct ReleaseCommand : operations::Release {
  using What = operations::Release;
  bool waited = false;  // It was no grant when it was released.
  bool reported = false;
  bool under_right = false;
};

struct CancelCommand : operations::Cancel {
  using What = operations::Cancel;
  RequestId target{};  // What waits: the acquire, or a conversion of its lock.
};

struct KeepCommand : operations::KeepLock {
  using What = operations::KeepLock;
  bool reported = true;
};

struct DropOrphansCommand : operations::DropOrphans {
  using What = operations::DropOrphans;
  bool reported = true;
};

struct JoinCommand : operations::JoinLockspace {
  using What = operations::JoinLockspace;
  bool again = false;  // In a new session, what had been joined in the last one.
  bool reported = true;
};

struct LeaveCommand : operations::LeaveLockspace {
  using What = operations::LeaveLockspace;
  bool reported = true;
};

struct PermissionsCommand : operations::SetPermissions {
  using What = operations::SetPermissions;
  bool reported = true;
};

struct RevokeCommand : operations::Revoke {
  using What = operations::Revoke;
  bool reported = true;
};

struct RecoverCommand : operations::Recover {
  using What = operations::Recover;
  bool reported = true;
};

struct ConfirmFencingCommand : operations::ConfirmFencing {
  using What = operations::ConfirmFencing;
  bool reported = true;
};

struct BarrierArriveCommand : operations::BarrierArrive {
  using What = operations::BarrierArrive;
  Caller caller = Caller::waits;
  OutcomeParts outcome{};  // What was told of it on this connection.
};

struct BarrierLeaveCommand : operations::BarrierLeave {
  using What = operations::BarrierLeave;
  Caller caller = Caller::waits;
};

struct BarrierWithdrawCommand : operations::BarrierWithdraw {
  using What = operations::BarrierWithdraw;
};

// What is answered at once.
struct BarrierCommand {
  std::variant<operations::BarrierCreate, operations::BarrierChange, operations::BarrierCancel,
               operations::BarrierDelete>
      what;
  bool reported = true;
};

using Command =
    std::variant<AcquireCommand, AcquireAllCommand, ConvertCommand, ReleaseCommand, CancelCommand,
                 DropOrphansCommand, JoinCommand, LeaveCommand, BarrierArriveCommand,
                 BarrierLeaveCommand, BarrierWithdrawCommand, BarrierCommand, KeepCommand,
                 PermissionsCommand, RevokeCommand, RecoverCommand, ConfirmFencingCommand>;

}  // namespace liblock
