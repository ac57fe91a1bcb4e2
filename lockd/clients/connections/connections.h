// Owns the connections of local clients: their stage, their output buffers and the count per user.
// Closing a connection detaches its session. Higher layers decide what is sent.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "lockd/clients/connections/client_connection.h"
#include "lockd/clients/connections/daemon_event.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/clients/queries/watchers.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/clients/sessions/slots.h"

namespace lockd {

// What the driver is to write. The bytes are borrowed until the next call.
struct ClientOutput {
  ConnectionId connection{};
  base::Bytes bytes;

  // Hang up after writing what the socket takes at once. The connection is forgotten.
  bool close = false;
};

// What a connection is for.
namespace stage {
struct Greeting {};
struct Querying {};
struct Opening {
  OpenNumber number{};
};
struct Serving {
  SessionId session{};
};
struct Instance {
  std::shared_ptr<liblock::protocol::Trays> trays;  // Null if it has none.
  bool has_entered = false;                         // A process group, at any time.
};
struct CutOff {};  // A slow instance, which gets only its queued output and the reason.
}  // namespace stage
using Stage = std::variant<stage::Greeting, stage::Querying, stage::Opening, stage::Serving,
                           stage::Instance, stage::CutOff>;

struct Connection {
  Connection(const Peer& peer, std::size_t unwritten_max, Instant now)
      : wire(peer, unwritten_max), since(now) {}

  template <typename Is>
  bool is() const {
    return std::holds_alternative<Is>(stage);
  }

  ClientConnection wire;
  Stage stage = stage::Greeting{};
  Instant since;
  liblock::protocol::Stamp stamp;  // The client's clocks, as last reported.
  bool forwarded = false;          // The process at the socket is not the client itself.
  bool closing = false;
  bool has_output = false;
  bool has_batch = false;  // InstanceClients is collecting messages for it.
};

inline constexpr const char* kNeedsSession = "this request needs a session; wait for Welcome first";

class Connections {
 public:
  // All references must outlive this object.
  Connections(const SessionsConfig& config, Slots& slots, Instances& instances, Watchers& watchers,
              SessionsStatistics& statistics)
      : config_(config),
        slots_(slots),
        instances_(instances),
        watchers_(watchers),
        statistics_(statistics) {}

  // Adds a connection, or refuses it if its user or agent has used up its share.
  void add(Instant now, ConnectionId id, const Peer& peer);

  // None if it is closed, or closing.
  Connection* find(ConnectionId id);
  SessionSlot* slot_of(const Connection& connection);
  const liblock::protocol::Stamp& stamp_of(ConnectionId id) const {
    return connections_.at(id).stamp;
  }

  // Returns false if the client was disconnected because it is not reading.
  bool send(Instant now, ConnectionId id, const liblock::protocol::Response& response);

  // Sends the reason and closes the connection.
  void refuse(Instant now, ConnectionId id, liblock::protocol::Refusal why, std::string advice);

  // Returns the session for which the client may make a request. If it has none, or has not sent
  // Capabilities, this refuses the connection and returns null [safety rule 144].
  SessionSlot* require_session(Instant now, ConnectionId id);

  // The program may still rely on its locks, so they stay until its deadline and the margin.
  void refuse_old_library(Instant now, ConnectionId id);

  // Closes the connection without notifying the client, and logs the reason.
  void drop(Instant now, ConnectionId id, std::string_view why);

  // Closes the connection once its output has been written.
  void close(ConnectionId id);

  // Detaches the connection from whatever it served, when the daemon closes its side.
  void part(Instant now, Connection& connection);
  void forget(ConnectionId id);

  // Closes connections that have not sent Hello in time. Each call visits a limited number of
  // connections, and returns true if it has reached the last one.
  bool drop_speechless(Instant now);

  // Stops accepting clients and notifies the existing ones. Each call visits a limited number of
  // connections, and returns true if it has reached the last one.
  bool shut_down(Instant now);
  bool is_shut_down() const { return shut_down_; }

  // Writing to hundreds of EVS instances can take longer than the token may wait. If there are
  // many, their output therefore comes last, and only `with_bulk`.
  std::optional<ClientOutput> poll_output(bool with_bulk);
  bool has_bulk_output() const { return !bulk_output_.empty(); }
  void wrote(ConnectionId id, std::size_t bytes);
  void writable(ConnectionId id);
  void writable(ConnectionId id, Connection& connection);  // Saves the look-up.

  void shed_memory();

  // Queues an event for the log. Beyond a few hundred unpolled events, they are only counted.
  void report(DaemonEvent event);
  std::optional<DaemonEvent> poll_event();

  const std::map<ConnectionId, Connection>& all() const { return connections_; }
  UnreadBudgets& unread() { return unread_; }

  // For tests and simulation: fails a CHECK if an invariant is violated.
  void check_invariants() const;

 private:
  std::optional<std::string> limit_reached(const Peer& peer) const;

  // Call this before destroying the connection, which owns the peer.
  void count_down(const Peer& peer);
  void remove(ConnectionId id);
  void dismiss(Instant now, ConnectionId id);

  const SessionsConfig& config_;
  Slots& slots_;
  Instances& instances_;
  Watchers& watchers_;
  SessionsStatistics& statistics_;
  UnreadBudgets unread_{config_.instance_unwritten_bytes_max};
  std::map<ConnectionId, Connection> connections_;
  ConnectionId next_swept_{};
  ConnectionId next_dismissed_{};
  std::map<std::uint32_t, std::size_t> of_user_;
  std::size_t of_agents_ = 0;  // Of the connections.
  std::deque<ConnectionId> output_;
  std::deque<ConnectionId> bulk_output_;
  std::optional<ClientConnection> parting_;  // Keeps the last bytes of a closed one borrowed.
  std::deque<DaemonEvent> events_;
  bool shut_down_ = false;
};

}  // namespace lockd
