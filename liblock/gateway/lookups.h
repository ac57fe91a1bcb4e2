// Asks the daemon who holds a lock. It queues the questions that the client machine has no room
// for.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <utility>

#include "liblock/gateway/calls.h"

namespace liblock::gateway {

class Lookups {
 public:
  using Callback = std::function<void(Instant, const protocol::ShowPage&)>;

  explicit Lookups(ClientMachine& machine) : machine_(machine) {}

  void show(Instant now, const Name& name, Callback callback);
  void on(Instant now, const QueryAnswered& answered);

  // Drops all questions. Their callbacks are never called.
  void clear(Instant now);

 private:
  void send_queued(Instant now);

  ClientMachine& machine_;
  std::list<std::pair<Name, Callback>> queued_;
  std::map<std::uint32_t, Callback> sent_;
};

// Returns the first lock that a program or a minimum hold has, or null.
const protocol::ShowLock* first_holder(const protocol::ShowPage& page);

}  // namespace liblock::gateway
