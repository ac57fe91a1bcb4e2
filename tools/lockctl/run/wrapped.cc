#include "tools/lockctl/run/wrapped.h"

#include <liblock/lock.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <print>
#include <utility>

#include "base/os/holder_clocks.h"
#include "liblock/api/handle.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/run/enclosing_runs.h"

namespace tools::lockctl {
namespace {

// Shorter renewals are not worth telling the guard.
constexpr base::Duration kRenewalStep = std::chrono::milliseconds(5);

// The processes of an interrupted command have at least this long to exit after it.
constexpr base::Duration kRestGraceMin = std::chrono::seconds(10);
constexpr base::Duration kRestPollInterval = std::chrono::milliseconds(100);

bool asks_to_end(int signal) {
  return std::ranges::contains(Signals::kToEnd, signal);
}

}  // namespace

base::Result<Ran, Failure> Wrapped::run() {
  const base::Instant start = base::read_holder_clocks();
  renew();
  if (lost_) {
    if (const std::string revocation = held_.revocation(); !revocation.empty())
      return base::error(Failure{kLost, "the command did not start, because " + revocation});
    return base::error(Failure{kUnavailable, "the lease expired before the command could start"});
  }
  if (auto cgroup = Cgroup::create()) cgroup_.emplace(std::move(*cgroup));
  Terminal terminal(guard_.group());
  // Not to somebody whose output another program of the pipeline shows: that one wants the keys.
  if (isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1) terminal.lend();
  const base::Duration grace = std::min(options_.grace, (until_.boot - start.boot) / 2);
  if (grace < options_.grace) warn_of_short_grace(grace);
  liblock::Client& client = held_.client->client;
  const int connection = client.share_sockets([this](int socket) { guard_.keep_open(socket); });
  const auto started = guard_.start(command(), {until_, grace, options_.on_lost, connection});
  running_ = started.has_value();
  const base::Duration now = base::read_clock(CLOCK_BOOTTIME);
  if (options_.max_time) time_out_at_ = now + *options_.max_time;

  // During a minimum hold the lock would be busy anyway. The label of a leader is its value.
  if (!options_.is_election) notice_at_ = now + options_.hold_at_least.value_or(base::Duration(0));
  while (running_ && !is_over()) attend(terminal);
  client.share_sockets({});
  if (!started) return base::error(Failure{started.error().exit_code, started.error().reason});

  const bool held = lock_is_held(held_.client.get(), &held_.grant) == 1;
  if (!held && !lost_) guard_.lose(until_);
  Ran ran;
  ran.ending = held && !guard_.has_ended() ? guard_.leave() : guard_.wait();
  running_ = false;
  cgroup_.reset();  // What is left in it is not ours to watch any more.
  while (const auto late = signals_.next()) note(*late);
  terminal.take_back();
  ran.lost = !held || !ran.ending.left_alone;
  if (ran.lost) {
    report_loss();
    ran.revocation = held_.revocation();
  }
  ran.frozen = guard_.latest().frozen;
  ran.exit_code = background_ended_by_ != 0 ? kSignal + background_ended_by_ : news_.exit_code;
  ran.timed_out = timed_out_;
  ran.died = (was_interrupted() && ran.exit_code != 0) || (timed_out_ && background_);
  ran.asked_to_end = asked_to_end_ || (!timed_out_ && asks_to_end(news_.exit_code - kSignal));
  ran.was_cancelled = was_cancelled_ || is_from_keyboard(news_.exit_code - kSignal);
  ran.had_terminal = had_terminal_;
  ran.has_terminal = terminal.is_ours();
  return ran;
}

int Wrapped::keep(base::Duration until, bool has_hold) {
  for (;;) {
    lock_dispatch(held_.client.get());
    while (const auto signal = signals_.next()) {
      if (asks_to_end(signal->number)) return signal->number;
    }
    const base::Duration left = until - base::read_clock(CLOCK_BOOTTIME);
    if (left <= base::Duration(0) || !held_.revocation().empty()) return 0;
    const bool is_held = lock_is_held(held_.client.get(), &held_.grant) == 1;
    if (!is_held && !has_hold) return 0;
    if (!is_held) {
      pollfd signal = {signals_.fd(), POLLIN, 0};
      const auto pause = std::min<base::Duration>(left, std::chrono::hours(1));
      ::poll(&signal, 1,
             static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(pause).count()));
      continue;
    }
    std::array<pollfd, 2> news = {
        {{lock_fd(held_.client.get()), POLLIN, 0}, {signals_.fd(), POLLIN, 0}}};
    ::poll(news.data(), news.size(), poll_timeout_ms(until));
  }
}

