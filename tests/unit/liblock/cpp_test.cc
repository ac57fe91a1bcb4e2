// The C++ interface.
#include <doctest/doctest.h>
#include <liblock/barrier.hpp>
#include <liblock/client.hpp>
#include <liblock/lock.hpp>

#include <atomic>
#include <chrono>
#include <concepts>
#include <functional>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "tests/unit/liblock/api.h"
#include "tests/unit/liblock/fake_daemon.h"

namespace {

using liblock_test::comes;
using liblock_test::FakeDaemon;
using namespace std::chrono_literals;

ringlock::client client_of(const FakeDaemon& daemon) {
  return ringlock::client(ringlock::options{daemon.path(), "test", std::chrono::seconds(10)});
}

// Locks.

template <typename T>
concept Lockable = requires(T& lock) {
  lock.lock();
  { lock.try_lock() } -> std::same_as<bool>;
  { lock.unlock() }
  noexcept;
};
template <typename T>
concept TimedLockable = Lockable<T> && requires(T& lock) {
  { lock.try_lock_for(std::chrono::seconds(1)) } -> std::same_as<bool>;
  { lock.try_lock_until(std::chrono::steady_clock::now()) } -> std::same_as<bool>;
};
template <typename T>
concept SharedLockable = requires(T& lock) {
  lock.lock_shared();
  { lock.try_lock_shared() } -> std::same_as<bool>;
  { lock.try_lock_shared_for(std::chrono::seconds(1)) } -> std::same_as<bool>;
  { lock.try_lock_shared_until(std::chrono::steady_clock::now()) } -> std::same_as<bool>;
  { lock.unlock_shared() }
  noexcept;
};

static_assert(TimedLockable<ringlock::mutex>);
static_assert(TimedLockable<ringlock::shared_mutex> && SharedLockable<ringlock::shared_mutex>);
static_assert(std::is_nothrow_move_constructible_v<ringlock::held>);
static_assert(!std::is_copy_constructible_v<ringlock::held>);
static_assert(std::is_error_code_enum_v<ringlock::errc>);

TEST_CASE("a held lock is given back at the end of its scope, wherever it was moved") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  {
    ringlock::held first = client.acquire("jobs");
    CHECK(first.is_held());
    CHECK(first.token() != 0);
    CHECK_FALSE(other.try_acquire("jobs").has_value());
    const ringlock::held second = std::move(first);
    CHECK_FALSE(first.is_held());
    CHECK(second.valid_for() > std::chrono::seconds(0));
  }
  std::optional<ringlock::held> taken = other.acquire_for("jobs", std::chrono::minutes(1));
  REQUIRE(taken.has_value());
  CHECK_FALSE(taken->release());
  CHECK(taken->release() == ringlock::errc::not_held);
}

TEST_CASE("the standard library's guards take cluster locks") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  ringlock::mutex first(client, "first");
  ringlock::mutex second(client, {"space", "second"});
  {
    const std::scoped_lock both(first, second);
    CHECK(first.token() != second.token());
    CHECK(first.valid_for() > std::chrono::seconds(0));
    CHECK_FALSE(rival.try_acquire("first").has_value());
  }
  CHECK(first.token() == 0);
  ringlock::mutex theirs(rival, "first");
  {
    std::unique_lock lock(theirs, std::chrono::minutes(1));
    CHECK(lock.owns_lock());
    CHECK_FALSE(first.try_lock());
    CHECK_FALSE(first.try_lock_for(std::chrono::milliseconds(5)));
  }
  ringlock::shared_mutex shared(client, "shared");
  {
    const std::shared_lock reader(shared);
    CHECK(reader.owns_lock());
  }
  const std::unique_lock writer(shared);
  CHECK(writer.owns_lock());
}

TEST_CASE("a mutex that threads share excludes them") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::mutex mutex(client, "jobs");
  int shared = 0;
  const auto work = [&] {
    for (int i = 0; i < 25; ++i) {
      const std::lock_guard lock(mutex);
      ++shared;
    }
  };
  std::thread first(work);
  std::thread second(work);
  first.join();
  second.join();
  CHECK(shared == 50);
}

TEST_CASE("what fails throws a system_error that says what") {
  const auto code_of = [](auto call) {
    try {
      call();
    } catch (const std::system_error& error) {
      return error.code();
    }
    return std::error_code();
  };
  CHECK(code_of([] {
          ringlock::client(ringlock::options{"/nowhere/sock", "", {}});
        }) == ringlock::errc::no_daemon);
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  CHECK(code_of([&] { client.acquire(""); }) == ringlock::errc::invalid);
  ringlock::mutex mutex(client, std::string(300, 'x'));
  CHECK(code_of([&] { mutex.lock(); }) == ringlock::errc::invalid);
  CHECK(std::string(ringlock::category().name()) == "ringlock");
  CHECK(make_error_code(ringlock::errc::busy).message() == lock_strerror(LOCK_ERROR_BUSY));
}

