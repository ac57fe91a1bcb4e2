// A process that a held lock belongs to: when it ends, the lock is given back. Which one that is by
// default, ancestry.h says.
#pragma once

#include <poll.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>
#include <cerrno>
#include <string>
#include <utility>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"
#include "tools/lockctl/hold/ancestry.h"
#include "tools/lockctl/hold/process_file.h"

namespace tools::lockctl {

class Followed {
 public:
  static base::Result<Followed, Failure> process(pid_t pid);

  Followed(Followed&& other) noexcept;
  Followed& operator=(Followed&& other) = delete;
  ~Followed();

  // As it was found.
  const Process& process() const { return process_; }

  // Readable once it has ended. Survives a fork.
  int fd() const { return fd_; }

  bool has_ended() const;

  // Its number and its command line, for people.
  std::string text() const;

 private:
  Followed(Process process, int fd) : process_(std::move(process)), fd_(fd) {}

  Process process_;
  int fd_;
};

inline base::Result<Followed, Failure> Followed::process(pid_t pid) {
  const Failure gone{kUsage, "there is no process " + std::to_string(pid)};
  const int fd = static_cast<int>(::syscall(SYS_pidfd_open, pid, 0U));
  if (fd < 0 && (errno == ENOSYS || errno == EPERM)) {
    return base::error(Failure{kUnavailable,
                               "this system does not allow pidfd_open(), which needs Linux 5.3; "
                               "use \"lockctl run\" instead"});
  }
  if (fd < 0) return base::error(gone);
  Process only_number;
  only_number.pid = pid;
  Followed found(read_process(pid).value_or(only_number), fd);
  // What was read is of this process only if that still runs.
  if (found.has_ended()) return base::error(gone);
  return found;
}

inline Followed::Followed(Followed&& other) noexcept
    : process_(std::move(other.process_)), fd_(std::exchange(other.fd_, -1)) {}

inline Followed::~Followed() {
  if (fd_ >= 0) ::close(fd_);
}

inline bool Followed::has_ended() const {
  pollfd end = {fd_, POLLIN, 0};
  return ::poll(&end, 1, 0) != 0;
}

inline std::string Followed::text() const {
  std::string text = std::to_string(process_.pid) + ":";
  for (const std::string& word : process_.command) text += " " + word;
  return text;
}

}  // namespace tools::lockctl
