#include "lockd/agent/agent.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/os/clocks.h"
#include "evs/net/close.h"
#include "liblock/protocol/codec.h"

namespace lockd {

namespace {

constexpr std::uint64_t kLookMs = 100;
constexpr std::int64_t kBetweenWarnings = std::int64_t{24} * 60 * 60;

// Who says so much at once has more to say: it is read in large portions.
constexpr std::size_t kMuchBytes = 4096;

// Of a lease: a node that has granted no locks for longer is left, if another one does. A
// node knows of its isolation only when a third of the lease is over, so this must be short.
constexpr int kIdlePart = 32;

std::size_t next_write_size(std::size_t pending) {
  return std::min(pending, Link::kWindow);
}

base::Duration now_on_boot_clock() {
  return base::read_clocks().boot;
}

}  // namespace

base::Result<std::unique_ptr<Agent>, std::string> Agent::start(uv_loop_t& loop,
                                                               const AgentConfig& config,
                                                               Log& log) {
  std::unique_ptr<Agent> agent(new Agent(loop, log));
  auto server = ClientServer::open(loop, {config.socket, config.socket_mode}, *agent);
  if (!server) return base::error(server.error());
  agent->server_ = std::move(*server);
  agent->use(config);
  return agent;
}

Agent::Agent(uv_loop_t& loop, Log& log)
    : loop_(loop),
      log_(log),
      state_writer_(loop, log),
      seeker_(loop, log, [this](NodeFound found) { adopt(std::move(found)); }),
      prepare_(new uv_prepare_t),
      timer_(new uv_timer_t) {
  CHECK(uv_prepare_init(&loop_, prepare_) == 0);
  CHECK(uv_timer_init(&loop_, timer_) == 0);
  prepare_->data = timer_->data = this;
  // What all clients have said in a turn of the loop goes out together.
  uv_prepare_start(prepare_, [](uv_prepare_t* handle) {
    auto& self = *static_cast<Agent*>(handle->data);
    if (self.link_) self.flush_link();
  });
  uv_timer_start(
      timer_, [](uv_timer_t* handle) { static_cast<Agent*>(handle->data)->look(); }, kLookMs,
      kLookMs);
}

Agent::~Agent() {
  evs::net::close_and_delete(prepare_);
  evs::net::close_and_delete(timer_);
}

void Agent::use(const AgentConfig& config) {
  config_ = config;
  AgentStart start = start_of(config);
  // What the agent has learned may not be on the disk.
  const bool is_same = start.state.serial == state_.serial;
  if (!is_same) state_ = std::move(start.state);
  use_nodes();
  const bool keeps_renewed =
      is_same && identity_->subject().expires > start.identity->subject().expires;
  use_identity(keeps_renewed ? identity_ : start.identity);
}

// Behind a gateway the members' own addresses are of no use, and must not delay the search.
void Agent::use_nodes() {
  seeker_.require_generation(state_.generation);
  if (state_.members_reachable) return seeker_.set_nodes(state_.members, config_.nodes);
  seeker_.set_nodes(config_.nodes, state_.members);
}

// A link that stands is kept until there is a new one.
void Agent::use_identity(std::shared_ptr<const TlsIdentity> identity) {
  identity_ = std::move(identity);
  seeker_.use(identity_, config_.instance);
  warned_at_ = 0;
  renews_ = link_.has_value();
  seeker_.seek(true, renews_);
}

void Agent::remember(const AgentState& state) {
  if (state == state_) return;
  state_ = state;
  if (!config_.state_file.empty()) state_writer_.write(config_.state_file, state_);
}

// ---- The link ----

void Agent::adopt(NodeFound found) {
  if (link_) let_go_of_link();
  link_ = std::move(found);
  lease_ = link_->node.lease;
  idle_since_.reset();
  renews_ = false;
  link_->carrier->hand_over(*this);
  AgentState state = state_;
  state.generation = link_->node.generation;
  remember(state);
  use_nodes();
  log_.info("connected to a node", {{"node", base::value(link_->node.node)},
                                    {"address", link_->address},
                                    {"grants_locks", link_->carrier->link().serves()},
                                    {"clients", clients_.size()}});
  for (auto& [id, client] : clients_) open_channel(id, client);
  link_->carrier->flush();
  if (link_->members) on(*link_->members);
  if (link_->certificate) on(*link_->certificate);
}

// For another one. Its clients come back to that.
void Agent::let_go_of_link() {
  Link& link = link_->carrier->link();
  link.end("switching to another node");
  while (const auto event = link.poll_event()) on_event(*link_->carrier, *event);
  link_.reset();
}

void Agent::on_event(Carrier&, const LinkEvent& event) {
  std::visit([this](const auto& one) { on(one); }, event);
}

void Agent::on_over(Carrier& carrier, const std::string& why) {
  log_.warning("link lost", {{"address", link_->address}, {"cause", why}});
  // Who has closed the connection may be there again, or only the network was cut for a moment.
  const bool same_first = !carrier.link().silent() && !carrier.link().malformed();
  link_.reset();
  seeker_.seek(same_first, false);
}

void Agent::on(const LinkHello&) {}
void Agent::on(const ChannelOpened&) {}

void Agent::on(const ChannelBytes& bytes) {
  const auto found = channels_.find(bytes.channel);
  if (found == channels_.end()) return;
  Client& client = clients_.at(found->second);
  if (client.gone) return;
  client.responses.pass(bytes.bytes);
  std::size_t taken = 0;
  if (client.to_client.empty()) taken = server_->write(found->second, bytes.bytes);
  link_->carrier->link().make_room(bytes.channel, taken);
  const base::Bytes rest = bytes.bytes.subspan(taken);
  client.to_client.insert(client.to_client.end(), rest.begin(), rest.end());
}

void Agent::on(const ChannelWritable& writable) {
  const auto found = channels_.find(writable.channel);
  if (found != channels_.end()) await_turn(found->second);
}

void Agent::on(const ChannelEnded& ended) {
  const auto found = channels_.find(ended.channel);
  if (found == channels_.end()) return;
  const ConnectionId id = found->second;
  channels_.erase(found);
  Client& client = clients_.at(id);
  client.channel.reset();
  client.closed = true;
  const std::optional<std::string>& cause = link_->carrier->link().over();
  if (cause && !client.gone && client.to_client.empty() &&
      client.responses.is_instance_between_frames()) {
    constexpr std::size_t kCauseBytesMax = 200;
    return refuse(id, "this machine's agent has lost its link to node " +
                          base::to_string(link_->node.node) + " (" +
                          cause->substr(0, kCauseBytesMax) +
                          "), and groups do not move with the agent; enter the group again");
  }
  if (client.gone || client.to_client.empty() || link_->carrier->link().over()) hang_up(id);
}

void Agent::on(const MemberAddresses& members) {
  const auto has_link = [&](const std::vector<std::string>& addresses) {
    return std::ranges::count(addresses, link_->address) > 0;
  };
  if (members.addresses != state_.members)
    log_.info("the addresses of the members have changed",
              {{"addresses", members.addresses.size()}});
  AgentState state = state_;
  state.members = members.addresses;
  state.members_reachable = has_link(members.addresses) || has_link(state_.members);
  remember(state);
  use_nodes();
}

void Agent::on(const RenewedCertificate& certificate) {
  auto renewed =
      renewed_identity(config_.identity, identity_->subject(), certificate.pem, std::time(nullptr));
  if (!renewed) {
    log_.repeated(LogLevel::warning, "a renewed certificate was not used",
                  {{"cause", renewed.error()}});
    return;
  }
  AgentState state = state_;
  state.certificate = certificate.pem;
  remember(state);
  log_.info("the certificate of this agent was renewed");
  use_identity(std::move(*renewed));
}

// ---- The clients ----

void Agent::on_connect(ConnectionId id, const Peer& peer) {
  Client& client = clients_[id];
  client.claim = {peer.uid, peer.gid, peer.pid};
  client.since = now_on_boot_clock();
  if (clients_.size() > kClientsMax) {
    return refuse(id, "this machine's agent has " + std::to_string(kClientsMax) +
                          " clients, which is its limit; close some connections");
  }
  if (link_) open_channel(id, client);
}

void Agent::open_channel(ConnectionId id, Client& client) {
  if (client.closed) return;
  Link& link = link_->carrier->link();
  if (link.over()) return;  // The next one will do.
  client.channel = link.open(client.claim);
  channels_.emplace(*client.channel, id);
  await_turn(id);
}

void Agent::on_bytes(ConnectionId id, base::Bytes bytes) {
  const auto found = clients_.find(id);
  if (found == clients_.end() || found->second.closed) return;
  Client& client = found->second;
  if (bytes.size() >= kMuchBytes) server_->read_much(id);
  const bool is_next = client.channel && client.to_node.empty();
  if (is_next && turns_.empty() && link_has_room())
    bytes = bytes.subspan(link_->carrier->link().write(*client.channel, bytes));
  client.to_node.insert(client.to_node.end(), bytes.begin(), bytes.end());
  const std::size_t most = client.channel ? 0 : kHeldBytesMax;
  if (client.to_node.size() > most) server_->set_reading(id, false);
  if (is_next && !bytes.empty()) await_turn(id);
}

bool Agent::link_has_room() const {
  return link_->carrier->link().unsent().size() < kLinkBacklogMax;
}

void Agent::await_turn(ConnectionId id) {
  turns_.emplace(virtual_time_ + next_write_size(clients_.at(id).to_node.size()), id);
}

void Agent::flush_link() {
  do {
    while (!turns_.empty() && link_has_room()) {
      const auto turn = turns_.extract(turns_.begin());
      const auto client = clients_.find(turn.mapped());
      if (client == clients_.end() || !client->second.channel) continue;
      virtual_time_ += 1 + next_write_size(client->second.to_node.size()) / (turns_.size() + 1);
      send_on(client->first);
    }
    link_->carrier->flush();
  } while (!turns_.empty() && link_has_room());
}

// What waited for room, or for a link.
void Agent::send_on(ConnectionId id) {
  Client& client = clients_.at(id);
  Link& link = link_->carrier->link();
  const std::size_t taken = link.write(*client.channel, client.to_node);
  client.to_node.erase(client.to_node.begin(),
                       client.to_node.begin() + static_cast<std::ptrdiff_t>(taken));
  if (!client.to_node.empty()) return;
  base::Buffer().swap(client.to_node);
  if (!client.gone) return server_->set_reading(id, true);
  link.hang_up(*client.channel, *client.gone);
  channels_.erase(*client.channel);
  clients_.erase(id);
}

void Agent::on_hang_up(ConnectionId id, HangUp how) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  Client& client = found->second;
  if (!client.channel) {
    clients_.erase(found);
    return;
  }
  client.gone = how;
  if (client.to_node.empty()) send_on(id);
}

