#include "tools/lockctl/run/guard_process.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <csignal>
#include <cstring>

#include "base/os/holder_clocks.h"
#include "base/os/shared_memory.h"
#include "base/slew.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/run/descendants.h"
#include "tools/lockctl/run/process_title.h"

namespace tools::lockctl {
namespace {

constexpr base::Duration kLong = std::chrono::hours(1);

// The dead need time to be gone, and the lock goes to nobody as long as we wait for them within its
// lease.
constexpr base::Duration kDyingMin = std::chrono::seconds(1);
constexpr base::Duration kDyingMax = std::chrono::seconds(10);

// The job is examined at most this long before its grace period, so that the result is recent.
constexpr base::Duration kLookAheadMax = std::chrono::seconds(5);

// This is more than the connection can queue, and keeps a flood of signals from delaying the kill.
constexpr int kOrdersPerTurnMax = 1024;

// How long the holder may still count on `until`, by the clock that has run faster.
base::Duration left_of(base::Instant until, base::Instant now) {
  return std::min(until.boot - now.boot, until.raw - now.raw);
}

// Only SIGKILL ends a guard, and of the others it hears of children alone.
void ignore_signals() {
  for (int signal = 1; signal < NSIG; ++signal) {
    if (signal != SIGCHLD) ::signal(signal, SIG_IGN);
  }
  sigset_t mask;
  sigemptyset(&mask);
  sigaddset(&mask, SIGCHLD);
  sigprocmask(SIG_SETMASK, &mask, nullptr);
}

int descriptor_of_children() {
  std::signal(SIGCHLD, SIG_DFL);
  sigset_t children;
  sigemptyset(&children);
  sigaddset(&children, SIGCHLD);
  sigprocmask(SIG_BLOCK, &children, nullptr);
  return signalfd(-1, &children, SFD_CLOEXEC | SFD_NONBLOCK);
}

// Whether the signal is for all who work on the command, as when a key sends it. Who asks a command
// to end means that, too; any other goes to the command alone.
bool is_for_group(const Signal& signal) {
  switch (signal.number) {
    case SIGHUP:
    case SIGINT:
    case SIGQUIT:
    case SIGTERM:
    case SIGTSTP:
    case SIGCONT:
      return true;
    case SIGWINCH:
      return signal.code == SI_KERNEL;
    default:
      return false;
  }
}

// With its value and its sender, if it was queued.
void send_to(pid_t pid, const Signal& signal) {
  if (signal.code == SI_QUEUE) {
    siginfo_t info{};
    info.si_signo = signal.number;
    info.si_code = SI_QUEUE;
    info.si_pid = signal.sender;
    info.si_uid = signal.user;
    info.si_value.sival_ptr = std::bit_cast<void*>(signal.value);
    if (::syscall(SYS_rt_sigqueueinfo, pid, signal.number, &info) == 0) return;
  }
  ::kill(pid, signal.number);
}

}  // namespace

GuardProcess::GuardProcess(int orders, const GuardTerms& terms, const Cgroup* cgroup)
    : orders_(orders),
      connection_(terms.connection),
      timer_(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)),
      children_(descriptor_of_children()),
      on_lost_(terms.on_lost),
      grace_(on_lost_ == OnLost::term ? terms.grace : base::Duration(0)),
      cgroup_(cgroup),
      family_(cgroup) {
  // Not in the command's group: what is sent to that, also to stop it, must not reach the guard.
  setpgid(0, 0);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  // Killing lockctl by its command line must not kill the guard too.
  set_process_title(kTitle);
  set_until(terms.until);
}

void GuardProcess::run(const Start& start, pid_t group, int failure) {
  group_ = group;
  news_.command = command_ = start();
  close(failure);
  if (command_ < 0) _exit(kLeftAlone);
  // A pipeline that reads our output must see its end with the command's, not with ours.
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) close(stream);
  first_group_switch_.arm(group_, connection_);
  own_group_switch_.arm(command_, connection_);
  ignore_signals();
  setpriority(PRIO_PROCESS, 0, -20);  // Where it is allowed.
  if (timer_ < 0 || children_ < 0) kill();
  for (;;) watch();
}

