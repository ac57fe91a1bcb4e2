#include "tools/lockctl/run/guard.h"

#include <doctest/doctest.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <string>

#include "base/os/clocks.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/failure.h"
#include "tests/unit/tools/processes.h"
#include "tools/lockctl/run/child.h"

using namespace std::chrono_literals;
using base::read_clocks;
using tools::contents;
using tools::eventually;
using tools::is_running;
using tools::TemporaryFolder;
using namespace tools::lockctl;

namespace {

// A command under a guard.
class Guarded {
 public:
  explicit Guarded(const std::string& script, GuardTerms terms = {base::read_clocks() + 60s, 1s})
      : Guarded({{"/bin/sh", "-c", script}, {}}, terms) {}

  Guarded(const Command& command, GuardTerms terms) {
    const auto started = guard_.start(command, terms);
    REQUIRE(started.has_value());
  }

  Guard* operator->() { return &guard_; }
  Guard& operator*() { return guard_; }

  const GuardNews& news() {
    guard_.news();
    return guard_.latest();
  }

  int wait_for_command() {
    REQUIRE(eventually([&] { return news().ended; }));
    return news().exit_code;
  }

  int wait_for_stop() {
    REQUIRE(eventually([&] { return news().stops > 0; }));
    return news().stopped_by;
  }

 private:
  Guard guard_;
};

GuardTerms terms(base::Duration until, base::Duration grace, OnLost on_lost = OnLost::term) {
  return {base::read_clocks() + until, grace, on_lost};
}

pid_t pid_in(const std::string& path) {
  REQUIRE(eventually([&] { return contents(path).find('\n') != std::string::npos; }));
  return std::stoi(contents(path));
}

// A command with a descendant of its own, both deaf to SIGTERM, which go on doing `work`. Their
// process ids are written to files.
std::string stubborn_family(const TemporaryFolder& folder, const std::string& work) {
  const std::string forever = "while :; do " + work + "; done";
  return "trap '' TERM; (" + forever + ") & echo $! > " + (folder / "grandchild") + "; echo $$ > " +
         (folder / "child") + "; " + forever;
}

// Waits, without a process that would have to be ended as well.
std::string wait_in(const TemporaryFolder& folder) {
  REQUIRE(mkfifo((folder / "fifo").c_str(), 0600) == 0);
  return "read -r x < " + (folder / "fifo");
}

// Notes the boot clock, in hundredths of a second.
std::string note_time_in(const TemporaryFolder& folder) {
  return "read -r up x < /proc/uptime; echo $up >> " + (folder / "stamps");
}

pid_t parent_of(pid_t pid) {
  const std::string stat = contents("/proc/" + std::to_string(pid) + "/stat");
  return std::stoi(stat.substr(stat.rfind(')') + 4));
}

// Lets the lease run out soon, but only once the command has written a line to this file. On a busy
// machine a command can take longer to start than a short lease lasts.
base::Instant expire_after(Guard& guard, const std::string& path, base::Duration lease) {
  if (!eventually([&] { return contents(path).find('\n') != std::string::npos; })) std::abort();
  const base::Instant until = base::read_clocks() + lease;
  guard.extend(until);
  return until;
}

// The last stamp that was written whole.
base::Duration last_stamp(const TemporaryFolder& folder) {
  const std::string stamps = contents(folder / "stamps");
  const std::size_t end = stamps.rfind('\n');
  REQUIRE(end != std::string::npos);
  const std::size_t begin = stamps.rfind('\n', end - 1);
  return parse_duration(stamps.substr(begin + 1, end - begin - 1)).value();
}

}  // namespace

TEST_CASE("the command's own exit code comes through, and the guard leaves in peace") {
  Guarded command("exit 42");
  CHECK(command.wait_for_command() == 42);
  CHECK(command->leave().left_alone);
}

