// What the library's own thread does while the program makes no call: lock.h, "Work as long as you
// like".
#include <doctest/doctest.h>
#include <liblock/lock.h>
#include <poll.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/liblock/api.h"

using namespace liblock_test;

namespace {

constexpr std::int64_t kShortLease = 400'000'000;

Client connected_as(const FakeDaemon& daemon, int no_thread, int silence_ms) {
  lock_options options = options_for(daemon.path(), 10'000);
  options.no_thread = no_thread;
  options.silence_ms = silence_ms;
  lock_client* client = nullptr;
  REQUIRE(lock_connect(&options, &client) == 0);
  return Client(client);
}

lock_grant taken(const Client& client) {
  lock_grant grant{};
  REQUIRE(acquire(client, "jobs", -1, grant) == 0);
  return grant;
}

// Without a call.
bool is_lost(int lost_fd) {
  pollfd lost = {lost_fd, POLLIN, 0};
  return ::poll(&lost, 1, 60'000) == 1;
}

// The descriptor for losses can become readable early while the library does not run.
bool ends(const Client& client, const lock_grant& grant) {
  return comes([&] { return lock_is_held(client.get(), &grant) == 0; });
}

// The thread sanitizer and qemu-user have their own threads, so the library's is never the last.
#if defined(__SANITIZE_THREAD__) || defined(RINGLOCK_EMULATED)
constexpr bool kHasOtherThreads = true;
#else
constexpr bool kHasOtherThreads = false;
#endif

// Ends the process at once. To the thread sanitizer _exit() would leak the library's thread.
[[noreturn]] void end_process(int code) {
  for (;;) ::syscall(SYS_exit_group, code);
}

// Runs `program` in a child; answers its number.
template <typename Program>
pid_t started(Program program) {
  const pid_t child = ::fork();
  if (child == 0) {
    program();
    ::_exit(99);
  }
  return child;
}

// A child that has a client of its own, whose library has a thread. A sanitizer allows that only
// where the parent had one thread: so this comes first, and is told the daemon's socket later.
class Beside {
 public:
  template <typename Program>
  explicit Beside(Program program) {
    REQUIRE(::pipe(path_) == 0);
    pid = started([&] {
      char path[256] = "";
      if (::read(path_[0], path, sizeof path - 1) <= 0) ::_exit(98);
      program(std::string(path));
    });
  }
  ~Beside() {
    for (const int fd : path_) ::close(fd);
  }
  Beside(const Beside&) = delete;
  Beside& operator=(const Beside&) = delete;

  void begin(const FakeDaemon& daemon) {
    const std::string& path = daemon.path();
    REQUIRE(::write(path_[1], path.data(), path.size()) == static_cast<ssize_t>(path.size()));
  }

  pid_t pid;

 private:
  int path_[2];
};

int status_of(pid_t child) {
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFEXITED(status) ? WEXITSTATUS(status) : -WTERMSIG(status);
}

}  // namespace

TEST_CASE("a lock is held while the program makes no call, and its thread ends with the lock") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  const Client client = connected_as(daemon, 0, 0);
  const lock_grant grant = taken(client);
  CHECK(comes([&] { return library_threads().size() == 1; }));
#ifndef RINGLOCK_EMULATED  // qemu-user renumbers some signals, and keeps others for itself.
  // All that can be blocked; 32 and 33 are the system's own.
  constexpr std::uint64_t kNeverBlocked = 1ull << (SIGKILL - 1) | 1ull << (SIGSTOP - 1);
  constexpr std::uint64_t kSystem = 1ull << 31 | 1ull << 32;
  CHECK((library_threads().at(0) | kSystem) == ~kNeverBlocked);
#endif
  const std::uint64_t before = daemon.keepalives();
  REQUIRE(comes([&] { return daemon.keepalives() > before + 12; }));  // Three leases.
  CHECK(lock_is_held(client.get(), &grant) == 1);
  CHECK(lock_release(client.get(), &grant) == 0);
  CHECK(comes([&] { return library_threads().empty(); }));
  const lock_grant next = taken(client);
  CHECK(library_threads().size() == 1);
  CHECK(next.token > grant.token);
}

TEST_CASE("who waits and reads the answers to the thread's keep-alives is kept all the same") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  const Client holder = connected_as(daemon, 1, 0);
  taken(holder);
  const Client waiter = connected_as(daemon, 0, 0);
  const auto ignore = [](lock_client*, int, const lock_grant*, void*) {};
  REQUIRE(lock_acquire_async(waiter.get(), nullptr, "jobs", 4, LOCK_MODE_EX, 0, ignore, nullptr,
                             nullptr) == 0);
  const std::uint64_t before = daemon.keepalives();
  REQUIRE(comes([&] {
    pollfd readable = {lock_fd(waiter.get()), POLLIN, 0};
    if (::poll(&readable, 1, 10) == 1) CHECK(lock_dispatch(waiter.get()) == 0);
    return daemon.keepalives() > before + 12;
  }));
}

