// The guard runs a command, and ends all that this has started, or stops it, before the lease of
// its lock runs out. It is a process of its own, so it does so even when lockctl is stopped or
// killed; lockctl tells it of every renewal. While it lives it keeps lockctl's connection to the
// daemon open, so nobody gets the lock before they are dead.
#pragma once

#include <sys/types.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/result.h"
#include "base/time.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/run/child.h"
#include "tools/lockctl/run/signals.h"

namespace tools::lockctl {

// What lockctl and the guard of its command tell each other, one struct a packet. Both are the same
// program.

// From lockctl. Anything else, and the end of the connection, is the end of lockctl.
struct GuardOrder {
  enum class Kind : std::uint32_t {
    extend,
    lose,
    pass_on,
    end,
    leave,
    keep_open,
    terminate_rest,
    kill_rest
  };
  Kind kind{};
  base::Instant until{};  // Of extend and lose.
  Signal signal{};        // Of pass_on.
};

// From the guard: how things stand. What is not read in time is replaced by what comes later.
struct GuardNews {
  static constexpr std::size_t kPidsMax = 16;

  // The command itself.
  pid_t command = 0;
  bool ended = false;
  int exit_code = 0;       // As a shell would say it: its own, or 128 + N if signal N ended it.
  bool signalled = false;  // A signal ended it.
  unsigned stops = 0;
  int stopped_by = 0;  // The signal of the last stop.

  bool all_ended = false;  // What it has started, too.
  bool lost = false;       // The guard has begun to do what OnLost says.
  bool frozen = false;     // OnLost::freeze has been done.

  // After the kill.
  bool killed = false;
  bool late = false;     // It came when the lease was over.
  bool remains = false;  // Something has outlived it.

  // Of the frozen their process groups, of the remains their processes, as many as have room.
  std::uint32_t pid_count = 0;
  std::uint32_t unnamed = 0;  // Those beyond.
  std::array<pid_t, kPidsMax> pids{};
};

struct GuardTerms {
  base::Instant until{};    // When the lease runs out on this machine's clocks (base/os/clocks.h).
  base::Duration grace{0};  // From asking to end to the kill (OnLost::term); both before `until`.
  OnLost on_lost = OnLost::term;
  int connection = -1;  // The socket to the daemon, if there is one.
};

// What became of it all.
struct Ending {
  bool left_alone = true;   // What the command has left behind lives on. Else all was killed, but:
  bool late = false;        // The lease was over by then.
  bool remains = false;     // Something has outlived it.
  std::vector<pid_t> pids;  // That is these, as far as they are known...
  std::size_t unnamed = 0;  // ...and so many more.
};

class Guard {
 public:
  // Makes a process group for the command, which can be given the terminal before the command
  // starts.
  Guard();

  // Kills all, unless leave() or wait() was called.
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  // Once. After a failure nothing runs.
  base::Result<void, StartFailure> start(const Command& command, const GuardTerms& terms);

  // The lease was renewed. Without effect once the command has been asked to end.
  void extend(base::Instant until);

  // The lock is lost: what OnLost says is done now. The kill comes after the grace, or before
  // `until` if that is sooner.
  void lose(base::Instant until);

  // To the command, or, once that has ended, to all that it has left behind.
  void pass_on(const Signal& signal);

  // Replaces the connection that the guard keeps open, after lockctl has reconnected.
  void keep_open(int connection);

  // These send SIGTERM and SIGKILL to all remaining processes of the command. The lock
  // stays held, and `all_ended` reports their exit.
  void terminate_rest();
  void kill_rest();

  // Kills all now.
  void end();

  // Readable when there is news.
  int fd() const { return orders_; }

  // How things stand now, if that is new. Does not wait. A guard that somebody has stopped goes on.
  std::optional<GuardNews> news();

  // The same, new or not.
  const GuardNews& latest() const { return last_; }

  // The guard has ended it all, or was killed itself: wait() is due.
  bool has_ended() const { return ended_; }

  // The command has ended under its lock, and what it has left behind may live on; unless the guard
  // had begun to end it.
  Ending leave();

  // Until the guard has ended. If somebody has killed it, this does its work.
  Ending wait();

  pid_t group() const { return group_; }
  pid_t pid() const { return pid_; }

 private:
  void give(const GuardOrder& order, int descriptor = -1);
  Ending take_over();
  void let_go_of_group();
  void adopt(bool adopt);

  pid_t group_ = -1;
  bool group_is_ours_ = false;  // Its first process is a dead child of ours that keeps the number.
  bool adopted_before_ = false;
  bool adopts_ = false;  // All below us is the command's, also when there is no guard any more.
  const Cgroup* cgroup_ = nullptr;
  pid_t pid_ = -1;
  int orders_ = -1;  // The guard takes the end of this connection for the death of lockctl.
  bool ended_ = false;
  GuardNews last_{};
};

// All are dead this long before the lease runs out; covers the time a killed process takes to be
// gone.
constexpr base::Duration kKillMargin = std::chrono::milliseconds(50);

}  // namespace tools::lockctl