// A command that stops its group at once can catch the leader before it has exited.
TEST_CASE("a command starts even if the leader of its process group is stopped") {
  static bool stop_children = false;
  const auto in_child = [] {
    if (stop_children) kill(getpid(), SIGSTOP);
  };
  REQUIRE(pthread_atfork(nullptr, nullptr, in_child) == 0);
  stop_children = true;
  Guard guard;
  stop_children = false;
  // A leader that was not killed is continued here, so that the test fails instead of hanging.
  const auto leader = static_cast<id_t>(guard.group());
  siginfo_t change{};
  REQUIRE(waitid(P_PID, leader, &change, WEXITED | WSTOPPED | WNOWAIT) == 0);
  kill(guard.group(), SIGCONT);
  REQUIRE(waitid(P_PID, leader, &change, WEXITED | WNOWAIT) == 0);
  CHECK(change.si_code == CLD_KILLED);
  REQUIRE(guard.start({{"true"}, {}}, terms(60s, 1s)).has_value());
  CHECK(guard.leave().left_alone);
}

TEST_CASE("a command that a signal ended answers 128 and the signal's number") {
  Guarded command("kill -USR1 $$");
  CHECK(command.wait_for_command() == 128 + SIGUSR1);
  CHECK(command->leave().left_alone);
}

TEST_CASE("a command that is not there answers 127, one that can not run 126") {
  const auto failure_of = [](const char* program) {
    Guard guard;
    const auto started = guard.start({{program}, {}}, terms(60s, 1s));
    REQUIRE(!started.has_value());
    return started.error().exit_code;
  };
  CHECK(failure_of("no-such-program-anywhere") == kNotFound);
  CHECK(failure_of("/tmp") == kCannotExecute);
}

TEST_CASE("the command sees the environment that it is given, and our streams") {
  const TemporaryFolder folder;
  setenv("LOCK_TOKEN", "76", 1);
  Guarded command({{"/bin/sh", "-c", "echo $LOCK_TOKEN $HOME > " + (folder / "out")},
                   {{"LOCK_TOKEN", "77"}, {"HOME", "/nowhere"}}},
                  terms(60s, 1s));
  CHECK(command.wait_for_command() == 0);
  CHECK(contents(folder / "out") == "77 /nowhere\n");
  CHECK(command->leave().left_alone);
  unsetenv("LOCK_TOKEN");
}

TEST_CASE("what is left of the group after a peaceful end lives on, and is nobody's child") {
  const TemporaryFolder folder;
  Guarded command("tail -f /dev/null & echo $! > " + (folder / "background"));
  CHECK(command.wait_for_command() == 0);
  const pid_t background = pid_in(folder / "background");
  CHECK(command->leave().left_alone);
  CHECK(is_running(background));
  CHECK(waitpid(background, nullptr, WNOHANG) == -1);
  kill(background, SIGKILL);
}

TEST_CASE("the whole group is dead when the lease runs out, though it ignores the request to end") {
  const TemporaryFolder folder;
  Guarded command(stubborn_family(folder, note_time_in(folder)), terms(3600s, 200ms));
  const pid_t grandchild = pid_in(folder / "grandchild");
  const base::Instant until = expire_after(*command, folder / "stamps", 700ms);
  CHECK(command.wait_for_command() == 128 + SIGKILL);
  CHECK(eventually([&] { return !is_running(grandchild); }));
  CHECK(!command->wait().left_alone);
  CHECK(last_stamp(folder) < until.boot);
}

TEST_CASE("a command that cleans up within the grace ends by itself, and the lock counts as lost") {
  const TemporaryFolder folder;
  Guarded command("trap 'echo clean > " + (folder / "out") + "; exit 3' TERM; echo > " +
                      (folder / "up") + "; while :; do tail -f /dev/null & wait; done",
                  terms(3600s, 3s));
  expire_after(*command, folder / "up", 4s);
  CHECK(command.wait_for_command() == 3);
  CHECK(contents(folder / "out") == "clean\n");
  CHECK(!command->leave().left_alone);
}

TEST_CASE("a renewal in time keeps the command alive beyond the first lease") {
  Guarded command("read -r x < /dev/null; tail -f /dev/null", terms(3600s, 100ms));
  const base::Instant first = base::read_clocks() + 1s;
  command->extend(first);
  command->extend(base::read_clocks() + 60s);
  REQUIRE(eventually([&] { return base::elapsed_at_least(first, base::read_clocks()) > 100ms; }));
  CHECK(!command.news().ended);
  command->lose(base::read_clocks() + 60s);
  CHECK(command.wait_for_command() == 128 + SIGTERM);
  CHECK(!command->wait().left_alone);
}

