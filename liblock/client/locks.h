// Requests and releases locks. A grant is valid only until its lease expires, and a loss is final
// [safety rules 12, 13].
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/client/common.h"
#include "liblock/client/conversions.h"
#include "liblock/client/grants.h"
#include "liblock/client/session.h"

namespace liblock {

using LockRequest = operations::Acquire;  // The flags are base::lock_flag::for_request.
using AllRequest = operations::AcquireAll;

// Returns a part that overlaps another one on the same resource, or null.
const operations::AcquirePart* find_overlap(const AllRequest& request);

class Locks {
 public:
  Locks(Common& common, Session& session, Grants& grants, Conversions& conversions)
      : common_(common), session_(session), grants_(grants), conversions_(conversions) {}

  // liblock/client/client_machine.h documents these functions.
  base::Result<RequestId, CallError> acquire(LockRequest request);
  base::Result<RequestId, CallError> acquire(AllRequest request);
  base::Result<RequestId, CallError> release(RequestId acquire, LockFlags flags,
                                             const std::optional<ValueBlock>& value);
  base::Result<void, CallError> cancel(RequestId acquire);
  base::Result<RequestId, CallError> keep(const operations::KeepLock& request);
  void forget(RequestId acquire);

  void on_outcome(const protocol::Reply& reply, KeepCommand& command);
  void on_outcome(const protocol::Reply& reply, AcquireCommand& command);
  void on_outcome(const protocol::Reply& reply, AcquireAllCommand& command);
  void on_outcome(const protocol::Reply& reply, ReleaseCommand& command);
  void on_outcome(const protocol::Reply& reply, CancelCommand& command);

  // Whether `more` additional locks would exceed a limit of the client.
  bool full(std::size_t more) const;

  // Releases a lock whose grant was never reported to the program.
  void give_back(const protocol::Reply& granted, LockFlags flags = 0);

  // Fails a waiting request.
  void fail(RequestId waiting, Failure failure, const std::string& advice);

  // Marks all locks as lost, because the lease has expired.
  void lose_grants();

  // Marks a lock as lost if its conversion has been sent. No result will arrive, and the cluster
  // may already have changed the mode [safety rule 84].
  void lose_converting();

  // Marks these locks as lost. The list is sorted.
  void lose(const std::vector<RequestId>& acquires);

  // Waiting requests are repeated in the next session, unless they were abandoned.
  void on_session_lost();

 private:
  void finish_all(RequestId first);
  void end_wait(RequestId acquire);
  LockFlags flags_to_withdraw(RequestId waiting);
  void take_back(RequestId waiting, std::optional<RequestId> but = std::nullopt);

  Common& common_;
  Session& session_;
  Grants& grants_;
  Conversions& conversions_;
};

}  // namespace liblock
