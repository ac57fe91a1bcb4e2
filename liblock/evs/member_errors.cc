#include "liblock/evs/member_errors.h"

#include <system_error>

#include "liblock/api/error.h"

namespace liblock {
namespace {

int member_error_code(group::Error error) {
  using enum group::Error;
  switch (error) {
    case try_again:
      return LOCK_ERROR_TRY_AGAIN;
    case too_long:
      return LOCK_ERROR_INVALID;
    case no_such_member:
      return LOCK_ERROR_NOT_FOUND;
    case left:
      return LOCK_ERROR_NOT_JOINED;
    case disconnected:
      return LOCK_ERROR_DAEMON_GONE;
    case too_slow:
      return LOCK_ERROR_TOO_SLOW;
    case transfer_ended:
      return LOCK_ERROR_CANCELLED;
    case outdated_group:
      return LOCK_ERROR_VERSION;
    default:
      return LOCK_ERROR_TRANSFER;
  }
}

int member_error_code(const group::ConnectionEnd& end) {
  using enum group::ConnectionEnd::Why;
  switch (end.why) {
    case disconnected:
    case silent:
      return LOCK_ERROR_DAEMON_GONE;
    case refused:
      return error_of_refusal(end.refusal);
    case too_old:
      return LOCK_ERROR_VERSION;
    case too_many:
      return LOCK_ERROR_LIMIT;
    case pid_in_use:
      return LOCK_ERROR_IN_USE;
    case not_understood:
      break;
  }
  return LOCK_ERROR_PROTOCOL;
}

}  // namespace

MemberError member_error(group::Error error) {
  return {member_error_code(error), group::describe(error)};
}

MemberError member_error(const group::ConnectionEnd& end) {
  return {member_error_code(end), end.advice};
}

MemberError connect_error(int error_number, const std::string& path) {
  const int code = error_of_connect(error_number);
  if (code == LOCK_ERROR_SYSTEM) return resource_error();
  return {code, "cannot connect to the lock daemon at " + path + " (" +
                    std::generic_category().message(error_number) + "); " +
                    (code == LOCK_ERROR_PERMISSION
                         ? "add this user to the group that owns the socket"
                         : "check that lockd is running and that LOCKD_SOCKET is correct")};
}

MemberError resource_error() {
  return {LOCK_ERROR_SYSTEM,
          "the process is out of memory, threads or file descriptors; raise its limits, or close "
          "some members"};
}

}  // namespace liblock