TEST_CASE("a held lock is converted, and reads and writes the value on its way") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  ringlock::terms value;
  value.flags = LOCK_FLAG_VALUE;
  ringlock::held job = client.acquire("jobs", ringlock::mode::ex, value);
  REQUIRE(job.value().has_value());
  CHECK(job.value()->at(0) == 0);
  const std::uint64_t before = job.token();
  ringlock::terms write = value;
  write.value.emplace().fill(7);
  job.convert(ringlock::mode::pr, write);
  CHECK(job.token() > before);
  CHECK(job.how() == ringlock::mode::pr);
  CHECK_FALSE(job.value().has_value());

  ringlock::held other = rival.acquire("jobs", ringlock::mode::pr, value);
  CHECK(other.value()->at(31) == 7);
  CHECK_FALSE(job.try_convert(ringlock::mode::ex));
  CHECK_FALSE(job.convert_for(ringlock::mode::ex, std::chrono::milliseconds(10)));
  CHECK(job.how() == ringlock::mode::pr);
  CHECK_FALSE(other.release());
  CHECK(job.try_convert(ringlock::mode::ex));
  ringlock::value_block last;
  last.fill(9);
  const ringlock::held keeper = rival.acquire("jobs", ringlock::mode::nl);
  CHECK_FALSE(job.release(last));
  CHECK(rival.acquire("jobs", ringlock::mode::pr, value).value() == last);
}

TEST_CASE("a holder hears who waits, and that his lock is lost") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  std::vector<ringlock::mode> told;
  ringlock::terms hears;
  hears.notify = [&told](ringlock::mode wanted) { told.push_back(wanted); };
  const ringlock::held job = client.acquire("jobs", ringlock::mode::ex, hears);
  const std::stop_token lost = job.lost_token();
  CHECK_FALSE(lost.stop_requested());
  CHECK_FALSE(rival.acquire_for("jobs", std::chrono::milliseconds(10), ringlock::mode::pr));
  const auto end = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (told.empty() && std::chrono::steady_clock::now() < end) client.dispatch();
  CHECK(told == std::vector<ringlock::mode>{ringlock::mode::pr});
  daemon.forget_sessions();
  CHECK(comes([&] { return lost.stop_requested(); }));  // Without a call.
  CHECK_FALSE(job.is_held());
  CHECK(job.lost_token().stop_requested());
}

TEST_CASE("a lease that is negative or too long is refused with the remedy") {
  const FakeDaemon daemon;
  // The last two would be valid leases if they were cut to 32 bits.
  for (const auto lease : {-1ms, 600'001ms, 4'294'968'296ms, -4'294'966'296ms}) {
    ringlock::options wanted{daemon.path(), "test"};
    wanted.lease = lease;
    CHECK_THROWS_WITH_AS(ringlock::client{wanted}, doctest::Contains("between 0 and 600000 ms"),
                         std::system_error);
  }
  CHECK(client_of(daemon).lease() == 0ms);
}

TEST_CASE("the holder of a revoked lock can read who has revoked it") {
  FakeDaemon daemon;
  const char* const cause = "the lock was revoked by root on node 2";
  std::optional<ringlock::client> client = client_of(daemon);
  ringlock::held job = client->acquire("jobs");
  {
    ringlock::recursive_mutex mutex(*client, "report");
    const std::lock_guard guard(mutex);
    CHECK(job.revocation().empty());
    daemon.tell_all(liblock::protocol::Revoked{cause});
    REQUIRE(comes([&] { return job.revocation() == cause; }));
    CHECK(mutex.revocation() == cause);
    daemon.forget_sessions();
    REQUIRE(comes([&] { return !job.is_held(); }));
    CHECK_THROWS_WITH(mutex.lock(), doctest::Contains(cause));
  }
  CHECK_THROWS_WITH(job.convert(ringlock::mode::pr), doctest::Contains(cause));
  CHECK(job.release() == ringlock::errc::lost);
  CHECK(client->acquire("jobs").revocation().empty());
  client.reset();
  CHECK(job.revocation() == cause);
}

TEST_CASE("what a program does when a lock is lost delays no other lock") {
  FakeDaemon daemon;
  daemon.lease_ns = 400'000'000;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  std::optional<ringlock::held> job = client.acquire("jobs");
  std::atomic<bool> told = false;
  std::atomic<bool> go_on = false;
  const std::stop_callback blocks(job->lost_token(), [&] {
    told = true;
    comes([&] { return go_on.load(); });
  });
  daemon.silent = true;
  REQUIRE(comes([&] { return told.load(); }));
  daemon.silent = false;
  const ringlock::held next = client.acquire("more");
  const std::uint64_t before = daemon.keepalives();
  REQUIRE(comes([&] { return daemon.keepalives() > before + 8; }));
  CHECK(next.is_held());
  go_on = true;
}

TEST_CASE("a stop token ends a wait, whenever it is stopped") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  const ringlock::held job = rival.acquire("jobs");
  std::stop_source stop;
  std::thread waiter([&] {
    CHECK_FALSE(client.acquire("jobs", stop.get_token()).has_value());
    CHECK_FALSE(client.acquire_all({"free", "jobs"}, stop.get_token()).has_value());
  });
  stop.request_stop();
  waiter.join();
  CHECK(client.acquire("free", std::stop_token()).has_value());
  client.interrupt();
  CHECK_THROWS_AS(client.acquire("free"), std::system_error);
  client.interrupt(false);
  CHECK(client.acquire("free").is_held());
}

