#include "tools/lockctl/run/guard.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "base/os/clocks.h"
#include "base/os/shared_memory.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/run/guard_process.h"

namespace tools::lockctl {
namespace {

constexpr base::Duration kDying = std::chrono::seconds(1);

// As after `sleep 100 & exec lockctl run ...`.
bool have_children() {
  siginfo_t found{};
  return waitid(P_ALL, 0, &found, WEXITED | WNOHANG | WNOWAIT) == 0 || errno != ECHILD;
}

void reap(pid_t pid) {
  while (waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
}

// False while some live.
bool reap_all() {
  for (;;) {
    const pid_t reaped = waitpid(-1, nullptr, WNOHANG);
    if (reaped == 0) return false;
    if (reaped < 0 && errno != EINTR) return true;
  }
}

StartFailure no_process(int error) {
  return {kInternal, std::string("cannot start a process: ") + std::strerror(error)};
}

}  // namespace

Guard::Guard() {
  int before = 0;
  prctl(PR_GET_CHILD_SUBREAPER, &before);
  adopted_before_ = before != 0;
  adopts_ = !have_children();
  group_ = fork();
  if (group_ == 0) _exit(0);
  group_is_ours_ = group_ > 0;
  if (!group_is_ours_) return;
  setpgid(group_, group_);
  // Otherwise a signal to the group could stop the leader before it exits, and block reap().
  ::kill(group_, SIGKILL);
}

Guard::~Guard() {
  let_go_of_group();
  if (pid_ <= 0) return;
  close(orders_);
  reap(pid_);
  adopt(adopted_before_);
}

base::Result<void, StartFailure> Guard::start(const Command& command, const GuardTerms& terms) {
  if (group_ <= 0) return base::error(no_process(EAGAIN));
  std::array<int, 2> ends{};
  std::array<int, 2> failure{};
  if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return base::error(no_process(errno));
  }
  if (pipe2(failure.data(), O_CLOEXEC) != 0) {
    const int error = errno;
    close(ends[0]);
    close(ends[1]);
    return base::error(no_process(error));
  }
  const Start start(command, group_, failure[1]);
  if (adopts_) adopt(true);
  pid_ = fork();
  if (pid_ == 0) {
    close(ends[1]);
    close(failure[0]);
    GuardProcess(ends[0], terms, command.cgroup).run(start, group_, failure[1]);
  }
  StartError error{false, errno};
  close(ends[0]);
  close(failure[1]);
  orders_ = ends[1];
  cgroup_ = command.cgroup;
  ssize_t got = pid_ < 0 ? static_cast<ssize_t>(sizeof error) : 0;
  while (pid_ > 0 && (got = read(failure[0], &error, sizeof error)) < 0 && errno == EINTR) {
  }
  close(failure[0]);
  let_go_of_group();
  if (got <= 0) return {};
  if (pid_ > 0) leave();
  if (!error.forked) return base::error(no_process(error.error));
  return base::error(exec_failure(command.arguments[0], error.error));
}

void Guard::extend(base::Instant until) {
  give({GuardOrder::Kind::extend, until, {}});
}

void Guard::lose(base::Instant until) {
  give({GuardOrder::Kind::lose, until, {}});
}

void Guard::pass_on(const Signal& signal) {
  give({GuardOrder::Kind::pass_on, {}, signal});
}

void Guard::keep_open(int connection) {
  give({GuardOrder::Kind::keep_open, {}, {}}, connection);
}

void Guard::terminate_rest() {
  give({GuardOrder::Kind::terminate_rest, {}, {}});
}

void Guard::kill_rest() {
  give({GuardOrder::Kind::kill_rest, {}, {}});
}

void Guard::end() {
  give({GuardOrder::Kind::end, {}, {}});
}

// An error means that the guard is dead, which news() tells.
void Guard::give(const GuardOrder& order, int descriptor) {
  const base::Bytes bytes = std::as_bytes(std::span(&order, 1));
  while (base::send_with_descriptor(orders_, bytes, descriptor, MSG_NOSIGNAL) < 0 &&
         errno == EINTR) {
  }
}

std::optional<GuardNews> Guard::news() {
  siginfo_t stopped{};
  waitid(P_PID, static_cast<id_t>(pid_), &stopped, WSTOPPED | WNOHANG);
  if (stopped.si_pid == pid_) ::kill(pid_, SIGCONT);
  GuardNews next{};
  std::optional<GuardNews> latest;
  for (;;) {
    const ssize_t got = recv(orders_, &next, sizeof next, MSG_DONTWAIT);
    if (got == static_cast<ssize_t>(sizeof next)) {
      last_ = next;
      latest = next;
    } else if (got >= 0 || (errno != EINTR && errno != EAGAIN)) {
      ended_ = true;
      return latest;
    } else if (errno == EAGAIN) {
      return latest;
    }
  }
}

Ending Guard::leave() {
  adopt(adopted_before_);
  give({GuardOrder::Kind::leave, {}, {}});
  return wait();
}

Ending Guard::wait() {
  pollfd words = {orders_, POLLIN, 0};
  for (news(); !ended_; news()) ::poll(&words, 1, -1);
  close(std::exchange(orders_, -1));
  int status = 0;
  while (waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
  }
  pid_ = -1;
  const bool in_order = WIFEXITED(status) && (last_.killed || WEXITSTATUS(status) == 0);
  if (!in_order) return take_over();
  adopt(adopted_before_);
  if (!last_.killed) return {};
  return {false,
          last_.late,
          last_.remains,
          {last_.pids.begin(), last_.pids.begin() + last_.pid_count},
          last_.unnamed};
}

// The command itself has died with its parent.
Ending Guard::take_over() {
  if (adopts_) {
    const Family family(cgroup_);
    family.kill(0);
    const Remains remains = family.outlast(base::read_clock(CLOCK_BOOTTIME) + kDying, reap_all);
    adopt(adopted_before_);
    return {false, false, remains.any, remains.pids};
  }
  if (cgroup_ != nullptr) cgroup_->kill();
  return {false, false, cgroup_ == nullptr || cgroup_->hides_limits(), {}};
}

void Guard::let_go_of_group() {
  if (std::exchange(group_is_ours_, false)) reap(group_);
}

void Guard::adopt(bool adopt) {
  prctl(PR_SET_CHILD_SUBREAPER, adopt ? 1 : 0);
}

}  // namespace tools::lockctl
