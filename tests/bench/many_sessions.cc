// What sessions cost when there are very many: whole daemons in one process, over a ring that takes
// no time, with clients behind agents. Each client opens a session and takes a lock of its own;
// then one node dies, and its clients go on at the others.
//
//   many_sessions [SESSIONS [NODES]]        100000 and 5
//
// `us` is processor time of all daemons together for each session, `kb` memory of each daemon for
// each, and `longest_ms` the longest time that one input kept one daemon busy.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "liblock/protocol/codec.h"
#include "lockd/daemon.h"

namespace {

using namespace std::chrono_literals;
namespace protocol = liblock::protocol;
using Clock = std::chrono::steady_clock;

double milliseconds(Clock::duration time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

double resident_kb() {
  std::ifstream status("/proc/self/status");
  for (std::string line; std::getline(status, line);) {
    if (line.starts_with("VmRSS:")) return std::atof(line.c_str() + 6);
  }
  return 0;
}

// A client of which only the daemon's view is there.
struct Client {
  std::size_t node = 0;
  protocol::Welcome welcome;
  bool welcomed = false;
  bool granted = false;
};

class Cluster {
 public:
  explicit Cluster(std::size_t nodes) : nodes_(nodes) {
    for (std::uint32_t id = 1; id <= nodes; ++id) {
      config_.nodes.push_back({base::NodeId{id}, 1, false});
    }
    config_.reads = lockd::kNewestFormat;
    for (std::size_t i = 0; i < nodes; ++i) start(i);
    form();
    while (!granting()) pass(100ms);
  }

  void connect(std::size_t client, std::size_t node, bool again) {
    if (clients_.size() <= client) clients_.resize(client + 1);
    Client& own = clients_[client];
    own.node = node;
    own.welcomed = false;
    const lockd::ConnectionId id{client + 1 + (again ? clients_.size() : 0)};
    busy(node, [&](lockd::Daemon& daemon) {
      daemon.handle_connect(
          now_, id, lockd::peer_behind("machine " + std::to_string(client / 1000), 1000, 4711));
    });
    protocol::Hello hello;
    hello.kind = again ? protocol::HelloKind::resume : protocol::HelloKind::open;
    hello.command = "a job";
    hello.stamp = now_;
    if (again) hello.resume = {own.welcome.session, own.welcome.secret, own.welcome.generation};
    say(node, id, hello);
  }

  void lock(std::size_t client) {
    protocol::Acquire acquire;
    acquire.request = base::RequestId{1};
    acquire.stamp = now_;
    acquire.lockspace = "default";
    acquire.resource = "lock " + std::to_string(client);
    say(clients_[client].node, lockd::ConnectionId{client + 1}, acquire);
  }

  void kill_last() {
    nodes_.back().daemon.reset();
    nodes_.pop_back();
    form();
  }

  // Until nothing more happens without time.
  void settle() {
    for (bool more = true; more;) {
      more = false;
      for (std::size_t i = 0; i < nodes_.size(); ++i) more = turn(i) || more;
    }
  }

  void pass(base::Duration time) {
    now_ = now_ + time;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      const auto due = nodes_[i].daemon->next_timeout();
      if (due && *due <= now_.boot) busy(i, [&](auto& daemon) { daemon.handle_timeout(now_); });
    }
    settle();
  }

  bool granting() const {
    return std::ranges::all_of(nodes_, [](const Node& node) {
      const lockd::State* table = node.daemon->replica().table();
      return table != nullptr && table->format() == lockd::kNewestFormat && !table->cold();
    });
  }

  std::size_t size() const { return nodes_.size(); }
  const std::vector<Client>& clients() const { return clients_; }

  // Since the last call: of all daemons, and the longest that one input took.
  std::pair<double, double> spent_ms() {
    return {milliseconds(std::exchange(spent_, {})), milliseconds(std::exchange(longest_, {}))};
  }

 private:
  struct Node {
    std::unique_ptr<lockd::Daemon> daemon;
    base::Processor self;
    std::optional<lockd::Record> record;
    evs::TokenEvidence evidence;
  };

  template <typename Work>
  void busy(std::size_t node, Work work) {
    const auto begin = Clock::now();
    work(*nodes_[node].daemon);
    const auto time = Clock::now() - begin;
    spent_ += time;
    longest_ = std::max(longest_, time);
  }

  void start(std::size_t index) {
    Node& node = nodes_[index];
    lockd::ReplicaConfig config = config_;
    config.self = config.nodes[index].id;
    node.self = {config.self, base::Incarnation{1 + index}};
    node.record = lockd::initial_record(config.cluster, {}, config.self);
    const auto draw = [this] {
      lockd::Secret secret;
      for (std::byte& byte : secret.bits) byte = static_cast<std::byte>(++drawn_ * 167 >> 3 & 0xff);
      return secret;
    };
    node.daemon = std::make_unique<lockd::Daemon>(lockd::DaemonConfig::from(config), node.self,
                                                  node.record, draw);
  }

  void form() {
    evs::Configuration regular;
    for (const Node& node : nodes_) regular.members.push_back(node.self);
    regular.id = {++rings_, regular.members.front().node, rings_};
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      evs::ConfigurationChange change;
      if (ring_) {
        change.configuration = regular;
        change.configuration.kind = evs::ConfigurationKind::transitional;
        change.configuration.id.nonce += 1'000'000;
        std::ranges::set_difference(ring_->members, regular.members,
                                    std::back_inserter(change.departed));
        change.last_token = now_;
        busy(i, [&](auto& daemon) { daemon.handle_event(now_, change); });
      }
      evs::ConfigurationChange next;
      next.configuration = regular;
      if (!ring_) next.joined = regular.members;
      next.last_token = now_;
      nodes_[i].evidence = {regular.id, now_, now_, true};
      busy(i, [&](auto& daemon) { daemon.handle_event(now_, next); });
    }
    ring_ = regular;
    settle();
  }

