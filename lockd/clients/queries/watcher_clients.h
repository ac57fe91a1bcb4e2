// Sends events to watching clients, as fast as they read them. lockd/clients/queries/watchers.h
// keeps the subscriptions.
#pragma once

#include "base/session_text.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/clients/queries/watchers.h"
#include "lockd/replica/replica.h"

namespace lockd {

class WatcherClients {
 public:
  WatcherClients(Replica& replica, const AccessRules& access, Queries& queries, Watchers& watchers,
                 Connections& connections)
      : replica_(replica),
        access_(access),
        queries_(queries),
        watchers_(watchers),
        connections_(connections) {}

  void on(Instant now, ConnectionId id, const liblock::protocol::Watch& watch);

  // Sends each event to the subscribers that are allowed to see it.
  void tell();

  // Call this when the client has consumed output, so that it can be notified of missed events.
  void on_written(ConnectionId id);

 private:
  class Recipient;

  void tell(ConnectionId id, const liblock::protocol::Response& event);

  Replica& replica_;
  const AccessRules& access_;
  Queries& queries_;
  Watchers& watchers_;
  Connections& connections_;
};

namespace protocol = liblock::protocol;

inline void WatcherClients::on(Instant now, ConnectionId id, const protocol::Watch& watch) {
  const Connection& connection = *connections_.find(id);
  if (connection.is<stage::Greeting>() || connection.is<stage::Instance>()) {
    return connections_.refuse(now, id, protocol::Refusal::malformed,
                               "only a lock client can watch, and only after it has sent Hello");
  }
  tell();  // Earlier events do not belong to the new stream.
  if (watch.events == 0) return watchers_.end(id);
  const State* table = replica_.last_table();
  const auto begun = watchers_.begin(id, connection.wire.peer().uid, watch, table);
  if (!begun) return connections_.refuse(now, id, protocol::Refusal::limit, begun.error());
  tell(id, protocol::WatchGap{watch.query, true, 0});
  if ((watch.events & protocol::bit_of(protocol::WatchedEvent::quorum)) == 0) return;
  protocol::QuorumWatched quorum =
      watchers_.quorum(now, queries_.answer(now, protocol::StatusQuery{}));
  quorum.query = watch.query;
  tell(id, quorum);
}

// Whether the reader may see everything that an event names.
struct MayHear {
  const Reader& reader;

  bool operator()(const protocol::LockWatched& lock) const {
    return reader.may_see(lock.lockspace, lock.resource);
  }
  bool operator()(const protocol::DeadlockWatched& deadlock) const {
    return may_see_all(reader, deadlock.steps);
  }
  bool operator()(const protocol::LockspaceWatched& lockspace) const {
    return reader.may_see(lockspace.state.lockspace, {});
  }
  template <typename Other>
  bool operator()(const Other&) const {
    return true;
  }
};

class WatcherClients::Recipient final : public Watchers::Recipient {
 public:
  Recipient(WatcherClients& clients, ConnectionId id, const Connection& connection)
      : clients_(clients),
        id_(id),
        connection_(connection),
        reader_(clients.access_, connection.wire.peer()) {}

  bool may_hear(const protocol::Response& event) const override {
    return clients_.access_.empty() || std::visit(MayHear{reader_}, event);
  }
  std::size_t unread() const override { return connection_.wire.unwritten_bytes(); }

  // A session's label may belong to the holder of a hidden lock, and may contain its name.
  void send(const protocol::Response& event) override {
    const auto* session = std::get_if<protocol::SessionWatched>(&event);
    if (session == nullptr || reader_.may_see_everything()) return clients_.tell(id_, event);
    protocol::SessionWatched shown = *session;
    const std::size_t label = base::parse_session_text(shown.uid, shown.command).label.size();
    shown.command.resize(shown.command.size() - label);
    clients_.tell(id_, shown);
  }

 private:
  WatcherClients& clients_;
  ConnectionId id_;
  const Connection& connection_;
  Reader reader_;
};

inline void WatcherClients::tell() {
  const std::vector<Watchers::News> news = watchers_.take_news();
  if (news.empty()) return;
  for (const ConnectionId id : watchers_.interested_in(news)) {
    const Connection* connection = connections_.find(id);
    if (connection == nullptr) continue;
    Recipient recipient(*this, id, *connection);
    watchers_.tell(id, news, recipient);
  }
}

inline void WatcherClients::on_written(ConnectionId id) {
  const Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  if (const auto gap = watchers_.take_gap(id, connection->wire.unwritten_bytes())) tell(id, *gap);
}

// A watcher's queue limit leaves room for replies, so events alone never cause a disconnect.
inline void WatcherClients::tell(ConnectionId id, const protocol::Response& event) {
  Connection* connection = connections_.find(id);
  if (connection != nullptr && connection->wire.send(event)) connections_.writable(id, *connection);
}

}  // namespace lockd
