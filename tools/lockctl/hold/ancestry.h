// Decides which ancestor process owns the locks that a command takes. The processes are read
// elsewhere (process_file.h).
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "base/result.h"

namespace tools::lockctl {

// A process, as /proc shows it.
struct Process {
  pid_t pid = 0;
  pid_t parent = 0;
  pid_t group = 0;
  pid_t session = 0;
  pid_t foreground = -1;           // Its terminal's foreground group, or -1 without one.
  unsigned long long started = 0;  // In ticks since the machine started.
  bool copied = false;             // Forked, and has executed nothing since.
  bool ignores_interrupt = false;
  bool ignores_quit = false;
  bool null_input = false;  // Standard input is /dev/null, and not inherited from the parent.
  std::vector<std::string> command;
};

// The reasons why a lock may have no owner.
enum class Nobody {
  no_shell,       // The command was started directly by sshd, cron or a container runtime.
  starter_ended,  // The process that started the command has exited.
  ends_with_us,   // The command is all that its container runs.
};

// The ancestors of a command that are relevant to its locks, nearest first.
struct Callers {
  // New locks belong to the first owner, which may also act on the locks that the others held
  // when it started. An owner is either
  // - a shell or other program that was executed, which is always the last entry; or
  // - a concurrent part of it: a background subshell, a forked worker, or a line of a Makefile.
  std::vector<Process> owners;
  // All such parts, and the subshells that their shell waits for.
  std::vector<Process> parts;
  // The parts that run concurrently, or might: this cannot always be detected.
  std::vector<Process> beside;
  // The command, and the wrappers between it and its owner. A shell may exec the last command of a
  // subshell, so any of these may have been an owner earlier.
  std::vector<Process> passed;
};

// `line` is the command, its parent, and so on. Wrappers that only run this command (timeout,
// xargs, sudo) are skipped.
base::Result<Callers, Nobody> callers_of(const std::vector<Process>& line);

bool is_shell(const Process& process);

// Returns an id that is unique since boot. A pid can be reused, but not with the same start time.
std::string id_of(const Process& process);

bool began_before(const Process& one, const Process& other);

}  // namespace tools::lockctl
