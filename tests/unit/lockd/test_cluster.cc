#include "tests/unit/lockd/test_cluster.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/check.h"

namespace lockd::test {

namespace {

protocol::Stamp stamp_of(Instant now) {
  return now;
}

protocol::Capabilities capabilities_of(const Library& library, base::RequestId last) {
  return {last, library.caches, library.borrows, true, library.lease};
}

}  // namespace

protocol::GroupEnter group_enter(const base::GroupKey& group, std::uint32_t pid,
                                 const std::string& name, base::MemberRole role,
                                 const base::CopyId& copy) {
  return {1, group, pid, name, role, copy};
}

// ---- Client ----

void Client::send(const protocol::Request& request) {
  std::visit(
      [this]<typename Message>(const Message& message) {
        if constexpr (std::is_base_of_v<protocol::AskedHeader, Message>) {
          highest_sent_ = std::max(highest_sent_, message.request);
        }
      },
      request);
  base::Buffer bytes;
  protocol::encode(request, bytes);
  send_bytes(bytes);
}

void Client::send_bytes(base::Bytes bytes) {
  if (closed) return;
  cluster_.daemon(node_).handle_bytes(cluster_.now, connection_, bytes);
  cluster_.settle();
}

void Client::hang_up(HangUp how) {
  if (closed) return;
  closed = true;
  cluster_.daemon(node_).handle_hang_up(cluster_.now, connection_, how);
  cluster_.settle();
}

void Client::hello(protocol::HelloKind kind) {
  protocol::Hello hello;
  hello.kind = kind;
  hello.instance = instance_;
  hello.command = "a test";
  expects_session_ = kind == protocol::HelloKind::open;
  hello.stamp = stamp_of(cluster_.now);
  send(hello);
}

void Client::resume(const protocol::Welcome& welcome) {
  protocol::Hello hello;
  hello.kind = protocol::HelloKind::resume;
  hello.instance = instance_;
  hello.stamp = stamp_of(cluster_.now);
  hello.resume = {welcome.session, welcome.secret, welcome.generation};
  expects_session_ = true;
  send(hello);
}

// The library counts the requests of all connections of its session.
base::Buffer Client::introduction() const {
  base::RequestId last = last_request;
  for (const auto& client : cluster_.clients_) {
    if (client->session_ == session_) last = std::max(last, client->highest_sent_);
  }
  base::Buffer bytes;
  protocol::encode(protocol::ProcessId{pid}, bytes);
  protocol::encode(capabilities_of(library, last), bytes);
  return bytes;
}

void Client::introduce() {
  send_bytes(introduction());
}

base::RequestId Client::acquire(const std::string& resource, bool no_queue) {
  last_request = base::RequestId{base::value(last_request) + 1};
  protocol::Acquire acquire;
  acquire.request = last_request;
  acquire.acknowledged = acknowledged;
  acquire.stamp = stamp_of(cluster_.now);
  acquire.flags = no_queue ? base::lock_flag::no_queue : 0;
  acquire.lockspace = "default";
  acquire.resource = resource;
  send(acquire);
  return acquire.request;
}

base::RequestId Client::release(base::RequestId lock, base::Token token) {
  last_request = base::RequestId{base::value(last_request) + 1};
  send(protocol::Release{last_request, acknowledged, stamp_of(cluster_.now), lock, token});
  return last_request;
}

base::RequestId Client::cancel(base::RequestId lock) {
  last_request = base::RequestId{base::value(last_request) + 1};
  send(protocol::Cancel{last_request, acknowledged, stamp_of(cluster_.now), lock});
  return last_request;
}

void Client::keepalive() {
  send(protocol::Keepalive{acknowledged, stamp_of(cluster_.now)});
}

std::optional<protocol::Reply> Client::answer(base::RequestId request) {
  for (auto it = received.begin(); it != received.end(); ++it) {
    const auto* reply = std::get_if<protocol::Reply>(&*it);
    if (reply == nullptr || reply->request != request) continue;
    const protocol::Reply found = *reply;
    received.erase(it);
    return found;
  }
  return std::nullopt;
}

void Client::take(base::Bytes bytes) {
  cutter_.append(bytes);
  for (;;) {
    auto content = cutter_.next();
    CHECK(content.has_value());
    if (!content->has_value()) return;
    auto response = protocol::decode_response(**content);
    CHECK(response.has_value());
    if (std::holds_alternative<protocol::EvsWelcome>(*response))
      cutter_.set_content_max(protocol::kEvsFrameBytesMax);
    if (const auto* welcome = std::get_if<protocol::Welcome>(&*response);
        welcome != nullptr && expects_session_) {
      session_ = welcome->session;
      is_introduction_due_ = answers_welcome;
    }
    received.push_back(std::move(*response));
  }
}

// ---- Cluster ----

Cluster::Cluster(std::size_t nodes, bool witness_last, Format reads, std::uint64_t token_range) {
  config_.token_range = token_range;
  config_.reads = reads;
  for (std::size_t i = 0; i < nodes; ++i) {
    config_.nodes.push_back(
        {base::NodeId{static_cast<std::uint32_t>(i + 1)}, 1, witness_last && i + 1 == nodes});
  }
  nodes_.resize(nodes);
  for (std::size_t i = 0; i < nodes; ++i) {
    nodes_[i].record = initial_record(config_.cluster, {}, config_.nodes[i].id);
    for (base::Buffer& file : nodes_[i].hold_files) file.assign_range(kEndOfHolds);
    start(i);
  }
}

void Cluster::limit_looks(std::size_t looks) {
  config_.state_limits.looks = looks;
  for (std::size_t node = 0; node < nodes_.size(); ++node) start(node);
}

void Cluster::start(std::size_t index, base::Bytes saved_table) {
  Node& node = nodes_[index];
  ReplicaConfig config = config_;
  config.self = config_.nodes[index].id;
  if (configure) configure(index, config);
  node.self = {config.self, base::Incarnation{++last_incarnation_}};
  const auto draw_secret = [this] {
    Secret secret;
    for (std::byte& byte : secret.bits) byte = static_cast<std::byte>(random_.below(256));
    return secret;
  };
  DaemonConfig settings = DaemonConfig::from(config);
  if (notes_of) settings.sessions.notes = notes_of(index);
  if (copy_notes_of) settings.sessions.copy_notes = copy_notes_of(index);
  settings.sessions.rights.new_places = [this](ConnectionId connection) {
    return places[connection] = std::make_shared<protocol::LentPlaces>();
  };
  settings.sessions.new_trays = [this](ConnectionId connection) {
    return trays[connection] = gives_trays ? std::make_shared<protocol::Trays>() : nullptr;
  };
  settings.queries.clock_set = settings.watchers.clock_set = [this] { return clock_set; };
  settings.queries.more_counters = [this](auto& counters) {
    for (std::size_t i = 0; i < more_counters; ++i)
      counters.push_back({"of_node_" + std::to_string(i), i});
  };
  node.daemon = std::make_unique<Daemon>(settings, node.self, node.record, draw_secret);
  set_wall_clock(index);
  node.hold_write.reset();
  node.daemon->read_holds(now, {node.hold_files[0], node.hold_files[1]});
  if (!saved_table.empty()) CHECK(node.daemon->restore(saved_table).has_value());
  node.ring.reset();
  node.operational = false;
  form({index});
}

void Cluster::set_wall_clock(std::size_t node) {
  daemon(node).set_wall_clock(now,
                              std::chrono::floor<base::WallTime>(now.boot) + clock_errors[node]);
}

bool Cluster::finish_hold_write(std::size_t index) {
  Node& node = nodes_[index];
  const std::optional<HoldWrite> write = std::exchange(node.hold_write, std::nullopt);
  if (!write) return false;
  base::Buffer& file = node.hold_files.at(write->file);
  file.resize(std::max(file.size(), write->offset + write->bytes.size()));
  std::ranges::copy(write->bytes, file.begin() + static_cast<std::ptrdiff_t>(write->offset));
  node.daemon->handle_holds_written(now);
  return true;
}

base::Buffer Cluster::stop(std::size_t index) {
  Node& node = nodes_[index];
  break_ring(index);
  node.daemon->finish();
  while (const auto write = node.daemon->poll_record_write()) {
    node.record = write->record;
    node.daemon->handle_record_written(now, write->id, true);
  }
  base::Buffer saved = node.daemon->replica().save().value();
  kill(index);
  return saved;
}

void Cluster::kill(std::size_t index) {
  for (const auto& client : clients_) {
    if (client->node() == index) client->closed = true;
  }
  nodes_[index].daemon.reset();
  nodes_[index].operational = false;
}

void Cluster::form_all() {
  std::vector<std::size_t> all;
  for (std::size_t i = 0; i < nodes_.size(); ++i) {
    if (nodes_[i].daemon) all.push_back(i);
  }
  form(all);
}

void Cluster::form(const std::vector<std::size_t>& indices) {
  if (indices.empty()) return;
  evs::Configuration regular;
  for (const std::size_t index : indices) regular.members.push_back(nodes_[index].self);
  std::sort(regular.members.begin(), regular.members.end());
  regular.id = {++last_nonce_, regular.members.front().node, last_nonce_};

  // Those that come from one ring go together.
  std::map<base::RingId, std::vector<base::Processor>> together;
  for (const std::size_t index : indices) {
    if (nodes_[index].ring) together[nodes_[index].ring->id].push_back(nodes_[index].self);
  }
  for (const std::size_t index : indices) {
    Node& node = nodes_[index];
    evs::ConfigurationChange to;
    to.configuration = regular;
    to.last_token = now;
    std::vector<base::Processor> with = {node.self};
    if (node.ring) {
      with = together[node.ring->id];
      std::sort(with.begin(), with.end());
      evs::ConfigurationChange from;
      // The id is the same for all that go together.
      const base::RingId id{node.ring->id.sequence, with.front().node,
                            regular.id.nonce << 32 | node.ring->id.nonce};
      from.configuration = {evs::ConfigurationKind::transitional, id, with};
      std::set_difference(node.ring->members.begin(), node.ring->members.end(), with.begin(),
                          with.end(), std::back_inserter(from.departed));
      from.last_token = node.last_token;
      node.daemon->handle_event(now, from);
    }
    std::set_difference(regular.members.begin(), regular.members.end(), with.begin(), with.end(),
                        std::back_inserter(to.joined));
    node.ring = regular;
    node.operational = true;
    node.last_token = now;
    node.evidence = {regular.id, now, {}, false};
    node.daemon->handle_event(now, to);
  }
  settle();
}

void Cluster::break_ring(std::size_t index) {
  Node& node = nodes_[index];
  evs::ConfigurationChange from;
  from.configuration = {evs::ConfigurationKind::transitional,
                        {++last_nonce_, node.self.node, last_nonce_},
                        {node.self}};
  for (const base::Processor& member : node.ring->members) {
    if (member != node.self) from.departed.push_back(member);
  }
  from.last_token = node.last_token;
  node.operational = false;
  node.ring = from.configuration;
  node.daemon->handle_event(now, from);
  settle();
}

void Cluster::break_ring_while_sending(std::size_t index) {
  Node& node = nodes_[index];
  std::vector<evs::Delivery> sent;
  while (const auto message = node.daemon->poll_multicast(evs::Config().send_queue_bytes_max)) {
    sent.push_back({node.self, node.ring->id, ++sequences_[node.ring->id], 0, message->service,
                    message->payload});
  }
  CHECK(!sent.empty());
  break_ring(index);
  for (const evs::Delivery& delivery : sent) node.daemon->handle_event(now, delivery);
}

Client& Cluster::connect(std::size_t node, std::uint32_t uid, std::uint8_t process) {
  return connect(node, Peer{uid, uid, 4711}, process);
}

Client& Cluster::connect(std::size_t node, const Peer& peer, std::uint8_t process) {
  const ConnectionId id{++last_connection_};
  clients_.push_back(std::make_unique<Client>(*this, node, id, process, peer.pid));
  daemon(node).handle_connect(now, id, peer);
  settle();
  return *clients_.back();
}

Client& Cluster::open(std::size_t node, std::uint32_t uid, std::uint8_t process,
                      const Library& library) {
  Client& client = connect(node, uid, process);
  client.library = library;
  client.hello();
  return client;
}

void Cluster::set_rules(const std::vector<base::AccessRule>& rules) {
  protocol::ChangeMember wish;
  wish.change = protocol::MemberChange::set_rules;
  wish.rules = rules;
  Client& root = connect(0, 0);
  root.hello(protocol::HelloKind::query);
  for (int turns = 0; turns < 100; ++turns) {
    root.send(wish);
    const auto answer = root.next<protocol::ChangeAnswer>();
    CHECK(answer && answer->outcome != protocol::ChangeOutcome::refused);
    if (answer->outcome == protocol::ChangeOutcome::done) return;
    if (daemon(0).poll_new_ring()) form_all();
    pass(10ms);
  }
  CHECK(false);
}

// The driver's loop for one node. True if anything was sent or written.
bool Cluster::turn(std::size_t index) {
  Node& node = nodes_[index];
  if (!node.daemon || standing_still.contains(index)) return false;
  bool busy = false;
  if (node.operational && token_moves) {
    node.last_token = now;
    node.evidence = {node.ring->id, now, now, true};
  }
  node.daemon->handle_evidence(now, node.operational ? &node.evidence : nullptr);
  while (node.operational && !unheard.contains(index)) {
    const auto message = node.daemon->poll_multicast(send_room);
    if (!message) break;
    busy = true;
    const evs::Delivery delivery{node.self, node.ring->id,    ++sequences_[node.ring->id],
                                 0,         message->service, message->payload};
    for (Node& other : nodes_) {
      if (other.daemon && other.operational && other.ring->id == node.ring->id) {
        other.daemon->handle_event(now, delivery);
      }
    }
  }
  if (auto write = disks_write ? node.daemon->poll_record_write() : std::nullopt) {
    busy = true;
    node.record = write->record;
    node.daemon->handle_record_written(now, write->id, true);
  }
  if (auto write = node.daemon->poll_hold_write()) {
    CHECK(!node.hold_write);
    node.hold_write = std::move(write);
  }
  if (!slow_hold_disks.contains(index)) busy = finish_hold_write(index) || busy;
  while (const auto output = node.daemon->poll_output()) {
    const auto client = std::find_if(clients_.begin(), clients_.end(), [&](const auto& one) {
      return one->connection() == output->connection;
    });
    CHECK(client != clients_.end());
    if ((*client)->reads) (*client)->take(output->bytes);
    if (output->close) {
      (*client)->closed = true;
    } else if ((*client)->reads) {
      node.daemon->handle_written(output->connection, output->bytes.size());
      busy = busy || node.daemon->waits_for_readers();
      if (std::exchange((*client)->is_introduction_due_, false)) {
        node.daemon->handle_bytes(now, (*client)->connection(), (*client)->introduction());
        busy = true;
      }
    }
  }
  while (auto event = node.daemon->poll_event()) events.push_back(std::move(*event));
  CHECK(!node.daemon->failure());
  node.daemon->check_invariants();
  return busy;
}

void Cluster::settle() {
  bool busy = true;
  for (int rounds = 0; busy; ++rounds) {
    CHECK(rounds < 10000);
    busy = false;
    for (std::size_t i = 0; i < nodes_.size(); ++i) busy = turn(i) || busy;
  }
}

void Cluster::pass(base::Duration time) {
  const base::Duration step = 10ms;
  for (base::Duration passed{0}; passed < time; passed += step) {
    now = now + std::min(step, time - passed);
    for (Node& node : nodes_) {
      if (!node.daemon) continue;
      const auto due = node.daemon->next_timeout();
      if (due && *due <= now.boot) node.daemon->handle_timeout(now);
    }
    settle();
  }
}

}  // namespace lockd::test