TEST_CASE("the daemon hears whether the program has made a call") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  const Client client = connected_as(daemon, 0, 0);
  const lock_grant grant = taken(client);
  REQUIRE(comes([&] { return daemon.silent_keepalives() > 2; }));
  const std::uint64_t heard = daemon.keepalives() - daemon.silent_keepalives();
  REQUIRE(comes([&] {
    REQUIRE(lock_is_held(client.get(), &grant) == 1);
    return daemon.keepalives() - daemon.silent_keepalives() > heard + 2;
  }));
}

TEST_CASE("without its thread the library keeps a lock only inside calls") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  SUBCASE("by an option") {
    const Client client = connected_as(daemon, 1, 0);
    const lock_grant grant = taken(client);
    CHECK(is_lost(lock_lost_fd(client.get())));
    CHECK(library_threads().empty());
    CHECK(ends(client, grant));
  }
  SUBCASE("by the environment") {
    ::setenv("LIBLOCK_NO_THREAD", "1", 1);
    const Client client = connected_as(daemon, 0, 0);
    ::setenv("LIBLOCK_NO_THREAD", "0", 1);
    const Client other = connected_as(daemon, 0, 0);
    ::unsetenv("LIBLOCK_NO_THREAD");
    const lock_grant grant = taken(client);
    CHECK(library_threads().empty());
    CHECK(is_lost(lock_lost_fd(client.get())));
    CHECK(ends(client, grant));
    lock_grant kept{};
    REQUIRE(acquire(other, "others", -1, kept) == 0);
    CHECK(library_threads().size() == 1);
  }
}

TEST_CASE("a program that is silent for longer than it allows itself loses its locks") {
  FakeDaemon daemon;
  const Client client = connected_as(daemon, 0, 300);
  const Client rival = connected(daemon);
  const lock_grant first = taken(client);
  // Each call begins a new silence, and a call that waits is none.
  for (int i = 0; i < 10; ++i) {
    ::poll(nullptr, 0, 50);
    CHECK(lock_valid_for_ns(client.get(), &first) <= 300'000'000);
  }
  lock_grant theirs{};
  REQUIRE(acquire(rival, "theirs", -1, theirs) == 0);
  lock_grant none{};
  CHECK(acquire(client, "theirs", 700, none) == LOCK_ERROR_TIMEOUT);
  CHECK(lock_is_held(client.get(), &first) == 1);

  REQUIRE(acquire(rival, "jobs", -1, none) == 0);
  CHECK(lock_is_held(client.get(), &first) == 0);
  CHECK(lock_release(client.get(), &first) == LOCK_ERROR_LOST);
}

TEST_CASE("a loss makes a descriptor readable until the program knows of it") {
  FakeDaemon daemon;
  const Client client = connected(daemon);
  const int lost = lock_lost_fd(client.get());
  REQUIRE(lost >= 0);
  lock_grant grant{};
  CHECK(lock_next_lost(client.get(), &grant) == 0);
  const lock_grant jobs = taken(client);
  lock_grant more{};
  REQUIRE(acquire(client, "more", -1, more) == 0);
  CHECK(lock_release(client.get(), &more) == 0);
  pollfd now = {lost, POLLIN, 0};
  CHECK(::poll(&now, 1, 0) == 0);
  daemon.silent = true;
  REQUIRE(is_lost(lost));
  CHECK(ends(client, jobs));
  CHECK(::poll(&now, 1, 0) == 1);
  CHECK(lock_next_lost(client.get(), &grant) == 1);
  CHECK(grant.id == jobs.id);
  CHECK(grant.token == jobs.token);
  CHECK(lock_next_lost(client.get(), &grant) == 0);
  CHECK(::poll(&now, 1, 0) == 0);
  daemon.silent = false;
}

TEST_CASE("a descriptor for losses that is created after the grant waits for its deadline") {
  FakeDaemon daemon;
  const Client client = connected(daemon);
  static_cast<void>(taken(client));
  itimerspec timer{};
  REQUIRE(::timerfd_gettime(lock_lost_fd(client.get()), &timer) == 0);
  CHECK((timer.it_value.tv_sec > 0 || timer.it_value.tv_nsec > 0));
}

