// The wrapped command as a process: started with our streams, folder and terminal. What ends it
// when the lock is lost is the guard (guard.h), whose child it is.
#pragma once

#include <sys/types.h>

#include <string>
#include <utility>
#include <vector>

#include "tools/lockctl/run/cgroup.h"
#include "tools/lockctl/run/signals.h"

namespace tools::lockctl {

struct Command {
  std::vector<std::string> arguments;  // Not empty; the first is looked up in PATH.
  std::vector<std::pair<std::string, std::string>> environment;  // Added to ours.
  SignalState signals = SignalState::current();                  // It starts with these.
  const Cgroup* cgroup = nullptr;  // It starts in there, unless this is null.
};

struct StartFailure {
  int exit_code;  // kNotFound, kCannotExecute or kInternal.
  std::string reason;
};

// The failure for an errno of execvp(3).
StartFailure exec_failure(const std::string& program, int error);

// Why there is no command, as its process tells it.
struct StartError {
  bool forked;
  int error;  // errno
};

// A command that is ready to be started by a process that was forked, where little is allowed:
// what needs memory is done before.
class Start {
 public:
  // The command joins this process group. If it can not start, a StartError comes through the
  // descriptor; else that is only closed. It has to be close-on-exec.
  Start(const Command& command, pid_t group, int failure);

  // The command's process, which dies with the calling one (PR_SET_PDEATHSIG). Negative if there is
  // none.
  pid_t operator()() const;

 private:
  [[noreturn]] void become(pid_t parent) const;
  void tell(StartError error) const;

  const Command& command_;
  pid_t group_;
  int failure_;
  std::vector<std::string> variables_;
  std::vector<char*> arguments_;
  std::vector<char*> environment_;
};

}  // namespace tools::lockctl
