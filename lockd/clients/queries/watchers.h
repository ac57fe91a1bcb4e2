// Who watches what happens to this daemon's table, and what each is to be told: the events that
// are made of what was applied, and the filter in front of each watcher. What waits is bounded: for
// a watcher who does not read events are counted instead, and he is told how many. Connections
// belong to lockd/clients/connections/connections.h, the words to
// liblock/protocol/watch_messages.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "evs/event.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/clients/queries/queries.h"
#include "lockd/state/table_watcher.h"

namespace lockd {

struct WatchersConfig {
  // Of all users together; root has room beyond that.
  std::size_t watchers_max = 256;
  std::size_t watchers_per_user_max = 64;

  // Of one command there can be many. More than so many and not told yet: the stream begins anew.
  std::size_t pending_max = 4096;

  // Seconds from 1970 to the zero of the boot clock: see ReplicaConfig.
  std::uint32_t booted_at = 0;
  std::function<std::int32_t()> clock_set = [] { return 0; };  // As of QueriesConfig.

  // With more than this unread a watcher is told nothing until he has read half of it.
  std::size_t unread_max = 128 * 1024;
};

struct WatchersStatistics {
  std::uint64_t told = 0;
  std::uint64_t lost = 0;  // Not told to somebody who did not read.
};

class Watchers final : public TableWatcher {
 public:
  // `queries` must outlive this.
  Watchers(const WatchersConfig& config, const Queries& queries)
      : config_(config), queries_(queries) {}

  // Begins a stream of this user on this connection, in place of one that it has. `table` may be
  // null. Else which limit is reached and what to do, for people.
  base::Result<void, std::string> begin(ConnectionId connection, std::uint32_t uid,
                                        const liblock::protocol::Watch& wish, const State* table);
  void end(ConnectionId connection);
  std::size_t size() const { return watchers_.size(); }

  void applied(const Command& command, const State& state, const Effects& effects) override;
  void departure_caused(const State& state, const Effect& effect) override;
  void departed(const State& state) override;
  void replaced(const State& state) override;
  void on_configuration(Instant now, const evs::ConfigurationChange& change);
  void on_quorum(Instant now, const liblock::protocol::Status& status);

  // How a stream begins, if that is asked for.
  liblock::protocol::QuorumWatched quorum(Instant now,
                                          const liblock::protocol::Status& status) const;

  // An event without the number of a query. One without a kind goes to every watcher.
  struct News {
    std::optional<liblock::protocol::WatchedEvent> kind;
    liblock::protocol::Response event;
  };
  std::vector<News> take_news() { return std::exchange(pending_, {}); }
  std::vector<ConnectionId> interested_in(std::span<const News> news) const;

  // The connection of a watcher.
  class Recipient {
   public:
    virtual ~Recipient() = default;
    virtual bool may_hear(const liblock::protocol::Response& event) const = 0;
    virtual std::size_t unread() const = 0;
    virtual void send(const liblock::protocol::Response& event) = 0;
  };

  // Sends a watcher the events that it wants and may see. If it has too much unread, they are only
  // counted. That must be cheap, because the end of a few sessions can cause thousands of events
  // for each watcher, and the ring waits meanwhile.
  void tell(ConnectionId connection, std::span<const News> news, Recipient& recipient);

  // He has read: what he has missed, if that can be said now.
  std::optional<liblock::protocol::Response> take_gap(ConnectionId connection, std::size_t unread);

  const WatchersStatistics& statistics() const { return statistics_; }

 private:
  struct Watcher {
    std::uint32_t uid = 0;
    liblock::protocol::Watch wish;
    std::uint64_t lost = 0;
    bool resync = false;  // Among what was lost.
  };

  // What a lockspace was when it was told of last.
  struct Known {
    std::uint64_t generation = 0;
    bool recovered = true;

    friend bool operator==(const Known&, const Known&) = default;
  };

  using Names = std::map<dlm::LockName, std::tuple<std::string, std::string, base::Range>>;

  bool wanted(liblock::protocol::WatchedEvent event) const;
  void offer(liblock::protocol::WatchedEvent kind, liblock::protocol::Response event);
  void push(News news);
  void resync();

  std::uint32_t second(Instant now) const;
  std::uint32_t by_the_clock(std::uint32_t second) const;
  void on_changes(std::uint32_t second, const Command& command, const State& state);
  void on_denied(std::uint32_t second, const Command& command, const State& state,
                 const Effects& effects);
  void on_denied(std::uint32_t second, const OperateHttp& command, const State& state,
                 Status status);
  void on_sessions(std::uint32_t second, const State& state, std::span<const Effect> effects);
  void on_lockspaces(std::uint32_t second, const State& state);
  void remember_lockspaces(const State& state);

  WatchersConfig config_;
  const Queries& queries_;
  std::map<ConnectionId, Watcher> watchers_;
  std::uint64_t lockspaces_digest_ = 0;
  std::map<std::string, Known> lockspaces_;
  std::vector<News> pending_;
  bool overflown_ = false;  // Something was left out since the last that was kept.
  WatchersStatistics statistics_;
};

}  // namespace lockd
