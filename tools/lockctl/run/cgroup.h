// A cgroup (version 2) of a command's own. The kernel stops or kills in it whatever the command has
// started, in one step, whoever it runs as now. Where the cgroup would hide a limit of memory or
// processor time from the command, it stays empty until processes have to be stopped or killed.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace tools::lockctl {

class Cgroup {
 public:
  // Below the cgroup of this process; none where that is not of version 2, or not ours to write.
  static std::optional<Cgroup> create();

  Cgroup(Cgroup&& other) noexcept;
  Cgroup& operator=(Cgroup&&) = delete;
  Cgroup(const Cgroup&) = delete;
  Cgroup& operator=(const Cgroup&) = delete;

  // What is still in it goes back to where we are, and the cgroup is removed.
  ~Cgroup();

  // The calling process goes in, and with it all that it starts from then on, unless that would
  // hide limits. These three only write to descriptors that are open, and may be called after
  // fork().
  void join() const;
  void freeze() const;
  void kill() const;

  // Whether the command runs outside, so that freeze() and kill() reach only what take() moves in.
  bool hides_limits() const { return hides_limits_; }

  // Moves a process in, which may belong to another user.
  void take(pid_t pid) const;

  // Removes it once nothing lives in it: for a process that outlives the one that created it.
  void remove() const;

  // Where a person can undo it: "echo 0 > PATH/cgroup.freeze".
  const std::string& path() const { return path_; }

 private:
  Cgroup(std::string parent, std::string path, bool hides_limits);

  std::string parent_;
  std::string path_;  // Empty after a move.
  bool hides_limits_ = false;
  int procs_ = -1;
  int freeze_ = -1;
  int kill_ = -1;  // Kernels before 5.14 have none.
};

}  // namespace tools::lockctl
