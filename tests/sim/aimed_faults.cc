// Faults at the rare moments that product code marks (base/moment.h).
#include <algorithm>
#include <chrono>
#include <utility>

#include "tests/sim/world.h"

namespace sim {

using std::chrono::microseconds;
using std::chrono::milliseconds;

// The marked code is still running, so the fault is only put into the queue.
void World::reached(std::string_view moment) {
  if (healed_) return;
  const std::optional<AimedFault> fault = aim_.draw(moment, now_, in_library_);
  if (!fault) return;
  const Duration longest = random_.chance(1, 2) ? microseconds(200) : milliseconds(5);
  const Duration delay = random_.chance(1, 2) ? Duration(0) : random_.between(Duration(0), longest);
  queue_.push(now_ + delay, Happening::aimed_fault, acting_, shots_.size());
  shots_.push_back({moment, *fault, acting_client_});
  if (*fault == AimedFault::client_pause) pause_in_call_ = moment;
}

void World::fire(std::size_t node, Shot shot) {
  if (healed_) return;
  if (!shot.client) shot.client = client_of(node);
  if (hit(node, shot)) count_hit(node, shot.moment, shot.fault);
}

void World::count_hit(std::size_t node, std::string_view moment, AimedFault fault) {
  const std::string name = std::string(moment) + "." + std::string(to_string(fault));
  say(node, "aimed fault " + name);
  coverage_.add("aimed." + name);
  coverage_.add("fault.aimed");
}

// False if there is nobody to hit.
bool World::hit(std::size_t node, const Shot& shot) {
  const Machine& machine = *machines_[node];
  const bool runs = machine.running() && !machine.paused;
  const Client* client = shot.client ? clients_[*shot.client].get() : nullptr;
  const bool connected = client != nullptr && !client->paused && client->connection;
  switch (shot.fault) {
    case AimedFault::broken_connection:
      if (connected) break_connection(*shot.client);
      return connected;
    case AimedFault::agent_link_reset:
      return reset_links_of(node);
    case AimedFault::client_pause:
      if (connected) pause_client(*shot.client, about_a_lease(*shot.client));
      return connected;
    case AimedFault::client_death:
      if (connected) kill_client(*shot.client);
      return connected;
    case AimedFault::daemon_pause:
      if (runs) pause(node, random_.between(options_.lease / 2, 3 * options_.lease));
      return runs;
    case AimedFault::crash:
      if (runs) crash(node);
      return runs;
    case AimedFault::partition:
      coverage_.add("fault.partition");
      network_.cut_off(node);
      queue_.push(now_ + random_.between(milliseconds(100), 3 * options_.lease),
                  Happening::network_heals, node);
      return true;
    case AimedFault::orderly_stop:
      if (runs) stop(node);
      return runs;
  }
  return false;
}

// One of the clients that this daemon serves; one that holds a lock, if there is any.
std::optional<std::size_t> World::client_of(std::size_t node) {
  std::optional<std::size_t> found;
  for (std::size_t i = 0, first = events_; i < clients_.size(); ++i) {
    const std::size_t index = (first + i) % clients_.size();
    Client& client = *clients_[index];
    if (client.server != node || !client.connection) continue;
    if (client.wire().held() > 0) return index;
    found = index;
  }
  return found;
}

// The hardest pause ends after the client's deadline, and before its daemon gives the session up.
Duration World::about_a_lease(std::size_t client) {
  const Duration lease =
      std::max(options_.lease, clients_[client]->wire().granted_lease()) - options_.lease_margin;
  return random_.between(lease * 5 / 6, lease * 7 / 6);
}

// A client reads its clocks inside a library call. If a pause was aimed at that call, the world
// goes on without the client from here, and the call returns only when the pause is over.
Duration World::read_time_in_call(std::size_t index) {
  const std::optional<std::string_view> moment = std::exchange(pause_in_call_, std::nullopt);
  if (!moment || client_is_behind_) return now_;
  Client& client = *clients_[index];
  count_hit(client.server, *moment, AimedFault::client_pause);
  coverage_.add("fault.pause_in_call");
  const Duration until =
      std::max(now_, std::min(now_ + about_a_lease(index), options_.faulty_time - Duration(1)));
  client.paused = client_is_behind_ = true;
  while (queue_.next_at() <= until && !violated()) step_to_next();
  client_is_behind_ = false;
  if (!violated()) now_ = until;
  return now_;
}

}  // namespace sim
