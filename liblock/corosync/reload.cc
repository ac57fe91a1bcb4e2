#include "liblock/corosync/reload.h"

#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>

#include <cerrno>
#include <cstdio>
#include <cstring>

namespace corosync {
namespace {

cs_error_t run_reload(const std::string& folder) {
  const char* const words[] = {"lockctl",  "corosync",     "reload",
                               "--folder", folder.c_str(), nullptr};
  std::fflush(stdout);
  pid_t child = 0;
  const int error =
      ::posix_spawnp(&child, words[0], nullptr, nullptr, const_cast<char* const*>(words), environ);
  if (error != 0) {
    std::fprintf(stderr, "ringlock: cannot run lockctl: %s; check PATH\n", std::strerror(error));
    return CS_ERR_LIBRARY;
  }
  int status = 0;
  while (::waitpid(child, &status, 0) < 0) {
    if (errno != EINTR) return CS_ERR_LIBRARY;
  }
  if (!WIFEXITED(status)) return CS_ERR_INTERRUPT;
  if (WEXITSTATUS(status) == EX_NOPERM) return CS_ERR_ACCESS;
  return WEXITSTATUS(status) == EX_OK ? CS_OK : CS_ERR_INVALID_PARAM;
}

}  // namespace

cs_error_t reload_configuration(NodesHandle& handle) {
  const auto info = handle.info();
  if (!info) return info.error();
  // The machine's corosync.conf cannot be meant for a daemon that runs from another folder.
  struct stat link {};
  const std::string path = info->folder + protocol::kCorosyncLink;
  if (info->folder != "/etc/lockd" && ::lstat(path.c_str(), &link) != 0 && errno == ENOENT) {
    std::fputs("ringlock: this lockd has no corosync.conf, so there is nothing to reload\n",
               stderr);
    return CS_OK;
  }
  return run_reload(info->folder);
}

}  // namespace corosync