TEST_CASE("who was stopped for longer than his lease sees the loss before anything else") {
  int ready[2];
  int go_on[2];
  REQUIRE(::pipe(ready) == 0);
  REQUIRE(::pipe(go_on) == 0);
  Beside child([&](const std::string& path) {
    const lock_options options = options_for(path, 10'000);
    lock_client* client = nullptr;
    lock_grant grant{};
    if (lock_connect(&options, &client) != 0) end_process(1);
    if (lock_acquire(client, nullptr, "jobs", 4, LOCK_MODE_EX, -1, &grant) != 0) end_process(2);
    pollfd lost = {lock_lost_fd(client), POLLIN, 0};
    char word = 0;
    if (::write(ready[1], &word, 1) != 1 || ::read(go_on[0], &word, 1) != 1) end_process(3);
    if (::poll(&lost, 1, 0) != 1) end_process(4);
    if (lock_is_held(client, &grant) != 0) end_process(5);
    if (lock_release(client, &grant) != LOCK_ERROR_LOST) end_process(6);
    end_process(0);
  });
  ::close(ready[1]);  // The read below must end if the child fails.
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  child.begin(daemon);
  char word = 0;
  REQUIRE(::read(ready[0], &word, 1) == 1);
  ::kill(child.pid, SIGSTOP);
  int status = 0;
  REQUIRE(::waitpid(child.pid, &status, WUNTRACED) == child.pid);
  std::this_thread::sleep_for(std::chrono::nanoseconds(kShortLease + kShortLease / 4));
  CHECK(::write(go_on[1], &word, 1) == 1);
  ::kill(child.pid, SIGCONT);
  CHECK(status_of(child.pid) == 0);
  for (const int fd : {ready[0], go_on[0], go_on[1]}) ::close(fd);
}

TEST_CASE("a fork leaves the lock with the parent") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  const Client client = connected_as(daemon, 0, 0);
  const lock_grant grant = taken(client);
  const int lost = lock_lost_fd(client.get());
  const pid_t child = started([&] {
    lock_grant none{};
    if (lock_is_held(client.get(), &grant) != 0) ::_exit(1);
    if (lock_lost_fd(client.get()) != LOCK_ERROR_FORKED) ::_exit(2);
    if (lock_next_lost(client.get(), &none) != LOCK_ERROR_FORKED) ::_exit(3);
    lock_interrupt(client.get(), 1);  // Has no effect here, and none in the parent.
    lock_wake(client.get());
    if (!library_threads().empty()) ::_exit(4);
    lock_close(client.get());
    ::_exit(0);
  });
  CHECK(status_of(child) == 0);
  const std::uint64_t before = daemon.keepalives();
  REQUIRE(comes([&] { return daemon.keepalives() > before + 8; }));
  pollfd now = {lost, POLLIN, 0};
  CHECK(::poll(&now, 1, 0) == 0);
  CHECK(lock_is_held(client.get(), &grant) == 1);
  lock_grant more{};
  CHECK(acquire(client, "more", -1, more) == 0);
}

TEST_CASE("a process whose main has ended does not live on for the library" *
          doctest::skip(kHasOtherThreads)) {
  Beside child([](const std::string& path) {
    const lock_options options = options_for(path, 10'000);
    lock_client* client = nullptr;
    lock_grant grant{};
    if (lock_connect(&options, &client) != 0) ::_exit(1);
    if (lock_acquire(client, nullptr, "jobs", 4, LOCK_MODE_EX, -1, &grant) != 0) ::_exit(2);
    // Before a sanitizer looks for leaks: the stack that knew of everything has gone.
    std::atexit([] { ::_exit(0); });
    ::syscall(SYS_exit, 0);  // Ends this thread alone, as pthread_exit() does after its clean-up.
  });
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  child.begin(daemon);
  CHECK(status_of(child.pid) == 0);
}

TEST_CASE("outcomes that nobody fetches delay no renewal") {
  FakeDaemon daemon;
  daemon.lease_ns = kShortLease;
  const Client client = connected_as(daemon, 0, 0);
  const lock_grant kept = taken(client);
  Outcome outcome;
  for (int i = 0; i < 100; ++i) {
    REQUIRE(lock_acquire_async(client.get(), nullptr, "jobs", 4, LOCK_MODE_EX, LOCK_FLAG_TRY,
                               &note_outcome, &outcome, nullptr) == 0);
  }
  const std::uint64_t before = daemon.keepalives();
  REQUIRE(comes([&] { return daemon.keepalives() > before + 8; }));
  CHECK(lock_is_held(client.get(), &kept) == 1);
  CHECK(outcome.calls == 0);  // Only inside lock_dispatch().
  CHECK(lock_timeout_ms(client.get()) == 0);
  CHECK(lock_dispatch(client.get()) == 0);
  CHECK(outcome.calls == 100);
  CHECK(outcome.error == LOCK_ERROR_BUSY);
}