std::error_code thrown(const std::function<void()>& call) {
  try {
    call();
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

TEST_CASE("the thread that holds a recursive mutex locks it again, and the last unlock frees it") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  ringlock::recursive_mutex mutex(client, "jobs");
  {
    std::unique_lock outer(mutex);
    const std::uint64_t token = mutex.token();
    {
      const std::unique_lock middle(mutex, std::try_to_lock);
      const std::unique_lock inner(mutex, 1h);
      CHECK((middle.owns_lock() && inner.owns_lock()));
      CHECK(mutex.token() == token);
    }
    CHECK(mutex.valid_for() > 0s);
    CHECK_FALSE(rival.try_acquire("jobs").has_value());
    std::thread([&] {
      CHECK_FALSE(mutex.try_lock());
      CHECK(mutex.valid_for() == 0s);
      CHECK(thrown([&] { mutex.unlock(); }) == std::errc::operation_not_permitted);
    }).join();
    CHECK(mutex.valid_for() > 0s);
  }
  CHECK(rival.acquire_for("jobs", 1h).has_value());
  CHECK(thrown([&] { mutex.unlock(); }) == std::errc::operation_not_permitted);
}

TEST_CASE("a recursive mutex that was lost is not locked again before all its levels are left") {
  FakeDaemon daemon;
  daemon.lease_ns = 400'000'000;
  ringlock::client client = client_of(daemon);
  ringlock::recursive_mutex mutex(client, "jobs");
  mutex.lock();
  mutex.lock();
  daemon.silent = true;
  REQUIRE(comes([&] { return mutex.valid_for() == 0s; }));
  daemon.silent = false;
  CHECK(thrown([&] { mutex.lock(); }) == ringlock::errc::lost);
  CHECK_FALSE(mutex.try_lock());
  mutex.unlock();
  CHECK(thrown([&] { mutex.lock(); }) == ringlock::errc::lost);
  mutex.unlock();
  mutex.lock();
  CHECK(mutex.valid_for() > 0s);
  mutex.unlock();
}

TEST_CASE("two mutexes are taken in any order by the standard library's guard") {
  FakeDaemon daemon;
  int rounds = 0;
  const auto work = [&](bool turned) {
    ringlock::client client = client_of(daemon);
    ringlock::mutex a(client, "a");
    ringlock::mutex b(client, "b");
    for (int i = 0; i < 50; ++i) {
      const std::scoped_lock both(turned ? b : a, turned ? a : b);
      ++rounds;
    }
  };
  std::thread first(work, false);
  std::thread second(work, true);
  first.join();
  second.join();
  CHECK(rounds == 100);
}

TEST_CASE("the try functions of a mutex answer through an outage, and throw for mistakes only") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::mutex mutex(client, "jobs");
  ringlock::mutex wrong(client, "");
  CHECK_THROWS_AS(wrong.try_lock(), std::system_error);
  const auto refused = [&] {
    CHECK_FALSE(mutex.try_lock());
    CHECK_FALSE(mutex.try_lock_for(std::chrono::milliseconds(5)));
    const std::unique_lock lock(mutex, std::chrono::milliseconds(5));
    CHECK_FALSE(lock.owns_lock());
  };
  daemon.silent = true;
  refused();
  daemon.silent = false;
  daemon.stop();
  refused();
  daemon.start();
  mutex.lock();
  mutex.unlock();
}

