#include "tools/lockctl/lockspaces.h"

#include <liblock/lockspace.h>

#include "liblock/reports/name.h"
#include "tools/lockctl/run/patience.h"

namespace tools::lockctl {
namespace {

base::Result<Client, Failure> open_admin_session(const std::string& socket) {
  Patience patience(std::nullopt);
  return connect({}, socket, patience, AtLimit::fail, [](const std::string&) {});
}

}  // namespace

AdminResult leave_lockspace(const LeaveLockspaceOptions& options, const std::string& socket) {
  const auto client = open_admin_session(socket);
  if (!client) return base::error(client.error());
  const auto leave = [&] {
    return lock_leave_lockspace(client->get(), options.name.c_str(), options.force ? 1 : 0);
  };
  int error = leave();
  const bool was_member = error == 0;
  while (error == 0) error = leave();

  const std::string lockspace = "the lockspace " + printable(options.name);
  if (error == LOCK_ERROR_BUSY && !options.force) {
    return base::error(
        Failure{kBusy,
                "users of " + lockspace +
                    " hold locks or have left orphans on this node; stop them, or use --force",
                error});
  }
  if (error != LOCK_ERROR_NOT_FOUND) return base::error(failure_of(error, client->get(), socket));
  return AdminReport{
      was_member,
      {(was_member ? "This node has left " : "This node is not a member of ") + lockspace + "."}};
}

AdminResult chmod_lockspace(const ChmodLockspaceOptions& options, const std::string& socket) {
  const auto client = open_admin_session(socket);
  if (!client) return base::error(client.error());
  const int error = lock_chmod_lockspace(client->get(), options.name.c_str(), options.permissions);

  const std::string lockspace = "the lockspace " + printable(options.name);
  if (error == LOCK_ERROR_NOT_FOUND) {
    return base::error(
        Failure{kUsage,
                "no node has joined " + lockspace +
                    ", so it has no permissions; use \"lockctl rules\" to restrict it",
                error});
  }
  if (error != 0) return base::error(failure_of(error, client->get(), socket));
  return AdminReport{true, {"The permissions of " + lockspace + " have been set."}};
}

}  // namespace tools::lockctl
