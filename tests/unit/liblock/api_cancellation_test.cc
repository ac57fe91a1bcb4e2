#include <doctest/doctest.h>
#include <liblock/barrier.h>
#include <liblock/lockspace.h>
#include <liblock/request.h>
#include <liblock/watch.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>
#include <atomic>
#include <csignal>
#include <cstring>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "tests/unit/liblock/api.h"

namespace {

using namespace liblock;

// Waits of threads.

// How waits end before their time: by another thread, by a word of the program, in a signal
// handler.

using namespace liblock_test;

lock_request exclusive(std::string_view name) {
  lock_request request{};
  request.size = sizeof request;
  request.name = name.data();
  request.name_len = name.size();
  request.mode = LOCK_MODE_EX;
  return request;
}

lock_outcome no_outcome() {
  lock_outcome outcome{};
  outcome.size = sizeof outcome;
  return outcome;
}

lock_client* in_handler = nullptr;

void interrupt_all(int) {
  lock_interrupt(in_handler, 1);
}
void only_return(int) {}

// While a thread waits for a lock that `holder` has.
struct Wait {
  explicit Wait(const FakeDaemon& daemon) : holder(connected(daemon)), client(connected(daemon)) {
    REQUIRE(acquire(holder, "jobs", -1, held) == 0);
  }