TEST_CASE("one guard holds several locks") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  {
    const ringlock::scoped_lock accounts(client, {"account/7", "account/9"});
    CHECK(accounts.is_held());
    CHECK(accounts.size() == 2);
    CHECK(accounts[0].token() != accounts[1].token());
    CHECK_FALSE(rival.try_acquire("account/9").has_value());
  }
  CHECK(rival.acquire("account/9").is_held());
}

TEST_CASE("an error names the lock, and says why") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  const auto text_of = [](auto call) -> std::string {
    try {
      call();
    } catch (const std::system_error& error) {
      return error.what();
    }
    return "nothing was thrown";
  };
  const ringlock::held job = client.acquire("jobs");
  CHECK(text_of([&] { client.acquire("jobs"); }).find("lock_acquire \"jobs\": deadlock detected") ==
        0);
  CHECK(text_of([&] {
          client.acquire_all({"a", "a"});
        }).find("\"a\" is listed twice") != std::string::npos);
  CHECK(text_of([&] { client.acquire_all({}); }).find("locks is empty") != std::string::npos);
  CHECK(text_of([&] { client.acquire("x\ny", ringlock::mode(9)); }).find('\n') ==
        std::string::npos);
}

TEST_CASE("several locks are held together, or none is") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client rival = client_of(daemon);
  {
    const std::vector<ringlock::held> both = client.acquire_all({"a", {"space", "b"}});
    REQUIRE(both.size() == 2);
    CHECK(both[0].token() != both[1].token());
    CHECK_FALSE(rival.acquire_all_for({"c", "a"}, std::chrono::milliseconds(0)).has_value());
    CHECK(rival.try_acquire("c").has_value());
  }
  CHECK(rival.acquire_all_for({"c", "a"}, std::chrono::minutes(1)).has_value());
  CHECK_THROWS_AS(client.acquire_all({}), std::system_error);
}

TEST_CASE("a deadlock is thrown with its ring") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  const ringlock::held job = client.acquire("jobs");
  try {
    client.acquire("jobs");
    FAIL("a thread can not wait for itself");
  } catch (const ringlock::deadlock& deadlock) {
    CHECK(deadlock.code() == ringlock::errc::deadlock);
    CHECK(deadlock.code() == std::errc::resource_deadlock_would_occur);
    REQUIRE(deadlock.ring().size() == 1);
    CHECK(std::string(deadlock.ring()[0].name) == "jobs");
    CHECK(deadlock.text().find("waits for EX") != std::string::npos);
  }
  ringlock::mutex mutex(client, "jobs");
  CHECK_THROWS_AS(mutex.lock(), ringlock::deadlock);
}

// Barriers.

static_assert(std::is_nothrow_move_constructible_v<ringlock::arrival>);
static_assert(!std::is_copy_constructible_v<ringlock::arrival>);
static_assert(std::is_nothrow_copy_constructible_v<ringlock::outcome>);
static_assert(std::is_base_of_v<std::system_error, ringlock::broken>);

// The code of what it throws; none if it does not.
template <typename Call>
std::error_code thrown(Call call) {
  try {
    call();
  } catch (const std::system_error& error) {
    return error.code();
  }
  return {};
}

constexpr ringlock::barrier_terms kTwoSteps{.parties = 2, .two_steps = true};

TEST_CASE("a barrier lets go when all have come, with what they have brought") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  ringlock::barrier mine(client, "loaded", {.parties = 2});
  ringlock::barrier theirs(other, "loaded", {.parties = 2});
  std::optional<ringlock::outcome> told;
  std::thread waits([&] { told = theirs.arrive_and_wait("theirs"); });
  const ringlock::outcome outcome = mine.arrive_and_wait("mine");
  waits.join();
  CHECK(outcome.ending() == ringlock::barrier_ending::released);
  CHECK(outcome.step() == ringlock::barrier_step::enter);
  CHECK(outcome.generation() == told->generation());
  CHECK(outcome.generation() != 0);
  CHECK(outcome.membership() == 1);
  CHECK(outcome.losses() == 0);
  CHECK(outcome.lost().empty());
  REQUIRE(outcome.members().size() == 2);
  const auto& self = outcome.members()[0];
  CHECK(self.session == outcome.self());
  CHECK(ringlock::outcome::value_of(self) == "mine");
  CHECK(ringlock::outcome::value_of(told->members()[1]) == "theirs");
  CHECK(outcome.native().ring_node == told->native().ring_node);
}