// Waits for news, or until something is due.
void GuardProcess::watch() {
  // The guard can be delayed at any point. It reads the clock before the orders, so that it never
  // acts on a deadline that had been extended by that time.
  const base::Instant now = base::read_holder_clocks();
  take_orders();
  if (untold_) tell();
  const auto is_due = [&](base::Instant at) { return left_of(at, now) <= base::Duration(0); };
  if (!ending_ && !looked_ && is_due(look_at_)) look();
  if (!ending_ && is_due(end_at_)) lose();
  if (!news_.frozen && is_due(kill_at_)) kill();
  const base::Instant next = ending_ ? kill_at_ : looked_ ? end_at_ : look_at_;
  set_timer(news_.frozen ? kLong : left_of(next, base::read_holder_clocks()));
  const short for_orders = untold_ ? POLLIN | POLLOUT : POLLIN;
  std::array<pollfd, 3> waits = {
      {{orders_, for_orders, 0}, {timer_, POLLIN, 0}, {children_, POLLIN, 0}}};
  if (::poll(waits.data(), waits.size(), -1) < 0) {
    if (errno != EINTR) kill();
    return;
  }
  if (waits[2].revents != 0 && reap() && ending_) kill();
}

void GuardProcess::take_orders() {
  pollfd orders = {orders_, POLLIN, 0};
  for (int taken = 0; taken<kOrdersPerTurnMax&& ::poll(&orders, 1, 0)> 0; ++taken) take_order();
}

void GuardProcess::take_order() {
  GuardOrder order{};
  base::Buffer bytes(sizeof order);
  int descriptor = -1;
  const ssize_t got = base::receive_with_descriptor(orders_, bytes, descriptor);
  if (got < 0 && errno == EINTR) return;
  if (got != static_cast<ssize_t>(sizeof order)) {
    orphaned_ = true;
    kill();
  }
  std::memcpy(&order, bytes.data(), sizeof order);
  switch (order.kind) {
    case GuardOrder::Kind::extend:
      if (!ending_) set_until(order.until);
      break;
    case GuardOrder::Kind::lose:
      if (ending_) break;
      set_until(order.until);
      lose();
      break;
    case GuardOrder::Kind::pass_on:
      pass_on(order.signal);
      break;
    case GuardOrder::Kind::keep_open:
      if (descriptor >= 0) keep_open(descriptor);
      break;
    case GuardOrder::Kind::terminate_rest:
      if (!ending_) terminate_rest();
      break;
    case GuardOrder::Kind::kill_rest:
      family_.kill(0);
      break;
    case GuardOrder::Kind::end:
      kill();
    case GuardOrder::Kind::leave:
      if (!ending_) leave();
      if (news_.frozen) kill();
      break;  // What is left has its grace.
  }
}

// The new connection takes the number of the old one, on which the kill switches rely.
void GuardProcess::keep_open(int connection) {
  if (connection_ < 0) {
    connection_ = connection;
    return;
  }
  dup2(connection, connection_);
  close(connection);
}

// Many programs abandon their clean-up at a second SIGTERM.
void GuardProcess::terminate_rest() const {
  std::vector<Descendant> rest = descendants();
  std::erase_if(rest, [this](const Descendant& one) { return one.group == terminated_group_; });
  if (!is_rest_terminated_) send_signal(rest, SIGTERM);
  send_signal(rest, SIGCONT);
}

void GuardProcess::leave() const {
  first_group_switch_.disarm();
  own_group_switch_.disarm();
  _exit(kLeftAlone);
}

// Once the command has ended, what it has left behind stands for it.
void GuardProcess::pass_on(const Signal& signal) {
  const pid_t group = group_of_command();
  if (command_ == 0) {
    send_signal(descendants(), signal.number);
    is_rest_terminated_ |= signal.number == SIGTERM;
  } else if (group > 0 && is_for_group(signal)) {
    ::kill(-group, signal.number);
    if (signal.number == SIGTERM) terminated_group_ = group;
  } else {
    send_to(command_, signal);
  }
}