  void say(std::size_t node, lockd::ConnectionId id, const protocol::Request& request) {
    base::Buffer bytes;
    protocol::encode(request, bytes);
    busy(node, [&](auto& daemon) { daemon.handle_bytes(now_, id, bytes); });
  }

  bool turn(std::size_t index) {
    Node& node = nodes_[index];
    bool more = false;
    node.evidence = {ring_->id, now_, now_, true};
    busy(index, [&](auto& daemon) { daemon.handle_evidence(now_, &node.evidence); });
    for (;;) {
      std::optional<lockd::Outgoing> message;
      busy(index, [&](auto& daemon) {
        message = daemon.poll_multicast(evs::Config().send_queue_bytes_max);
      });
      if (!message) break;
      more = true;
      const evs::Delivery delivery{node.self, ring_->id,        ++sequence_,
                                   0,         message->service, message->payload};
      for (std::size_t i = 0; i < nodes_.size(); ++i) {
        busy(i, [&](auto& daemon) { daemon.handle_event(now_, delivery); });
      }
    }
    if (auto write = node.daemon->poll_record_write()) {
      more = true;
      node.record = write->record;
      busy(index, [&](auto& daemon) { daemon.handle_record_written(now_, write->id, true); });
    }
    for (;;) {
      std::optional<lockd::ClientOutput> output;
      busy(index, [&](auto& daemon) { output = daemon.poll_output(); });
      if (!output) break;
      const bool is_welcome = hear(output->connection, output->bytes);
      if (!output->close) node.daemon->handle_written(output->connection, output->bytes.size());
      if (is_welcome) {
        more = true;
        say(index, output->connection, protocol::Capabilities{.knows_leases = true});
      }
    }
    while (node.daemon->poll_event()) {
    }
    CHECK(!node.daemon->failure());
    return more;
  }

  // Returns whether the bytes contain a WELCOME.
  bool hear(lockd::ConnectionId connection, base::Bytes bytes) {
    bool is_welcome = false;
    protocol::FrameCutter cutter(protocol::kResponseBytesMax);
    cutter.append(bytes);
    Client& client = clients_[(static_cast<std::size_t>(connection) - 1) % clients_.size()];
    while (const auto content = *cutter.next()) {
      const auto response = protocol::decode_response(*content);
      CHECK(response.has_value());
      if (const auto* refused = std::get_if<protocol::Refused>(&*response)) {
        std::fprintf(stderr, "refused: %s\n", refused->advice.c_str());
        std::exit(1);
      }
      if (const auto* welcome = std::get_if<protocol::Welcome>(&*response)) {
        client.welcome = *welcome;
        client.welcomed = is_welcome = true;
      }
      const auto* reply = std::get_if<protocol::Reply>(&*response);
      if (reply != nullptr && reply->answer == protocol::Answer::granted) client.granted = true;
    }
    return is_welcome;
  }

  lockd::ReplicaConfig config_;
  std::vector<Node> nodes_;
  std::vector<Client> clients_;
  std::optional<evs::Configuration> ring_;
  base::Instant now_{1000s, 900s};
  std::uint64_t rings_ = 0;
  std::uint64_t sequence_ = 0;
  std::uint64_t drawn_ = 0;
  Clock::duration spent_{};
  Clock::duration longest_{};
};

void tell(const char* what, std::size_t sessions, Cluster& cluster) {
  const auto [spent, longest] = cluster.spent_ms();
  std::printf("RESULT %s sessions=%zu us=%.1f longest_ms=%.1f\n", what, sessions,
              1000 * spent / static_cast<double>(sessions), longest);
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  const std::size_t sessions = argc > 1 ? std::strtoull(argv[1], nullptr, 10) : 100'000;
  Cluster cluster(argc > 2 ? std::strtoull(argv[2], nullptr, 10) : 5);
  const std::size_t nodes = cluster.size();
  const double before = resident_kb();
  cluster.spent_ms();

  // As many at once as a busy daemon hears of in one turn of its loop.
  constexpr std::size_t kTogether = 100;
  const auto each = [&](auto act, std::size_t from) {
    for (std::size_t i = from; i < sessions; ++i) {
      act(i);
      if (i % kTogether == kTogether - 1) cluster.settle();
    }
    cluster.settle();
  };
  each([&](std::size_t i) { cluster.connect(i, i * nodes / sessions, false); }, 0);
  CHECK(std::ranges::all_of(cluster.clients(), &Client::welcomed));
  tell("open", sessions, cluster);
  each([&](std::size_t i) { cluster.lock(i); }, 0);
  CHECK(std::ranges::all_of(cluster.clients(), &Client::granted));
  tell("lock", sessions, cluster);
  std::printf("RESULT memory sessions=%zu kb=%.2f\n", sessions,
              (resident_kb() - before) / static_cast<double>(sessions * nodes));

  cluster.kill_last();
  while (!cluster.granting()) cluster.pass(10ms);
  tell("node_dies", sessions, cluster);
  const std::size_t first = sessions * (nodes - 1) / nodes;
  each([&](std::size_t i) { cluster.connect(i, i % (nodes - 1), true); }, first);
  CHECK(std::ranges::all_of(cluster.clients(), &Client::welcomed));
  tell("resume", sessions - first, cluster);
  return 0;
}