TEST_CASE("an arrival is waited for later, by whoever it was moved to") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  ringlock::barrier mine(client, {"space", "loaded"}, {.parties = 2});
  ringlock::barrier theirs(other, {"space", "loaded"}, {.parties = 2});
  ringlock::arrival first = mine.arrive("mine");
  CHECK_FALSE(first.try_wait().has_value());
  ringlock::arrival moved = std::move(first);
  theirs.arrive_and_wait();
  CHECK(moved.wait().members().size() == 2);
  CHECK(thrown([&] { moved.wait(); }) == ringlock::errc::not_held);

  ringlock::arrival second = mine.arrive();
  second.withdraw();
  CHECK(thrown([&] { second.wait(); }) == ringlock::errc::cancelled);
  ringlock::arrival third = mine.arrive();
  CHECK_FALSE(third.wait_for(0ms).has_value());
  ringlock::arrival fourth = mine.arrive();
  CHECK(theirs.arrive_and_wait_for(1min).has_value());
  CHECK(fourth.wait_for(1min).has_value());
}

TEST_CASE("an arrival that nobody waits for is taken back at the end of its scope") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  ringlock::barrier mine(client, "loaded", {.parties = 2});
  { const ringlock::arrival arrival = mine.arrive(); }
  ringlock::barrier theirs(other, "loaded", {.parties = 2});
  CHECK_FALSE(theirs.arrive_and_wait_for(0ms).has_value());
  ringlock::arrival one = mine.arrive();
  ringlock::arrival two = ringlock::barrier(other, "other", {.parties = 2}).arrive();
  two = std::move(one);  // Each is the other's now.
  CHECK(theirs.arrive_and_wait_for(1min).has_value());
  CHECK(two.wait_for(1min).has_value());
}

TEST_CASE("that a barrier was broken is thrown, with how and by whom") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::barrier mine(client, "loaded", {.parties = 3});
  ringlock::arrival arrival = mine.arrive();
  std::optional<ringlock::client> other = client_of(daemon);
  const ringlock::arrival lost = ringlock::barrier(*other, "loaded", {.parties = 3}).arrive();
  ringlock::arrival again = ringlock::barrier(*other, "loaded", {.parties = 3}).arrive();
  CHECK(thrown([&] { again.wait(); }) == ringlock::errc::in_progress);  // The first one is there.
  mine.cancel();
  try {
    arrival.wait();
    CHECK(false);
  } catch (const ringlock::broken& error) {
    CHECK(error.code() == ringlock::errc::broken);
    CHECK(error.outcome().ending() == ringlock::barrier_ending::cancelled);
    CHECK(error.outcome().members().size() == 2);
  }
}

TEST_CASE("who was released is inside, and leaves") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::client other = client_of(daemon);
  ringlock::barrier mine(client, "work", kTwoSteps);
  ringlock::barrier theirs(other, "work", kTwoSteps);
  ringlock::arrival arrival = mine.arrive();
  const ringlock::outcome entered = theirs.arrive_and_wait();
  arrival.wait();
  CHECK_FALSE(mine.leave_for(0ms, entered).has_value());
  CHECK(theirs.leave(entered, "bye").step() == ringlock::barrier_step::leave);
  const ringlock::outcome left = mine.leave(entered);
  CHECK(ringlock::outcome::value_of(left.members()[1]) == "bye");
  CHECK(thrown([&] { mine.leave(entered); }) == ringlock::errc::not_found);
}

TEST_CASE("a barrier is what it was created as") {
  FakeDaemon daemon;
  ringlock::client client = client_of(daemon);
  ringlock::barrier kept(client, "kept", {.parties = 2, .keep = true, .patience = 5s});
  kept.create();
  kept.create();
  CHECK(kept.native().patience_ms == 5000);
  ringlock::barrier wrong(client, "kept", {.parties = 3});
  CHECK(thrown([&] { wrong.create(); }) == ringlock::errc::different);
  CHECK(thrown([&] { wrong.arrive_and_wait(); }) == ringlock::errc::different);
  CHECK(thrown([&] { kept.cancel(); }) == ringlock::errc::not_found);
  kept.remove();
  CHECK(thrown([&] { kept.remove(true); }) == ringlock::errc::not_found);
  ringlock::barrier members(
      client, "members",
      {.unit = ringlock::barrier_unit::sessions, .on_death = ringlock::barrier_on_death::shrink});
  CHECK(thrown([&] { members.arrive_and_wait(); }) == ringlock::errc::not_joined);
  CHECK(thrown([&] { wrong.arrive(std::string(257, 'v')); }) == ringlock::errc::invalid);
}

}  // namespace
