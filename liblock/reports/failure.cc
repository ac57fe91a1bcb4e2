#include "liblock/reports/failure.h"

#include <sys/stat.h>
#include <sys/un.h>

#include <array>
#include <cstdlib>

#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

constexpr const char* kDefaultSocket = "/run/lockd/lockd.sock";

int exit_code_of(int error) {
  switch (error) {
    case LOCK_ERROR_BUSY:
    case LOCK_ERROR_TIMEOUT:
    case LOCK_ERROR_CANCELLED:
    case LOCK_ERROR_DEADLOCK:
    case LOCK_ERROR_IN_PROGRESS:
      return kBusy;
    case LOCK_ERROR_NO_DAEMON:
    case LOCK_ERROR_DAEMON_GONE:
    case LOCK_ERROR_NOT_QUORATE:
    case LOCK_ERROR_LIMIT:
    case LOCK_ERROR_TRY_AGAIN:
    case LOCK_ERROR_TOO_SLOW:
      return kUnavailable;
    case LOCK_ERROR_LOST:
    case LOCK_ERROR_NOT_HELD:
      return kLost;
    case LOCK_ERROR_INVALID:
      return kUsage;
    case LOCK_ERROR_PERMISSION:
      return kPermission;
    case LOCK_ERROR_VERSION:
    case LOCK_ERROR_PROTOCOL:
      return kConfig;
    default:
      return kInternal;
  }
}

// Why no lock daemon answers there, as far as the file system shows it: the rest of a sentence,
// with what to do.
std::string socket_fault(const std::string& path) {
  constexpr std::size_t kPathMax = sizeof(sockaddr_un::sun_path) - 1;
  // Several, with ':' between them.
  if (path.contains(':')) return "all of these sockets were tried. Is lockd running?";
  if (path.size() > kPathMax) {
    return "a socket path can have at most " + std::to_string(kPathMax) +
           " bytes, but this one has " + std::to_string(path.size());
  }
  const std::string right_path = "specify lockd's socket with --socket or LOCKD_SOCKET";
  struct stat found {};
  if (::stat(path.c_str(), &found) != 0) {
    return "there is no such socket. Start lockd, or " + right_path;
  }
  if (S_ISDIR(found.st_mode)) return "that path is a directory; " + right_path;
  if (!S_ISSOCK(found.st_mode)) return "that file is not a socket; " + right_path;
  return "no process is listening on the socket. Start lockd";
}

bool has_only_url(const std::string& socket) {
  const char* url = std::getenv("RINGLOCK_URL");
  struct stat found {};
  return url != nullptr && *url != '\0' && socket == kDefaultSocket &&
         ::stat("/run/lockd", &found) != 0;
}

// What happened, then what to do. `connected`: the daemon had taken the connection.
std::string sentence_of(int error, bool connected, const std::string& advice,
                        const std::string& socket) {
  switch (error) {
    case LOCK_ERROR_TIMEOUT:
      return "timed out waiting for the lock, which another client holds";
    case LOCK_ERROR_CANCELLED:
      return "the request was cancelled before the lock was granted";
    case LOCK_ERROR_DEADLOCK:
      return "deadlock detected: the holder of this lock is waiting for one of yours. Release "
             "yours first; \"lockctl deadlocks\" shows the cycle";
    case LOCK_ERROR_NOT_QUORATE:
      return "there is no quorum: this machine's daemon cannot reach a majority of its cluster, so "
             "it grants no locks. Try again later, or on another machine";
    case LOCK_ERROR_NO_DAEMON:
      if (has_only_url(socket)) {
        return "no lock daemon runs here, and RINGLOCK_URL is only for the HTTP clients. To use "
               "this command, make this machine an agent: run \"lockctl invite --agent\" on a "
               "node, and the command that it prints here";
      }
      return "no lock daemon answers: " + (advice.empty() ? socket_fault(socket) : advice);
    case LOCK_ERROR_DAEMON_GONE:
      return "the lock daemon does not answer. It has stopped or is busy, or another program is "
             "using its socket";
    case LOCK_ERROR_PROTOCOL:
      return "the program listening on this socket is not a lock daemon. Specify lockd's socket "
             "with --socket or LOCKD_SOCKET";
    case LOCK_ERROR_PERMISSION:
      if (connected && !advice.empty()) return "not permitted: " + advice;
      return connected ? "this user may not do that in this lockspace; \"lockctl ls --lockspaces\" "
                         "shows the permissions"
                       : "this user may not use the lock daemon's socket. Access is limited to its "
                         "owner and group, which \"ls -l\" shows";
    case LOCK_ERROR_INVALID:
      if (!connected) return socket_fault(socket);
      [[fallthrough]];
    case LOCK_ERROR_LIMIT:
    case LOCK_ERROR_VERSION:
      if (!advice.empty()) return advice;
      break;
    default:
      break;
  }
  return lock_strerror(error) + (advice.empty() ? "" : ": " + advice);
}

Failure failure(int error, bool connected, const std::string& advice, const std::string& socket) {
  std::string message = sentence_of(error, connected, advice, socket);
  const int exit_code = exit_code_of(error);
  if (exit_code != kBusy && exit_code != kUsage) message += " (socket " + printable(socket) + ")";
  return {exit_code, message, error};
}

}  // namespace

Failure failure_of(int error, lock_client* client, const std::string& socket) {
  std::array<char, 512> advice{};
  lock_advice(client, advice.data(), advice.size());
  return failure(error, client != nullptr, advice.data(), socket);
}

Failure failure_of_hold(int error, lock_client* client, const std::string& socket) {
  std::array<char, 512> advice{};
  lock_advice(client, advice.data(), advice.size());
  if (error != LOCK_ERROR_NOT_QUORATE || advice[0] == '\0')
    return failure_of(error, client, socket);
  return {kUnavailable, advice.data(), error, kHoldNotStored};
}

Failure failure_of_evs(int error, lock_evs* evs, const std::string& socket) {
  std::array<char, 512> advice{};
  lock_evs_advice(evs, advice.data(), advice.size());
  return failure(error, evs != nullptr, advice.data(), socket);
}

std::string json_of(const Failure& failure) {
  Json json = {{"error", text(failure.message)}, {"exit_code", failure.exit_code}};
  if (!failure.reason.empty()) json["reason"] = failure.reason;
  return line(json);
}

std::string socket_in_use(const std::string& option) {
  if (!option.empty()) return option;
  const char* environment = std::getenv("LOCKD_SOCKET");
  return environment != nullptr && *environment != '\0' ? environment : kDefaultSocket;
}

}  // namespace liblock::reports
