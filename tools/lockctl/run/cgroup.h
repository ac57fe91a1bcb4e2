// A dedicated cgroup (version 2) for a command. It lets the kernel freeze or kill everything that
// the command started in one step, even processes that have changed user. If the cgroup would hide
// a memory or CPU limit from the command, it stays empty until processes must be frozen or killed.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace tools::lockctl {

class Cgroup {
 public:
  // Creates a child of this process's cgroup. Returns nothing unless that is a writable version 2
  // cgroup.
  static std::optional<Cgroup> create();

  Cgroup(Cgroup&& other) noexcept;
  Cgroup& operator=(Cgroup&&) = delete;
  Cgroup(const Cgroup&) = delete;
  Cgroup& operator=(const Cgroup&) = delete;

  // Moves the remaining processes back to our own cgroup, and removes this one.
  ~Cgroup();

  // join() moves in the calling process, and so its future children, unless that would hide limits.
  // These three functions only write to open descriptors, and may be called after fork().
  void join() const;
  void freeze() const;
  void kill() const;

  // Whether the command runs outside, so that freeze() and kill() reach only what take() moves in.
  bool hides_limits() const { return hides_limits_; }

  // Moves a process in, which may belong to another user.
  void take(pid_t pid) const;

  // Removes the cgroup once it is empty. This is for a process that outlives the creator.
  void remove() const;

  // The user can thaw the cgroup with "echo 0 > PATH/cgroup.freeze".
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
