// The background part of liblock/api/client.h, which renews the session between the program's
// calls.
#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <new>

#include "liblock/api/client.h"
#include "liblock/api/clocks.h"

namespace liblock {
namespace {

// How long the thread stays when nothing is relied on: a program that takes and gives back one lock
// after the other needs no new thread each time.
constexpr Duration kLinger = std::chrono::milliseconds(500);

// Who polls for the program does what is due: we look again later.
constexpr Duration kPause = std::chrono::milliseconds(20);

}  // namespace

int Client::keep_renewed() {
  if (!options_.own_thread || options_.query_only) return 0;
  if (renewal_.start([this] { renew(); })) return 0;
  advice_ = "Cannot start the thread that renews locks: the process limit has been reached.";
  return LOCK_ERROR_SYSTEM;
}

// Without memory, the locks last until their deadline, for which the alarm is already set.
void Client::renew() {
  Lock lock(mutex_);
  Duration relied_on = read_clocks().boot;
  while (!renewal_.stopping()) {
    try {
      if (!renew_once(lock, relied_on)) break;
    } catch (const std::bad_alloc&) {
      const Duration now = read_clocks().boot;
      renewal_.sleep(lock, now, now + kPause);
    }
  }
  renewal_.ended();
}

// Returns false once nothing has been relied on for a while.
bool Client::renew_once(Lock& lock, Duration& relied_on) {
  if (only_library_threads_left()) {
    lock.unlock();
    std::exit(0);  // As the system does after the last thread.
  }
  if (!polling_.active()) {
    wait(lock, std::nullopt,
         [this] { return machine_.settled() || !machine_.relied_on() || renewal_.stopping(); });
  }
  const Duration now = read_clocks().boot;
  if (machine_.relied_on()) relied_on = now;
  if (now - relied_on >= kLinger) return false;
  Duration until = now + kLinger;
  if (const auto next = machine_.next_timeout()) until = std::min(until, *next);
  renewal_.sleep(lock, now, polling_.active() ? std::max(until, now + kPause) : until);
  return true;
}

void Client::note_turn() {
  set_signs();
  renewal_.due_at(machine_.next_timeout());
}

void Client::report_loss() {
  Call lock(*this);
  machine_.report_loss(read_clocks());
  finish_turn();
}

void Client::report_only_background() {
  const Call lock(*this);
  machine_.report_only_background(read_clocks());
  finish_turn();
}

Duration Client::granted_lease() {
  Call lock(*this);
  return machine_.granted_lease();
}

std::string Client::revocation(const lock_grant& grant) {
  Call lock(*this);
  read_if_lost(grant);
  return std::ranges::binary_search(revoked_.grants, RequestId{grant.id}) ? revoked_.cause : "";
}

int Client::lost_fd() {
  Call lock(*this);
  const int fd = alarm_.fd();
  set_signs();  // The program may be stopped before the next turn would set the timer.
  return fd < 0 ? int{LOCK_ERROR_SYSTEM} : fd;
}

std::optional<lock_grant> Client::next_lost() {
  Call lock(*this);
  finish_turn();
  return alarm_.next();
}

// ---- In a signal handler ----

void Client::interrupt(bool on) {
  interrupted_.store(on, std::memory_order_relaxed);
  wake();
}

void Client::wake() {
  const int error = errno;
  link_.wake();
  errno = error;
}

}  // namespace liblock
