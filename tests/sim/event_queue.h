// What is to happen in the simulated world, by true time; things of the same time in the order in
// which they were put in.
#pragma once

#include <cstdint>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"

namespace sim {

using base::Duration;

enum class Happening : std::uint8_t {
  // To the daemon of machine `node`.
  datagram,        // `bytes` arrive.
  timer,           // The deadline that was set as its `number`-th is reached.
  record_written,  // An attempt at write `number` ends.
  holds_written,   // Likewise, for the minimum holds.
  link_bytes,      // `bytes` come over link `number` of an agent.
  link_ends,       // The link is at its end.
  client_bytes,    // `bytes` come over connection `number`.
  client_broken,   // Connection `number` is at its end, though its client has not closed it.
  client_gone,     // Connection `number` was closed by its client.

  // To client `node`.
  daemon_bytes,  // `bytes` come over connection `number`.
  daemon_gone,   // Connection `number` is at its end.
  client_timer,  // The deadline that was set as its `number`-th is reached.
  client_acts,   // It is time for its next step.
  client_pause,  // To any client.
  client_resume,
  client_fault,  // To any client.

  // To the world.
  message,  // The workload multicasts.
  partition,
  flap,
  crash,
  restart,
  pause,
  resume,
  heal,
  notices,         // Daemons tell each other of themselves.
  member_change,   // Somebody wants other members.
  put_right,       // All are to be members in the end.
  agent_links,     // Agent `node` looks for a daemon.
  agent_bytes,     // `bytes` come to it over link `number`.
  agent_cut,       // Its link is at its end.
  agent_fault,     // To any agent.
  link_look,       // Both ends of link `number` look for each other.
  process_acts,    // One that is in groups, at any machine.
  aimed_fault,     // Fault `number`, which was aimed at a moment of machine `node`.
  network_heals,   // An aimed partition ends.
  rule_change,     // Somebody wants other access rules.
  lie,             // The lying client writes into its shared page.
  episode,         // Episode `number` of the fault plan begins.
  sick_turn,       // Sick machine `node` goes away or comes back, if its turn is still `number`.
  planned_change,  // The fault plan changes the members.
  ban,             // An administrator bans or unbans an agent.
  raise_tokens,    // An administrator raises the fencing tokens.
  disaster,        // The run's disaster takes its next step.
  limit_change,    // An administrator changes the limit of leases.
  revocation,      // A client tries to revoke a grant.
  holder_fails,    // Fault `number` hits a revoked holder or its machine `node`.
  program_action,  // A user of ProgramHost takes action `number`.
  mark,            // An administrator marks a lockspace as retaining.
  purge,           // An administrator drops the orphan locks of a node.
  fencing,         // The fencer looks for a machine to power off.
  fencing_ends,    // It confirms its fencing `number`.
};

struct Occurrence {
  Duration at{};
  Happening what{};
  std::size_t node = 0;
  std::uint64_t number = 0;
  base::Buffer bytes;
};

class EventQueue {
 public:
  void push(Duration at, Happening what, std::size_t node, std::uint64_t number = 0,
            base::Buffer bytes = {}) {
    if (free_.empty()) {
      free_.push_back(static_cast<std::uint32_t>(places_.size()));
      places_.emplace_back();
    }
    const std::uint32_t place = free_.back();
    free_.pop_back();
    places_[place] = {at, what, node, number, std::move(bytes)};
    heap_.push({at, next_order_++, place});
  }

  std::size_t size() const { return heap_.size(); }
  bool empty() const { return heap_.empty(); }
  Duration next_at() const { return heap_.top().at; }

  Occurrence pop() {
    free_.push_back(heap_.top().place);
    heap_.pop();
    return std::move(places_[free_.back()]);
  }

 private:
  // The heap moves these, which are a quarter of the size of an occurrence.
  struct Turn {
    Duration at;
    std::uint32_t order;
    std::uint32_t place;

    bool operator>(const Turn& other) const {
      return at != other.at ? at > other.at : order > other.order;
    }
  };

  std::priority_queue<Turn, std::vector<Turn>, std::greater<>> heap_;
  std::vector<Occurrence> places_;
  std::vector<std::uint32_t> free_;
  std::uint32_t next_order_ = 0;  // A run has some millions of occurrences at most.
};

}  // namespace sim
