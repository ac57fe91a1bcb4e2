// Asks for locks, is granted them, and gives them back. A grant counts only while its lease lives,
// and lost is final for it [safety rules 12, 13].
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

class Locks {
 public:
  Locks(Common& common, const Session& session, Grants& grants, Conversions& conversions)
      : common_(common), session_(session), grants_(grants), conversions_(conversions) {}

  // What these do is said in liblock/client/client_machine.h.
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

  // Whether so many more locks would exceed a limit of the client.
  bool full(std::size_t more) const;

  // Releases a lock that the program was never told of.
  void give_back(const protocol::Reply& granted);

  // Ends a request that waits.
  void fail(RequestId waiting, Failure failure, const std::string& advice);

  // The lease is over: nothing is held any more.
  void lose_grants();

  // These locks have reached their deadline.
  void lose(const std::vector<RequestId>& acquires);

  // What waits is asked for again in the next session, but for what was given up.
  void on_session_lost();

 private:
  void finish_all(RequestId first);
  void end_wait(RequestId acquire);
  void take_back(RequestId waiting, std::optional<RequestId> but = std::nullopt);

  Common& common_;
  const Session& session_;
  Grants& grants_;
  Conversions& conversions_;
};

}  // namespace liblock
