// Whole daemons over a ring that never fails by itself: messages are delivered safe, to all, in one
// order, and configurations change when the test says so. Time moves when the test says so.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/random.h"
#include "evs/config.h"
#include "liblock/protocol/codec.h"
#include "lockd/daemon.h"

namespace lockd::test {

namespace protocol = liblock::protocol;
using namespace std::chrono_literals;

class Cluster;

// What a client's library announces after each Welcome.
struct Library {
  bool caches = false;
  bool borrows = false;
  protocol::WantedLease lease{};
};

// The request with which the library enters a group. A member with a state needs a copy id.
protocol::GroupEnter group_enter(const base::GroupKey& group, std::uint32_t pid,
                                 const std::string& name,
                                 base::MemberRole role = base::MemberRole::stateless,
                                 const base::CopyId& copy = {});

// A client as the wire sees it: it sends what the test says and keeps what comes. After hello() or
// resume(), it also answers the Welcome of a session as the library does.
class Client {
 public:
  Client(Cluster& cluster, std::size_t node, ConnectionId connection, std::uint8_t process,
         std::uint32_t process_id)
      : pid(process_id), cluster_(cluster), node_(node), connection_(connection) {
    instance_.fill(static_cast<std::byte>(process));
  }

  void send(const protocol::Request& request);
  void send_bytes(base::Bytes bytes);

  // Everybody that had the socket has closed it, or the connection is found broken.
  void hang_up(HangUp how = HangUp::closed_by_client);

  // Messages of the protocol, with the current time as the stamp.
  void hello(protocol::HelloKind kind = protocol::HelloKind::open);
  void resume(const protocol::Welcome& welcome);
  base::RequestId acquire(const std::string& resource, bool no_queue = false);
  base::RequestId release(base::RequestId acquire, base::Token token);
  base::RequestId cancel(base::RequestId acquire);
  void keepalive();

  // Sends ProcessId and Capabilities. A test calls it only if `answers_welcome` is false.
  void introduce();

  // The next response of this type, and those before it are gone; none if there is none.
  template <typename Message>
  std::optional<Message> next() {
    while (!received.empty()) {
      protocol::Response first = std::move(received.front());
      received.pop_front();
      if (auto* wanted = std::get_if<Message>(&first)) return std::move(*wanted);
    }
    return std::nullopt;
  }

  // The answer to this request, if it came.
  std::optional<protocol::Reply> answer(base::RequestId request);

  void take(base::Bytes bytes);

  std::deque<protocol::Response> received;
  bool closed = false;

  // Takes nothing from its socket while false.
  bool reads = true;

  Library library;
  std::uint32_t pid;  // It differs from the peer's if the connection is forwarded.

  // Set this to false for a client that does not read its Welcome at once.
  bool answers_welcome = true;

  base::RequestId last_request{};
  base::RequestId acknowledged{};

  ConnectionId connection() const { return connection_; }
  std::size_t node() const { return node_; }

 private:
  friend class Cluster;

  base::Buffer introduction() const;

  Cluster& cluster_;
  std::size_t node_;
  ConnectionId connection_;
  protocol::Instance instance_{};
  bool expects_session_ = false;
  bool is_introduction_due_ = false;
  SessionId session_{};
  base::RequestId highest_sent_{};
  protocol::FrameCutter cutter_{protocol::kResponseBytesMax};
};

class Cluster {
 public:
  std::int32_t clock_set = 0;     // By so many seconds, on all nodes.
  std::size_t more_counters = 0;  // So many that grow with the cluster.
  std::map<ConnectionId, std::shared_ptr<protocol::LentPlaces>> places;
  std::map<ConnectionId, std::shared_ptr<protocol::Trays>> trays;
  bool gives_trays = false;

  // Changes the configuration of a node at each later start.
  std::function<void(std::size_t node, ReplicaConfig&)> configure;
  std::function<std::shared_ptr<NoteStore>(std::size_t node)> notes_of;
  std::function<std::shared_ptr<NoteStore>(std::size_t node)> copy_notes_of;

