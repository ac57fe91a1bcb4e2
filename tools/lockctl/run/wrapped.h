// A command under way, and the lock that it runs under: renewals go to the guard, signals to the
// command, and the terminal to whoever wants it.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "tools/lockctl/common/failure.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/run/acquire.h"
#include "tools/lockctl/run/cgroup.h"
#include "tools/lockctl/run/guard.h"
#include "tools/lockctl/run/signals.h"
#include "tools/lockctl/run/terminal.h"

namespace tools::lockctl {

// What became of a command.
struct Ran {
  bool lost = false;  // The lock was, while it ran.
  Ending ending;
  bool frozen = false;        // Then it was stopped first.
  int exit_code = 0;          // Its own, or 128 + N, if the lock was not lost.
  bool asked_to_end = false;  // By a signal.
  bool had_terminal = false;  // So ^C went to it alone.
  bool has_terminal = false;  // And now such keys come to us.
};

class Wrapped {
 public:
  Wrapped(const RunOptions& options, Held& held) : options_(options), held_(held) {}

  // Runs it to its end. The lock is still held then, unless it was lost.
  base::Result<Ran, Failure> run();

  // After that: keeps the lock until then on the boot clock, if it is not lost. Answers the signal
  // that ended this sooner, or 0.
  int keep(base::Duration until);

 private:
  Command command() const;
  void attend(Terminal& terminal);
  void heed(const GuardNews& news, Terminal& terminal);
  bool is_over() const;
  void pass_on(const Signal& signal);
  void note(const Signal& signal);
  void stop_like(int stopped_by, Terminal& terminal);
  void go_on();
  void renew();
  void tell_frozen(const GuardNews& news) const;

  const RunOptions& options_;
  Held& held_;
  Signals signals_;
  std::optional<Cgroup> cgroup_;
  Guard guard_;
  base::Instant until_{};
  GuardNews news_{};
  bool running_ = false;
  bool lost_ = false;
  bool had_terminal_ = false;
  bool asked_to_end_ = false;
  int asked_to_stop_ = 0;  // By this signal, which a terminal might have sent as well.
};

}  // namespace tools::lockctl
