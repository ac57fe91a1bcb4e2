// Clients that take and give back locks as fast as they are served.
#pragma once

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/bench/load/program.h"

namespace tests::lock_load {

// A client of a lock service, which asks for one lock at a time. Each system has a load program of
// its own: the same one, with another open_locks().
class Locks {
 public:
  using Done = std::function<void()>;

  virtual ~Locks() = default;

  // Asks; `granted` is called from the loop when it has the lock, however long that takes.
  // Failures throw from the loop: std::runtime_error with a sentence.
  virtual void acquire(const std::string& name, Done granted) = 0;

  // Gives back what it has; `released` is called when the service has said so.
  virtual void release(Done released) = 0;

  // Takes the lock and gives it back, in the thread that calls.
  virtual void cycle(const std::string&) {
    throw std::runtime_error("this client has no blocking calls");
  }
};

struct Pause {
  base::Duration least{0};
  base::Duration most{0};
};

// What there is to know before one connects; each system takes what it needs.
struct Client {
  std::size_t number = 1;              // From 1; no other client's.
  std::vector<std::string> addresses;  // Of all servers.
  bool contended = false;              // Others want the same lock.
  Pause retry;                         // Between two tries, where nobody is told of his turn.
  std::size_t connections = 0;         // So many that the clients share; 0: each has its own.
  bool hasty = false;                  // Does not wait for the word that a lock is given back.
  bool runs_jobs = false;              // Each name stays taken for a while, and that is stored.

  // Client after client is at the next server.
  const std::string& address() const { return addresses[(number - 1) % addresses.size()]; }
};

// Connections of its own.
std::unique_ptr<Locks> open_locks(load::Loop& loop, const Client& client);

// Which lock a client asks for next.
enum class Names {
  known,  // Its own, the same each time.
  fresh,  // One that nobody has ever asked for.
  one,    // The one that all ask for.
};

struct Cycles {
  std::size_t clients = 1;
  Names names = Names::known;
  base::Duration time{0};
  // What a client waits for before it asks again, where without that others would never have a
  // turn.
  Pause pause;
  bool threads = false;  // Each client is a thread with blocking calls.
};

// What all processors of the machine have spent.
struct MachineTime {
  base::Duration kernel{0};
  base::Duration user{0};
};

struct Found {
  std::vector<base::Duration> acquire;  // From the request to the grant.
  std::vector<base::Duration> cycle;    // From the request to the word that the lock is given back.
  std::size_t handovers = 0;            // Grants to another client than the one before.
  std::size_t all_cycles = 0;  // These include the cycles before and after the measured time.
  base::Duration took{0};
  base::Duration processor_time{0};  // Of this program.
  MachineTime machine;
};

using MakeLocks = std::function<std::unique_ptr<Locks>(std::size_t client)>;

// After a start that is not counted; in the end each client comes to the end of its cycle.
Found measure(load::Loop& loop, const Cycles& cycles, const MakeLocks& make);

// "cycles_per_second=F handovers_per_second=F acquire_p50_us=F acquire_p99_us=F cycle_p50_us=F
// cycle_p99_us=F load_percent=F kernel_us=F user_us=F". The load is of one processor. The last two
// are what the machine has spent on one cycle. Throws std::runtime_error if nobody came round.
std::string line_of(Found found);

}  // namespace tests::lock_load