  Client holder;
  Client client;
  lock_grant held{};
};

TEST_CASE("another thread cancels a wait by the id that is in the outcome") {
  FakeDaemon daemon;
  Wait wait(daemon);
  lock_outcome outcome = no_outcome();
  std::thread waiter([&] {
    const lock_request request = exclusive("jobs");
    CHECK(lock_acquire_with(wait.client.get(), &request, -1, &outcome) == LOCK_ERROR_CANCELLED);
  });
  std::uint64_t id = 0;
  CHECK(comes([&] { return (id = __atomic_load_n(&outcome.grant.id, __ATOMIC_ACQUIRE)) != 0; }));
  CHECK(lock_cancel(wait.client.get(), id) == 0);
  waiter.join();
  lock_grant none{};
  CHECK(acquire(wait.client, "other", 0, none) == 0);
}

TEST_CASE("the program's own word ends one wait, also if it came before") {
  FakeDaemon daemon;
  Wait wait(daemon);
  int stop = 0;
  lock_request request = exclusive("jobs");
  request.stop = &stop;
  std::thread waiter([&] {
    lock_outcome outcome = no_outcome();
    CHECK(lock_acquire_with(wait.client.get(), &request, -1, &outcome) == LOCK_ERROR_CANCELLED);
    CHECK(outcome.grant.token == 0);
    CHECK(lock_acquire_all(wait.client.get(), &request, 1, -1, &outcome) == LOCK_ERROR_CANCELLED);
  });
  __atomic_store_n(&stop, 1, __ATOMIC_RELEASE);
  lock_wake(wait.client.get());
  waiter.join();
  CHECK(lock_release(wait.holder.get(), &wait.held) == 0);
  lock_grant grant{};
  CHECK(acquire(wait.client, "jobs", 10'000, grant) == 0);
}

TEST_CASE("a signal handler ends all waits, and a signal alone ends none") {
  FakeDaemon daemon;
  Wait wait(daemon);
  in_handler = wait.client.get();
  struct sigaction action {};
  action.sa_handler = only_return;
  REQUIRE(::sigaction(SIGUSR1, &action, nullptr) == 0);
  action.sa_handler = interrupt_all;
  REQUIRE(::sigaction(SIGUSR2, &action, nullptr) == 0);
  const std::uint64_t asked = daemon.acquires();
  std::thread waiter([&] {
    lock_grant none{};
    CHECK(acquire(wait.client, "jobs", -1, none) == LOCK_ERROR_CANCELLED);
  });
  std::thread party([&] {
    lock_barrier barrier{};
    barrier.size = sizeof barrier;
    barrier.name = "all";
    barrier.name_len = 3;
    barrier.parties = 2;
    CHECK(lock_barrier_wait(wait.client.get(), &barrier, nullptr, 0, -1, nullptr) ==
          LOCK_ERROR_CANCELLED);
  });
  REQUIRE(comes([&] { return daemon.acquires() > asked; }));
  for (int i = 0; i < 20; ++i) ::pthread_kill(waiter.native_handle(), SIGUSR1);
  ::pthread_kill(waiter.native_handle(), SIGUSR2);
  waiter.join();
  party.join();

  lock_grant grant{};
  CHECK(acquire(wait.client, "free", -1, grant) == LOCK_ERROR_CANCELLED);
  CHECK(acquire(wait.client, "free", 0, grant) == 0);  // A try waits for nobody.
  CHECK(lock_release(wait.client.get(), &grant) == 0);
  lock_interrupt(wait.client.get(), 0);
  CHECK(acquire(wait.client, "free", -1, grant) == 0);
  ::signal(SIGUSR1, SIG_DFL);
  ::signal(SIGUSR2, SIG_DFL);
}

TEST_CASE("a wait ends with its time-out, whatever stands in the way") {
  FakeDaemon daemon;
  Wait wait(daemon);
  lock_grant none{};
  CHECK(acquire(wait.client, "jobs", 20, none) == LOCK_ERROR_TIMEOUT);
  daemon.primary = false;
  daemon.tell_all(liblock::protocol::State{false, 1, {}});
  CHECK(acquire(wait.client, "jobs", 20, none) != 0);
  daemon.stop();
  CHECK(acquire(wait.client, "jobs", 20, none) == LOCK_ERROR_DAEMON_GONE);
  daemon.primary = true;
  daemon.start();
  CHECK(lock_release(wait.holder.get(), &wait.held) == 0);
  daemon.forget_sessions();  // Their leases are over, and so is what waited in them.
  CHECK(acquire(wait.client, "jobs", 10'000, none) == 0);
}

TEST_CASE("a request that is refused before it is sent says why") {
  FakeDaemon daemon;
  const Client client = connected(daemon);
  const auto advice = [&] {
    char text[256] = "";
    lock_advice(client.get(), text, sizeof text);
    return std::string(text);
  };
  lock_grant none{};
  CHECK(acquire(client, std::string(300, 'x'), 0, none) == LOCK_ERROR_INVALID);
  CHECK(advice().find("this one has 300") != std::string::npos);
  CHECK(acquire(client, "", 0, none) == LOCK_ERROR_INVALID);
  CHECK(advice().find("this one has 0") != std::string::npos);
  std::vector<lock_request> requests(65, exclusive("account/7"));
  std::vector<lock_outcome> outcomes(65, no_outcome());
  CHECK(lock_acquire_all(client.get(), requests.data(), 2, 0, outcomes.data()) ==
        LOCK_ERROR_INVALID);
  CHECK(advice() == "\"account/7\" is listed twice: list each lock only once.");
  CHECK(lock_acquire_all(client.get(), requests.data(), 0, 0, outcomes.data()) ==
        LOCK_ERROR_INVALID);
  CHECK(advice() == "The list of locks is empty.");
  CHECK(lock_acquire_all(client.get(), requests.data(), 65, 0, outcomes.data()) ==
        LOCK_ERROR_INVALID);
  CHECK(advice().find("65 locks were requested; at most 64") == 0);
}

// Threads that ask with a time-out, again and again, while nobody can be granted anything.

// A client for which an outage shows soon.
struct Outage {
  Outage() { daemon.lease_ns = 200'000'000; }

  FakeDaemon daemon;
  Client client = connected(daemon);
};

// Asks until that is the answer.
void ask_until(const Client& client, int wanted) {
  lock_grant grant{};
  int error = 0;
  for (int i = 0; i < 1000 && error != wanted; ++i) error = acquire(client, "jobs", 20, grant);
  REQUIRE(error == wanted);
}

bool says_why(int error) {
  return error == LOCK_ERROR_TIMEOUT || error == LOCK_ERROR_NOT_QUORATE ||
         error == LOCK_ERROR_DAEMON_GONE;
}

TEST_CASE("who holds nothing and asks again after an outage is not refused for a deadlock") {
  Outage outage;
  constexpr int kThreads = 4;
  constexpr int kTimesEach = 3;  // In vain.
  std::atomic<int> in_vain{0};
  std::atomic<int> granted{0};
  std::atomic<int> wrong{0};
  outage.daemon.primary = false;
  std::vector<std::thread> threads;
  threads.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, name = i % 2 == 0 ? "a" : "b"] {
      lock_grant grant{};
      int times = 0;
      int error = 0;
      while ((error = acquire(outage.client, name, 20, grant)) != 0) {
        if (!says_why(error)) {
          ++wrong;
          return;
        }
        if (++times == kTimesEach && ++in_vain == kThreads) outage.daemon.primary = true;
      }
      ++granted;
      lock_release(outage.client.get(), &grant);
    });
  }
  for (std::thread& thread : threads) thread.join();
  CHECK(wrong == 0);
  CHECK(granted == kThreads);
}

TEST_CASE("a lock can be asked for again right after an error that says that there was no answer") {
  Outage outage;
  outage.daemon.primary = false;
  ask_until(outage.client, LOCK_ERROR_NOT_QUORATE);
  SUBCASE("no quorum") {}
  SUBCASE("no daemon") {
    outage.daemon.stop();
    ask_until(outage.client, LOCK_ERROR_DAEMON_GONE);
    outage.daemon.start();
  }
  outage.daemon.primary = true;
  lock_grant grant{};
  CHECK(acquire(outage.client, "jobs", -1, grant) == 0);
  CHECK(lock_release(outage.client.get(), &grant) == 0);
}

}  // namespace
