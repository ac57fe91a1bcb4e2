#include "lockd/clients/connections/connections.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/mutant.h"
#include "lockd/clients/connections/fair_share.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// Events that wait to be read; more are counted.
constexpr std::size_t kEventsMax = 256;

// Connections beyond the limit, so that somebody can look after those who have reached it.
constexpr std::size_t kRoomOfRoot = 32;

// Beyond this many instances, their output counts as bulk.
constexpr std::size_t kFewInstances = 48;

// No budget counts an empty output buffer, so beyond this many instances they are not kept.
constexpr std::size_t kInstancesWithBuffersMax = 256;

constexpr const char* kNodeOfAgentLeaving =
    "the node that this machine's agent was using is shutting down, and groups do not move with "
    "the agent; enter the group again";

constexpr const char* kLeaving =
    "this daemon is shutting down; use another one, or try again later";

constexpr const char* kOldLibrary =
    "this program uses a Ringlock library that is too old for this daemon; update the library to "
    "version 0.11.0 or later and restart the program, or rebuild it if it is linked statically";

}  // namespace

void Connections::add(Instant now, ConnectionId id, const Peer& peer) {
  ++statistics_.connections;
  const std::optional<std::string> over_limit = limit_reached(peer);
  const bool added = connections_.try_emplace(id, peer, config_.unwritten_bytes_max, now).second;
  CHECK(added);
  ++of_user_[peer.uid];
  of_agents_ += peer.is_local() ? 0 : 1;
  if (shut_down_) {
    refuse(now, id, protocol::Refusal::no_clients, kLeaving);
  } else if (over_limit) {
    refuse(now, id, protocol::Refusal::limit, *over_limit);
  }
}

// Explains why the peer may not have another connection. The new one is not counted yet.
std::optional<std::string> Connections::limit_reached(const Peer& peer) const {
  const auto found = of_user_.find(peer.uid);
  const std::size_t own = found == of_user_.end() ? 0 : found->second;
  const bool local = peer.is_local();
  const std::size_t taken = local ? connections_.size() - of_agents_ : of_agents_;
  const std::size_t limit = local ? config_.connections_max : config_.agent_connections_max;
  const bool root = local && peer.uid == 0;
  if (local && own >= config_.connections_per_user_max) {
    return owner_of(peer) + " has " + std::to_string(config_.connections_per_user_max) +
           " connections to this daemon, which is the limit; close some";
  }
  if (root ? taken < limit + kRoomOfRoot : is_within_share(limit, taken, own)) return std::nullopt;
  const std::string advice = std::string("; close some, or raise the limit: ") +
                             (local ? "connections in [limits]" : "clients in [agents]");
  if (taken < limit) {
    return owner_of(peer) + " has " + std::to_string(own) + " of the " + std::to_string(limit) +
           " connections that this daemon allows, and the rest are reserved for others" + advice;
  }
  return (local ? "this daemon has " : "the agents of this daemon have ") + std::to_string(limit) +
         " connections, which is the limit" + advice;
}

Connection* Connections::find(ConnectionId id) {
  const auto found = connections_.find(id);
  return found == connections_.end() || found->second.closing ? nullptr : &found->second;
}

SessionSlot* Connections::slot_of(const Connection& connection) {
  const auto* serving = std::get_if<stage::Serving>(&connection.stage);
  return serving == nullptr ? nullptr : slots_.find(serving->session);
}

bool Connections::send(Instant now, ConnectionId id, const protocol::Response& response) {
  Connection* connection = find(id);
  if (connection == nullptr) return false;
  if (!connection->wire.send(response)) {
    ++statistics_.slow_readers;
    drop(now, id, "it is not reading its responses");
    return false;
  }
  writable(id, *connection);
  return true;
}

void Connections::refuse(Instant now, ConnectionId id, protocol::Refusal why, std::string advice) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  ++statistics_.connections_refused;
  report(ClientRefused{connection->wire.peer(), advice});
  if (!send(now, id, protocol::Refused{why, std::move(advice)})) return;
  part(now, *connection);
  close(id);
}

SessionSlot* Connections::require_session(Instant now, ConnectionId id) {
  SessionSlot* slot = slot_of(*find(id));
  if (slot == nullptr) {
    refuse(now, id, protocol::Refusal::malformed, kNeedsSession);
  } else if (!slot->has_capabilities && !MUTANT("old_library_is_served")) {
    refuse_old_library(now, id);
    return nullptr;
  }
  return slot;
}

void Connections::refuse_old_library(Instant now, ConnectionId id) {
  ++statistics_.old_libraries;
  MUTATE("old_library_refusal_frees_locks",
         if (SessionSlot* slot = slot_of(*find(id))) slots_.order_close(now, *slot));
  refuse(now, id, protocol::Refusal::version, kOldLibrary);
}

void Connections::drop(Instant now, ConnectionId id, std::string_view why) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  ClientDropped event{connection->wire.peer(), why, {}};
  if (const SessionSlot* slot = slot_of(*connection)) event.session = slot->id;
  report(std::move(event));
  part(now, *connection);
  close(id);
}

void Connections::close(ConnectionId id) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  if (!connection->has_output) output_.push_back(id);
  connection->has_output = true;
  connection->closing = true;
}

void Connections::part(Instant now, Connection& connection) {
  if (const auto* opening = std::get_if<stage::Opening>(&connection.stage)) {
    if (PendingOpen* open = slots_.find_open(opening->number)) open->connection.reset();
  }
  SessionSlot* slot = slot_of(connection);
  if (slot == nullptr) return;
  slots_.abandon(now, *slot);
  // The departure of a node that stops will orphan all its sessions.
  if (!shut_down_) slots_.order_detach(now, *slot);
}