  explicit Cluster(std::size_t nodes, bool witness_last = false, Format reads = kNewestFormat,
                   std::uint64_t token_range = ReplicaConfig().token_range);

  // Starts a node's daemon, anew if it ran: with the record that it wrote last and another
  // incarnation.
  void start(std::size_t node, base::Bytes saved_table = {});

  // Stops the daemon in order, and returns the table that it saves.
  base::Buffer stop(std::size_t node);

  // Starts all daemons anew, with so few looks for deadlocks in one command.
  void limit_looks(std::size_t looks);

  // The daemon is gone without a word.
  void kill(std::size_t node);

  // One regular configuration of these nodes, after the transitional ones; others keep theirs.
  void form(const std::vector<std::size_t>& nodes);
  void form_all();

  // The node's ring breaks without another one: it is alone in a transitional configuration.
  void break_ring(std::size_t node);

  // The same, after the ring has taken what the node wants to send. Only the node itself delivers
  // it, in the transitional configuration.
  void break_ring_while_sending(std::size_t node);

  // A client of a node. It lives as long as the cluster.
  Client& connect(std::size_t node, std::uint32_t uid = 1000, std::uint8_t process = 1);

  Client& connect(std::size_t node, const Peer& peer, std::uint8_t process = 1);

  // Connects and opens a session.
  Client& open(std::size_t node, std::uint32_t uid = 1000, std::uint8_t process = 1,
               const Library& library = {});

  // Root changes who may do what, at the first node: the ring forms anew for it.
  void set_rules(const std::vector<base::AccessRule>& rules);

  // Carries everything on until nothing more happens without time.
  void settle();

  // Lets time pass in small steps, timeouts and all.
  void pass(base::Duration time);

  Daemon& daemon(std::size_t node) { return *nodes_.at(node).daemon; }
  Record& record(std::size_t node) { return nodes_.at(node).record.value(); }
  const ReplicaConfig& config() const { return config_; }

  // The ring moves its token: evidence is renewed. Stops when false.
  bool token_moves = true;

  // What the ring delivers to these nodes lies there until they go on.
  std::set<std::size_t> standing_still;

  // Records are written while this is true.
  bool disks_write = true;

  // At these nodes, a write of minimum holds ends only with finish_hold_write().
  std::set<std::size_t> slow_hold_disks;
  bool finish_hold_write(std::size_t node);
  base::Buffer& hold_file(std::size_t node, std::size_t file) {
    return nodes_.at(node).hold_files.at(file);
  }

  // A daemon reads its wall clock when it starts, and in set_wall_clock(). A clock without an error
  // shows the boot time.
  std::map<std::size_t, base::WallTime> clock_errors;
  void set_wall_clock(std::size_t node);

  // With less room than a chunk needs, a load does not finish.
  std::size_t send_room = evs::Config().send_queue_bytes_max;

  // The ring takes no message from these nodes.
  std::set<std::size_t> unheard;

  Instant now{1000s, 900s};
  std::vector<DaemonEvent> events;

 private:
  friend class Client;

  struct Node {
    std::unique_ptr<Daemon> daemon;
    base::Processor self;
    std::optional<Record> record;
    std::array<base::Buffer, kHoldFiles> hold_files;
    std::optional<HoldWrite> hold_write;
    std::optional<evs::Configuration> ring;
    bool operational = false;
    Instant last_token;
    std::uint64_t sequence = 0;
    evs::TokenEvidence evidence;
  };

  bool turn(std::size_t node);

  ReplicaConfig config_;
  std::vector<Node> nodes_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::uint64_t last_nonce_ = 0;
  std::uint64_t last_incarnation_ = 0;
  std::uint64_t last_connection_ = 0;
  std::map<base::RingId, std::uint64_t> sequences_;
  base::Random random_{7};
};

}  // namespace lockd::test