TEST_CASE("a guard that was delayed reads all renewals before it checks the deadline") {
  const TemporaryFolder folder;
  Guarded command("echo $$ > " + (folder / "child") + "; " + wait_in(folder), terms(3600s, 100ms));
  const pid_t guard = parent_of(pid_in(folder / "child"));
  kill(guard, SIGSTOP);
  REQUIRE(waitpid(guard, nullptr, WUNTRACED) == guard);
  command->extend(base::read_clocks());
  command->extend(base::read_clocks() + 3600s);
  command->pass_on({SIGUSR1});
  kill(guard, SIGCONT);
  CHECK(command.wait_for_command() == 128 + SIGUSR1);
  CHECK(command->leave().left_alone);
}

TEST_CASE(
    "a lock lost early ends a stubborn command after the grace, not at the far end of the lease") {
  const TemporaryFolder folder;
  Guarded command(stubborn_family(folder, wait_in(folder)), terms(3600s, 100ms));
  const pid_t grandchild = pid_in(folder / "grandchild");
  command->lose(base::read_clocks() + 3600s);
  CHECK(command.wait_for_command() == 128 + SIGKILL);
  CHECK(eventually([&] { return !is_running(grandchild); }));
  CHECK(!command->wait().left_alone);
}

TEST_CASE("a command can be killed without being asked, when its lock is lost") {
  const TemporaryFolder folder;
  Guarded command("trap 'echo asked > " + (folder / "out") + "' TERM; " + "echo up > " +
                      (folder / "up") + "; while :; do :; done",
                  terms(3600s, 3600s, OnLost::kill));
  REQUIRE(eventually([&] { return contents(folder / "up") == "up\n"; }));
  command->lose(base::read_clocks() + 3600s);
  CHECK(command.wait_for_command() == 128 + SIGKILL);
  CHECK(contents(folder / "out").empty());
  CHECK(!command->wait().left_alone);
}

TEST_CASE("a frozen family stands still before the lease runs out, and ends with lockctl") {
  const TemporaryFolder folder;
  pid_t grandchild = 0;
  {
    Guarded command(stubborn_family(folder, note_time_in(folder)),
                    terms(3600s, 200ms, OnLost::freeze));
    grandchild = pid_in(folder / "grandchild");
    const base::Instant until = expire_after(*command, folder / "stamps", 700ms);
    REQUIRE(eventually([&] { return command.news().frozen; }));
    REQUIRE(eventually([&] { return base::elapsed_at_least(until, base::read_clocks()) > 100ms; }));
    CHECK(last_stamp(folder) < until.boot);
    CHECK(is_running(grandchild));
    command->end();
    CHECK(command.wait_for_command() == 128 + SIGKILL);
    CHECK(!command->wait().left_alone);
  }
  CHECK(eventually([&] { return !is_running(grandchild); }));
}

TEST_CASE("a frozen group that somebody continues goes on, and still ends with lockctl") {
  const TemporaryFolder folder;
  Guarded command(stubborn_family(folder, note_time_in(folder)),
                  terms(3600s, 200ms, OnLost::freeze));
  REQUIRE(eventually([&] { return !contents(folder / "stamps").empty(); }));
  command->lose(base::read_clocks() + 3600s);
  REQUIRE(eventually([&] { return command.news().frozen; }));
  REQUIRE(command.news().pid_count == 1);
  const base::Duration stopped = base::read_clocks().boot;
  kill(-command.news().pids[0], SIGCONT);
  CHECK(eventually([&] { return last_stamp(folder) > stopped; }));
  CHECK(!command->has_ended());
  CHECK(!command->leave().left_alone);
  CHECK(command.wait_for_command() == 128 + SIGKILL);
}

TEST_CASE("a stopped command is ended too") {
  const TemporaryFolder folder;
  Guarded command("echo $$ > " + (folder / "child") + "; kill -STOP $$", terms(60s, 100ms));
  CHECK(command.wait_for_stop() == SIGSTOP);
  command->lose(base::read_clocks() + 60s);
  CHECK(command.wait_for_command() == 128 + SIGTERM);
  CHECK(!command->wait().left_alone);
}