void Connections::forget(ConnectionId id) {
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  count_down(found->second.wire.process());
  remove(id);
}

void Connections::count_down(const Peer& peer) {
  CHECK(peer.is_local() || of_agents_ > 0);
  of_agents_ -= peer.is_local() ? 0 : 1;
  const auto count = of_user_.find(peer.uid);
  if (--count->second == 0) of_user_.erase(count);
}

void Connections::remove(ConnectionId id) {
  connections_.erase(id);
  instances_.close(id);
  watchers_.end(id);
}

bool Connections::drop_speechless(Instant now) {
  std::vector<ConnectionId> speechless;
  auto next = connections_.lower_bound(next_swept_);
  for (std::size_t n = 0; n < config_.sessions_per_step && next != connections_.end(); ++n) {
    const auto& [id, connection] = *next++;
    const bool greeting = connection.is<stage::Greeting>() && !connection.closing;
    if (greeting && now.boot - connection.since.boot >= config_.hello_timeout)
      speechless.push_back(id);
  }
  const bool is_done = next == connections_.end();
  next_swept_ = is_done ? ConnectionId{} : next->first;
  for (const ConnectionId id : speechless) {
    ++statistics_.hello_timeouts;
    drop(now, id, "it did not send Hello in time");
  }
  return is_done;
}

bool Connections::shut_down(Instant now) {
  shut_down_ = true;
  auto next = connections_.lower_bound(next_dismissed_);
  for (std::size_t n = 0; n < config_.sessions_per_step && next != connections_.end(); ++n)
    dismiss(now, (next++)->first);
  if (next == connections_.end()) return true;
  next_dismissed_ = next->first;
  return false;
}

void Connections::dismiss(Instant now, ConnectionId id) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  if (slot_of(*connection) != nullptr) {
    send(now, id, protocol::Lost{protocol::LostReason::shutdown});
  } else if (connection->is<stage::Instance>() && !connection->wire.process().is_local()) {
    send(now, id, protocol::Refused{protocol::Refusal::no_clients, kNodeOfAgentLeaving});
  } else {
    send(now, id, protocol::Refused{protocol::Refusal::no_clients, kLeaving});
  }
  if (find(id) != nullptr) part(now, *connection);
  close(id);
}

std::optional<ClientOutput> Connections::poll_output(bool with_bulk) {
  parting_.reset();
  while (!output_.empty() || ((with_bulk || shut_down_) && has_bulk_output())) {
    std::deque<ConnectionId>& queue = output_.empty() ? bulk_output_ : output_;
    const ConnectionId id = queue.front();
    queue.pop_front();
    const auto found = connections_.find(id);
    if (found == connections_.end()) continue;
    Connection& connection = found->second;
    connection.has_output = false;
    if (!connection.closing) return ClientOutput{id, connection.wire.unwritten(), false};
    count_down(connection.wire.process());
    parting_.emplace(std::move(connection.wire));
    remove(id);
    return ClientOutput{id, parting_->unwritten(), true};
  }
  return std::nullopt;
}

void Connections::wrote(ConnectionId id, std::size_t bytes) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  const bool took_all = bytes == connection->wire.unwritten().size();
  connection->wire.wrote(bytes);
  if (connection->is<stage::Instance>() && instances_.size() > kInstancesWithBuffersMax)
    connection->wire.shed_memory();
  if (took_all) writable(id, *connection);
  if (connection->is<stage::CutOff>() && connection->wire.unwritten().empty()) close(id);
}

void Connections::writable(ConnectionId id) {
  if (Connection* connection = find(id)) writable(id, *connection);
}

void Connections::writable(ConnectionId id, Connection& connection) {
  if (connection.has_output || connection.wire.unwritten().empty()) return;
  connection.has_output = true;
  const bool is_bulk = instances_.size() > kFewInstances &&
                       (connection.is<stage::Instance>() || connection.is<stage::CutOff>());
  (is_bulk ? bulk_output_ : output_).push_back(id);
}

void Connections::shed_memory() {
  for (auto& [id, connection] : connections_) connection.wire.shed_memory();
}

void Connections::report(DaemonEvent event) {
  if (events_.size() < kEventsMax) {
    events_.push_back(std::move(event));
  } else if (auto* dropped = std::get_if<EventsDropped>(&events_.back())) {
    ++dropped->count;
  } else {
    events_.push_back(EventsDropped{1});
  }
}

std::optional<DaemonEvent> Connections::poll_event() {
  if (events_.empty()) return std::nullopt;
  DaemonEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

void Connections::check_invariants() const {
  for (const auto& [id, slot] : slots_.all()) {
    if (!slot.connection) continue;
    const auto* serving = std::get_if<stage::Serving>(&connections_.at(*slot.connection).stage);
    CHECK(serving != nullptr && serving->session == id);
  }
  for (const auto& [id, connection] : connections_) {
    const auto* opening = std::get_if<stage::Opening>(&connection.stage);
    const PendingOpen* open = opening != nullptr ? slots_.find_open(opening->number) : nullptr;
    CHECK(open == nullptr || !open->connection || *open->connection == id);
  }
  const auto of_agents = std::ranges::count_if(
      connections_, [](const auto& one) { return !one.second.wire.process().is_local(); });
  CHECK(static_cast<std::size_t>(of_agents) == of_agents_);
}

}  // namespace lockd
