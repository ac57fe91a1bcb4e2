// Makes the kernel kill a process group when the calling process dies, even of SIGKILL.
// PR_SET_PDEATHSIG does this only for a direct child.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>

#include "liblock/api/descriptor.h"

namespace tools::lockctl {

// Closing one end of a pipe signals the owner of the other end (O_ASYNC in fcntl(2)). Here the
// group owns both ends, and the signal is SIGKILL. The kernel refers to the group itself, so the
// signal cannot reach another group that reuses the number.
class KillSwitch {
 public:
  // `group` may also be a process that creates its own group later. The switch stays
  // unarmed if the group is gone, or if the system has no descriptors left.
  //
  // Depending on its version, the kernel closes a dead process's files in ascending or descending
  // order. The ends lie on both sides of `connection`, so that the signal is sent before that is
  // closed. The caller must have left a lower descriptor free.
  void arm(pid_t group, int connection) {
    std::array<int, 2> created{};
    if (pipe2(created.data(), O_CLOEXEC) != 0) return;
    ends_[0] = liblock::Descriptor(created[0]);
    ends_[1] = liblock::Descriptor(fcntl(created[1], F_DUPFD_CLOEXEC, connection + 1));
    close(created[1]);
    for (const liblock::Descriptor& end : ends_) {
      if (fcntl(end.get(), F_SETOWN, -group) == 0 && fcntl(end.get(), F_SETSIG, SIGKILL) == 0)
        fcntl(end.get(), F_SETFL, O_ASYNC);
    }
  }

  void disarm() const {
    for (const liblock::Descriptor& end : ends_) fcntl(end.get(), F_SETFL, 0);
  }

 private:
  std::array<liblock::Descriptor, 2> ends_;
};

}  // namespace tools::lockctl