// Whether no child is left.
bool GuardProcess::reap() {
  signalfd_siginfo news{};
  while (read(children_, &news, sizeof news) > 0) {
  }
  int status = 0;
  pid_t pid = 0;
  while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
    if (pid != command_) continue;  // Somebody whose parent has ended.
    untold_ = true;
    if (WIFSTOPPED(status)) {
      ++news_.stops;
      news_.stopped_by = WSTOPSIG(status);
      continue;
    }
    command_ = 0;
    news_.ended = true;
    news_.signalled = WIFSIGNALED(status);
    news_.exit_code = WIFSIGNALED(status) ? kSignal + WTERMSIG(status) : WEXITSTATUS(status);
  }
  if (pid == 0) return false;
  untold_ = true;
  news_.all_ended = true;
  return true;
}

void GuardProcess::tell() {
  const ssize_t sent = send(orders_, &news_, sizeof news_, MSG_DONTWAIT | MSG_NOSIGNAL);
  untold_ = sent < 0 && errno == EAGAIN;
}

// A renewal comes after about a quarter of the time. If none does, it is worth a look how much
// there will be to do.
void GuardProcess::set_until(base::Instant until) {
  const base::Instant now = base::read_holder_clocks();
  until_ = until;
  looked_ = false;
  lease_ = std::max(left_of(until, now), base::Duration(0));
  look_at_ = now + std::max(lease_ / 3, lease_ - grace_ - kLookAheadMax);
  set_times(base::Duration(0));
}

void GuardProcess::look() {
  looked_ = true;
  // Not so long that a renewal would come too late.
  set_times(std::min(family_.time_to_kill(group_of_command()), lease_ / 4));
}

void GuardProcess::set_times(base::Duration to_kill) {
  kill_at_ = until_ + -(kKillMargin + to_kill);
  end_at_ = kill_at_ + -grace_;
}

void GuardProcess::set_timer(base::Duration wait) const {
  wait = std::max<base::Duration>(base::time_to_next_check(wait), std::chrono::microseconds(50));
  itimerspec spec{};
  spec.it_value.tv_sec = wait.count() / 1'000'000'000;
  spec.it_value.tv_nsec = wait.count() % 1'000'000'000;
  timerfd_settime(timer_, 0, &spec, nullptr);
}

void GuardProcess::lose() {
  ending_ = true;
  news_.lost = true;
  tell();
  if (!looked_ && on_lost_ == OnLost::term) look();
  switch (on_lost_) {
    case OnLost::term:
      return ask_to_end();
    case OnLost::kill:
      kill();
    case OnLost::freeze:
      return freeze();
  }
}

void GuardProcess::ask_to_end() {
  family_.ask_to_end(group_of_command());
  const base::Instant now = base::read_holder_clocks();
  if (left_of(kill_at_, now) > grace_) kill_at_ = now + grace_;
}

// Should somebody continue the command, it is his: only the end of lockctl still ends it.
void GuardProcess::freeze() {
  name(family_.stop(group_of_command()));
  news_.frozen = true;
  news_.late = left_of(until_, base::read_holder_clocks()) < -kKillMargin;
  untold_ = true;
}

void GuardProcess::kill() {
  const base::Instant killed = family_.kill(group_of_command());
  if (!news_.frozen) news_.late = left_of(until_, killed) < -kKillMargin;
  const base::Instant now = base::read_holder_clocks();
  const Remains remains = family_.outlast(
      now.boot + std::clamp(left_of(until_, now), kDyingMin, kDyingMax), [this] { return reap(); });
  if (orphaned_ && cgroup_ != nullptr) cgroup_->remove();
  news_.killed = true;
  news_.remains = remains.any;
  name(remains.pids);
  tell();
  _exit(kEnded);
}

// The command's process group, as long as its number can not be another's; else 0.
pid_t GuardProcess::group_of_command() const {
  const pid_t group = command_ > 0 ? getpgid(command_) : 0;
  return group == group_ || group == command_ ? group : 0;
}

void GuardProcess::name(const std::vector<pid_t>& pids) {
  news_.pid_count = static_cast<std::uint32_t>(std::min(pids.size(), GuardNews::kPidsMax));
  news_.unnamed = static_cast<std::uint32_t>(pids.size()) - news_.pid_count;
  std::copy_n(pids.begin(), news_.pid_count, news_.pids.begin());
}

}  // namespace tools::lockctl
