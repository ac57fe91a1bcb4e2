// The connections of local clients: what each is for, the bytes that wait to be written, how many
// each user has, and how they end. A connection that ends parts from the session behind it. What is
// said over one is decided above.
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
struct CutOff {};  // An instance that did not read: it has what it was sent, and the reason.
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
  liblock::protocol::Stamp stamp;  // The client's clocks, as it last said them.
  bool closing = false;
  bool has_output = false;
};

class Connections {
 public:
  // What is given by reference must outlive this.
  Connections(const SessionsConfig& config, Slots& slots, Instances& instances, Watchers& watchers,
              SessionsStatistics& statistics)
      : config_(config),
        slots_(slots),
        instances_(instances),
        watchers_(watchers),
        statistics_(statistics) {}

  // A new one; refused if its user or agent has used up its share.
  void add(Instant now, ConnectionId id, const Peer& peer);

  // None if it is closed, or closing.
  Connection* find(ConnectionId id);
  SessionSlot* slot_of(const Connection& connection);
  const liblock::protocol::Stamp& stamp_of(ConnectionId id) const {
    return connections_.at(id).stamp;
  }

  // False if it does not read: then it was hung up on.
  bool send(Instant now, ConnectionId id, const liblock::protocol::Response& response);

  // Says why, and hangs up.
  void refuse(Instant now, ConnectionId id, liblock::protocol::Refusal why, std::string advice);

  // Hangs up without a word to the client; the log has the reason.
  void drop(Instant now, ConnectionId id, std::string_view why);

  // Hangs up when what it was sent is written.
  void close(ConnectionId id);

  // The daemon ends its side: what the connection stood for must do without it.
  void part(Instant now, Connection& connection);
  void forget(ConnectionId id);

  // Hangs up on who does not say what he wants.
  void drop_speechless(Instant now);

  // Takes no client any more, and says so to all.
  void shut_down(Instant now);
  bool is_shut_down() const { return shut_down_; }

  std::optional<ClientOutput> poll_output();
  void wrote(ConnectionId id, std::size_t bytes);
  void writable(ConnectionId id);
  void writable(ConnectionId id, Connection& connection);  // For who has found it already.

  void shed_memory();

  // What people should read of. More than a few hundred that are not polled are counted.
  void report(DaemonEvent event);
  std::optional<DaemonEvent> poll_event();

  const std::map<ConnectionId, Connection>& all() const { return connections_; }

  // For tests and simulation: CHECKs on a state that must not be.
  void check_invariants() const;

 private:
  std::optional<std::string> limit_reached(const Peer& peer) const;

  // A connection is no more, in this order: the peer is part of it.
  void count_down(const Peer& peer);
  void remove(ConnectionId id);

  const SessionsConfig& config_;
  Slots& slots_;
  Instances& instances_;
  Watchers& watchers_;
  SessionsStatistics& statistics_;
  std::map<ConnectionId, Connection> connections_;
  std::map<std::uint32_t, std::size_t> of_user_;
  std::size_t of_agents_ = 0;  // Of the connections.
  std::deque<ConnectionId> output_;
  std::optional<ClientConnection> parting_;  // Keeps the last bytes of a closed one borrowed.
  std::deque<DaemonEvent> events_;
  bool shut_down_ = false;
};

}  // namespace lockd