void Agent::on_writable(ConnectionId id) {
  const auto found = clients_.find(id);
  if (found == clients_.end()) return;
  Client& client = found->second;
  const std::size_t taken = server_->write(id, client.to_client);
  client.to_client.erase(client.to_client.begin(),
                         client.to_client.begin() + static_cast<std::ptrdiff_t>(taken));
  if (client.channel) link_->carrier->link().make_room(*client.channel, taken);
  if (!client.to_client.empty()) return;
  base::Buffer().swap(client.to_client);
  if (client.closed) hang_up(id);
}

void Agent::hang_up(ConnectionId id) {
  server_->close(id);
  clients_.erase(id);
}

// In the words of a daemon: the client prints them.
void Agent::refuse(ConnectionId id, const std::string& why) {
  namespace protocol = liblock::protocol;
  base::Buffer bytes;
  protocol::encode(protocol::Response(protocol::Refused{protocol::Refusal::no_clients, why}),
                   bytes);
  server_->write(id, bytes);
  hang_up(id);
}

// ---- Time ----

void Agent::look() {
  const base::Duration now = now_on_boot_clock();
  watch_certificate(std::time(nullptr));
  if (link_) {
    if (link_->carrier->link().serves()) {
      idle_since_.reset();
      if (!renews_) seeker_.rest();
    } else if (!idle_since_) {
      idle_since_ = now;
    } else if (now - *idle_since_ > lease_ / kIdlePart) {
      seeker_.seek(false, true);
    }
    return;
  }
  const base::Duration patience = std::max<base::Duration>(kPatience, lease_);
  std::vector<ConnectionId> tired;
  for (const auto& [id, client] : clients_) {
    if (!client.closed && now - client.since > patience) tired.push_back(id);
  }
  for (const ConnectionId id : tired) {
    refuse(id, "this machine's agent cannot reach any node of the cluster" +
                   (seeker_.trouble().empty() ? "" : " (" + seeker_.trouble() + ")") +
                   "; see the log of lockd-agent");
  }
}

void Agent::watch_certificate(std::int64_t now) {
  if (now - warned_at_ < kBetweenWarnings) return;
  warned_at_ = now;
  if (const std::string advice = advice_on_end(identity_->subject(), now); !advice.empty())
    log_.warning("the certificate of this agent needs to be renewed", {{"advice", advice}});
}

std::string Agent::status() const {
  if (!link_) {
    return "not connected to a node" + (seeker_.trouble().empty() ? "" : "; " + seeker_.trouble());
  }
  return "connected to node " + base::to_string(link_->node.node) + " at " + link_->address +
         (link_->carrier->link().serves() ? "; " : ", which is not granting locks; ") +
         std::to_string(clients_.size()) + " clients";
}

}  // namespace lockd