TEST_CASE(
    "when lockctl is killed the whole group dies with it, and only then its connections close") {
  const TemporaryFolder folder;
  int connection[2];
  REQUIRE(pipe(connection) == 0);
  const pid_t lockctl = fork();
  if (lockctl == 0) {
    close(connection[0]);
    fcntl(connection[1], F_SETFD, FD_CLOEXEC);
    Guard guard;
    if (!guard.start({{"/bin/sh", "-c", stubborn_family(folder, wait_in(folder))}, {}},
                     terms(3600s, 1s)))
      _exit(1);
    pause();
    _exit(0);
  }
  close(connection[1]);
  const pid_t grandchild = pid_in(folder / "grandchild");
  const pid_t child = pid_in(folder / "child");
  kill(lockctl, SIGKILL);
  char byte = 0;
  CHECK(read(connection[0], &byte, 1) == 0);  // Every holder of the connection is gone.
  CHECK((!is_running(grandchild) && !is_running(child)));
  waitpid(lockctl, nullptr, 0);
  close(connection[0]);
}

TEST_CASE("when lockctl is stopped the group still ends before the lease does") {
  const TemporaryFolder folder;
  int deadline[2];
  REQUIRE(pipe2(deadline, O_CLOEXEC) == 0);
  const pid_t lockctl = fork();
  if (lockctl == 0) {
    Guard guard;
    if (!guard.start({{"/bin/sh", "-c", stubborn_family(folder, note_time_in(folder))}, {}},
                     terms(3600s, 100ms)))
      _exit(1);
    const base::Instant until = expire_after(guard, folder / "stamps", 900ms);
    if (write(deadline[1], &until, sizeof until) == sizeof until) raise(SIGSTOP);
    _exit(0);
  }
  close(deadline[1]);
  base::Instant until{};
  REQUIRE(read(deadline[0], &until, sizeof until) == sizeof until);
  close(deadline[0]);
  const pid_t grandchild = pid_in(folder / "grandchild");
  CHECK(eventually([&] { return !is_running(grandchild); }));
  kill(lockctl, SIGKILL);
  waitpid(lockctl, nullptr, 0);
  CHECK(last_stamp(folder) < until.boot);
}

TEST_CASE("a guard that somebody kills is taken for a lost lock, and all that it watched ends") {
  const TemporaryFolder folder;
  Guarded command("setsid sh -c 'echo $$ > " + (folder / "escaped") +
                      "; exec tail -f /dev/null' & " + stubborn_family(folder, wait_in(folder)),
                  terms(3600s, 1s));
  const pid_t grandchild = pid_in(folder / "grandchild");
  const pid_t escaped = pid_in(folder / "escaped");
  kill(parent_of(pid_in(folder / "child")), SIGKILL);
  const Ending ending = command->wait();
  CHECK((!ending.left_alone && !ending.remains));
  CHECK((!is_running(grandchild) && !is_running(escaped)));
}

TEST_CASE("a guard that somebody stops goes on, and is in time") {
  const TemporaryFolder folder;
  Guarded command(stubborn_family(folder, note_time_in(folder)), terms(3600s, 100ms));
  const pid_t guard = parent_of(pid_in(folder / "child"));
  const base::Instant until = expire_after(*command, folder / "stamps", 900ms);
  kill(guard, SIGSTOP);
  CHECK(command.wait_for_command() == 128 + SIGKILL);
  CHECK(last_stamp(folder) < until.boot);
  CHECK(!command->wait().late);
}

TEST_CASE("a group that is stopped or killed as a whole does not take the guard along") {
  Guarded stopped("kill -STOP 0", terms(3600s, 1s));
  CHECK(stopped.wait_for_stop() == SIGSTOP);
  stopped->extend(base::read_clocks() + 2s);
  CHECK(stopped.wait_for_command() == 128 + SIGTERM);
  Guarded killed("kill -KILL 0");
  CHECK(killed.wait_for_command() == 128 + SIGKILL);
  CHECK(killed->leave().left_alone);
}