// The time until the library's next timer, or until `until` on the boot clock if that is sooner.
int Wrapped::poll_timeout_ms(std::optional<base::Duration> until) const {
  const int library = lock_timeout_ms(held_.client.get());
  if (!until) return library;
  const auto left = std::clamp<base::Duration>(*until - base::read_clock(CLOCK_BOOTTIME),
                                               base::Duration(0), std::chrono::hours(1));
  const auto own = static_cast<int>(std::chrono::ceil<std::chrono::milliseconds>(left).count());
  return library < 0 ? own : std::min(library, own);
}

Command Wrapped::command() const {
  return {options_.command,
          {{"LOCK_NAME", options_.name},
           {"LOCK_TOKEN", std::to_string(held_.grant.token)},
           {kParentSocketVariable, held_.socket},
           {"LOCK_MODE", std::string(base::to_string(options_.mode))}},
          signals_.original(),
          cgroup_ ? &*cgroup_ : nullptr};
}

bool Wrapped::is_over() const {
  if (guard_.has_ended()) return true;
  if (lost_ || !news_.ended) return false;
  return news_.all_ended || (!must_end_rest() && background_ && background_->have_ended());
}

// A failover must not wait for a process that was left behind.
bool Wrapped::must_end_rest() const {
  if (timed_out_) return true;
  if (!news_.ended || options_.until_all_end) return false;
  return was_interrupted() || options_.is_election ||
         (news_.exit_code == 0 ? service_.fails_over_after_success
                               : service_.fails_over_after_failure);
}

// A command that was interrupted has not waited for its workers, so they are still part of the job.
bool Wrapped::was_interrupted() const {
  return asked_to_end_ || timed_out_ || news_.signalled || asks_to_end(news_.exit_code - kSignal) ||
         news_.exit_code == kSignal + SIGKILL || (got_hangup_ && news_.exit_code != 0);
}

// The kill is repeated, because a process may fork just before it dies. A service that systemd is
// stopping has its unit's time-out instead.
void Wrapped::end_rest() {
  const base::Duration now = base::read_clock(CLOCK_BOOTTIME);
  if (!kill_rest_at_) {
    kill_rest_at_ = now + std::max(options_.grace, kRestGraceMin);
    guard_.terminate_rest();
  } else if (now >= *kill_rest_at_ && (timed_out_ || !is_stopped_by_systemd_)) {
    guard_.kill_rest();
  }
}

void Wrapped::await_background() {
  const base::Duration now = base::read_clock(CLOCK_BOOTTIME);
  if (!background_) background_.emplace(guard_.pid(), news_.command, options_.until_all_end, now);
  background_->look(now);
  if (background_->have_ended()) return;
  if (notice_at_ && now >= *notice_at_) {
    notice_at_.reset();
    held_.client->client.report_only_background();
  }
  if (const auto names = warns_ ? background_->take_names(now) : std::nullopt) {
    std::println(stderr,
                 "lockctl: {}: the command has exited, and the lock is held until its background "
                 "processes have exited too: {}",
                 printable(options_.name), *names);
  }
}

// Waits for news and deals with them.
void Wrapped::attend(Terminal& terminal) {
  std::array<pollfd, 3> news = {{{lock_fd(held_.client.get()), POLLIN, 0},
                                 {signals_.fd(), POLLIN, 0},
                                 {guard_.fd(), POLLIN, 0}}};
  std::optional<base::Duration> wake_at = background_ ? background_->next_look() : time_out_at_;
  if (kill_rest_at_ || (background_ && lost_))
    wake_at = base::read_clock(CLOCK_BOOTTIME) + kRestPollInterval;
  ::poll(news.data(), news.size(), poll_timeout_ms(wake_at));
  lock_dispatch(held_.client.get());  // An error is the end of the lease: renew() sees it.
  renew();
  while (const auto signal = signals_.next()) {
    pass_on(*signal);
    if (signal->number == SIGTSTP && background_ && !lost_) stop_like(SIGTSTP, terminal);
  }
  if (const auto latest = guard_.news()) heed(*latest, terminal);
  if (is_over()) return;
  if (time_out_at_ && base::read_clock(CLOCK_BOOTTIME) >= *time_out_at_) {
    time_out_at_.reset();
    timed_out_ = !lost_;
  }
  if (lost_) return;
  if (must_end_rest()) {
    end_rest();
  } else if (news_.ended) {
    await_background();
  }
}

void Wrapped::heed(const GuardNews& news, Terminal& terminal) {
  const GuardNews before = std::exchange(news_, news);
  if (news.lost) report_loss();
  if (news.frozen && !before.frozen) tell_frozen(news);
  if (news.ended && !before.ended) {
    // What it has left behind gets signals from us.
    had_terminal_ = terminal.is_lent();
    terminal.take_back();
    if (news.frozen) guard_.end();
  } else if (news.stops != before.stops && !news.frozen) {
    stop_like(news.stopped_by, terminal);
  }
}

