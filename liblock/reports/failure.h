// Why a command of lockctl could not be done: the exit code for scripts, a sentence for people.
#pragma once

#include <liblock/evs.h>

#include <string>

#include "liblock/reports/client.h"

namespace liblock::reports {

struct Failure {
  int exit_code;
  std::string message;
  int error = 0;         // The liblock error that caused it, if any.
  std::string reason{};  // A keyword for scripts, if the exit code has several causes.
};

// The failure of a call of liblock, with the daemon's advice. `client` is null if lock_connect()
// failed.
Failure failure_of(int error, lock_client* client, const std::string& socket);

// The same of a call that begins or ends a minimum hold, which can also fail for this reason.
inline constexpr const char* kHoldNotStored = "hold_not_stored";
Failure failure_of_hold(int error, lock_client* client, const std::string& socket);

// The same of a call of liblock/evs.h; null if lock_evs_open() failed.
Failure failure_of_evs(int error, lock_evs* evs, const std::string& socket);

std::string json_of(const Failure& failure);

// The socket that liblock uses when `option` is empty.
std::string socket_in_use(const std::string& option);

// Apart from the wrapped command's own. They follow sysexits and the shell.
enum ExitCode : int {
  kOk = 0,
  kNobody = 1,  // Nobody leads.
  kUsage = 64,
  kUnavailable = 69,  // No daemon, or no quorum.
  kInternal = 70,
  kBusy = 75,  // Somebody else holds the lock, and the time to wait is over.
  kPermission = 77,
  kConfig = 78,
  kLost = 79,      // The lock was lost while the command ran; the command was ended in time.
  kOutlived = 80,  // The same, but it was ended too late, or something that it started still runs.
  kCannotExecute = 126,
  kNotFound = 127,
  kSignal = 128,  // Plus the number of the signal that ended the command.
};

}  // namespace liblock::reports
