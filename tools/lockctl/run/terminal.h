// Makes the command's process group the foreground group of the controlling terminal, if lockctl is
// in the foreground, and restores it afterwards.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>
#include <cerrno>
#include <csignal>

namespace tools::lockctl {

class Terminal {
 public:
  // `group` is the command's. SIGTTOU must be blocked (tools/lockctl/run/signals.h).
  explicit Terminal(pid_t group);

  // Takes the foreground back.
  ~Terminal();
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;

  // Puts the command in the foreground. Returns false in the background or without a terminal.
  bool lend();
  void take_back();

  bool present() const { return fd_ >= 0; }

  // Whether keys like ^C go to us, or to the command alone.
  bool is_ours() const;
  bool is_lent() const;

 private:
  bool is_abandoned() const;

  int fd_;  // -1 without a terminal.
  pid_t group_;
  pid_t own_group_;
  bool was_lent_ = false;
};

inline Terminal::Terminal(pid_t group)
    : fd_(::open("/dev/tty", O_RDWR | O_CLOEXEC | O_NOCTTY)),
      group_(group),
      own_group_(getpgrp()) {}

inline Terminal::~Terminal() {
  take_back();
  if (fd_ >= 0) close(fd_);
}

inline bool Terminal::lend() {
  if (is_ours() && tcsetpgrp(fd_, group_) == 0) was_lent_ = true;
  return is_lent();
}

inline void Terminal::take_back() {
  if (is_lent() || (was_lent_ && is_abandoned())) tcsetpgrp(fd_, own_group_);
}

// If the command is a shell, it passes the foreground to its own groups, and cannot take it back
// when it is killed.
inline bool Terminal::is_abandoned() const {
  const pid_t group = tcgetpgrp(fd_);
  return group > 0 && ::kill(-group, 0) != 0 && errno == ESRCH;
}

inline bool Terminal::is_ours() const {
  return fd_ >= 0 && tcgetpgrp(fd_) == own_group_;
}

inline bool Terminal::is_lent() const {
  return fd_ >= 0 && tcgetpgrp(fd_) == group_;
}

}  // namespace tools::lockctl