// To a command that is frozen a signal to end is the end, and the shell's word to go on nothing.
void Wrapped::pass_on(const Signal& signal) {
  note(signal);
  const bool freezes = news_.frozen || (lost_ && options_.on_lost == OnLost::freeze);
  if (!freezes) {
    if (signal.number == SIGTTIN || signal.number == SIGTTOU) asked_to_stop_ = signal.number;
    guard_.pass_on(signal);
  } else if (asks_to_end(signal.number)) {
    guard_.end();
  }
}

// SIGHUP may mean a new configuration.
void Wrapped::note(const Signal& signal) {
  if (signal.number == SIGHUP) got_hangup_ = true;
  if (!asks_to_end(signal.number) || signal.number == SIGHUP) return;
  asked_to_end_ = true;
  if (is_from_keyboard(signal.number)) was_cancelled_ = true;
  if (service_.exists && signal.sender == getppid()) is_stopped_by_systemd_ = true;
  if (running_ && background_ && !options_.until_all_end) background_ended_by_ = signal.number;
}

// The command was stopped. If it wants the terminal, it gets it; else the shell has to see its job
// stopped, so we stop too. When the shell continues us, attend() passes the SIGCONT on. The guard
// watches meanwhile.
void Wrapped::stop_like(int stopped_by, Terminal& terminal) {
  const bool asked = std::exchange(asked_to_stop_, 0) == stopped_by;
  const bool wants_terminal = !asked && (stopped_by == SIGTTIN || stopped_by == SIGTTOU);
  if (wants_terminal && terminal.lend()) return go_on();
  if (!terminal.present() && stopped_by == SIGSTOP) return;
  const bool lent = terminal.is_lent();
  terminal.take_back();
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTSTP);
  ::kill(terminal.present() ? 0 : getpid(), SIGTSTP);
  sigprocmask(SIG_UNBLOCK, &stop, nullptr);  // Here we stop.
  sigprocmask(SIG_BLOCK, &stop, nullptr);
  if (lent || wants_terminal) terminal.lend();
  // Where no shell could continue us, the system has not stopped us: such a signal means nothing
  // there.
  if (stopped_by == SIGTSTP || asked) go_on();
}

void Wrapped::go_on() {
  guard_.pass_on({SIGCONT});
}

void Wrapped::renew() {
  if (lost_) return;
  const base::Instant now = base::read_holder_clocks();
  const std::uint64_t valid = lock_valid_for_ns(held_.client.get(), &held_.grant);
  // A revoked lease is never renewed, so the command need not run until its end.
  if (valid == 0 || !held_.revocation().empty()) {
    lost_ = true;
    if (running_) guard_.lose(until_);
    return;
  }
  const base::Instant until = now + base::Duration(static_cast<std::int64_t>(valid));
  if (until.boot - until_.boot < kRenewalStep) return;
  until_ = until;
  if (running_) guard_.extend(until_);
}

// The guard stops the command before the deadline, so the daemon would only see a normal exit, and
// would not retain the lock [safety rule 102].
void Wrapped::report_loss() {
  if (!std::exchange(loss_is_reported_, true)) held_.client->client.report_loss();
}

void Wrapped::warn_of_short_grace(base::Duration grace) const {
  if (!warns_ || !options_.grace_is_given || options_.on_lost != OnLost::term) return;
  const base::Duration needed =
      std::chrono::ceil<std::chrono::seconds>(2 * options_.grace) + std::chrono::seconds(3);
  const std::string remedy = needed <= std::chrono::minutes(10)
                                 ? "--lease " + format_duration(needed) + " or a shorter --grace"
                                 : "a shorter --grace, because --lease is at most 10m";
  std::fprintf(stderr,
               "lockctl: %s: warning: --grace %s does not fit into the lease, so the command has "
               "only %s to exit if the lock is lost; use %s\n",
               printable(options_.name).c_str(), format_duration(options_.grace).c_str(),
               format_duration(grace).c_str(), remedy.c_str());
}

void Wrapped::tell_frozen(const GuardNews& news) const {
  const std::string thaw = cgroup_ ? "echo 0 > " + cgroup_->path() + "/cgroup.freeze; " : "";
  std::string groups;
  for (std::uint32_t i = 0; i < news.pid_count; ++i) groups += " -" + std::to_string(news.pids[i]);
  if (news.unnamed > 0) groups += " (and " + std::to_string(news.unnamed) + " more groups)";
  std::fprintf(stderr,
               "lockctl: %s: %s; the command is stopped. Resume it without the lock "
               "with \"%skill -CONT --%s\", or terminate it with \"kill -TERM %d\"\n",
               printable(options_.name).c_str(), loss_text(held_.revocation()).c_str(),
               thaw.c_str(), groups.c_str(), getpid());
}

}  // namespace tools::lockctl
