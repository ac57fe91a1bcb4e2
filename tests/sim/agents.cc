// Machines outside the ring: their clients reach a daemon through a link with the real ends
// (lockd/agent_link/link.h). Links are cut, and agents die and come back at another node. All that
// is drawn here comes from a stream of its own, so that runs without agents stay as they are.
#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "tests/sim/world.h"

namespace sim {

using lockd::HangUp;
using std::chrono::microseconds;
using std::chrono::milliseconds;

void World::begin_agents() {
  agents_.resize(options_.agents);
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    agents_[i].node = i % serving();
    queue_.push(now_ + milliseconds(1), Happening::agent_links, i);
  }
  schedule_agent_fault();
}

void World::schedule_agent_fault() {
  const Duration mean = options_.agent_fault_every;
  if (mean > Duration(0))
    queue_.push(now_ + agents_random_.between(Duration(0), 2 * mean), Happening::agent_fault, 0);
}

// To the first node that takes it, beginning with the one that it had.
void World::link_agent(std::size_t index) {
  Agent& agent = agents_[index];
  if (agent.link) return;
  for (std::size_t i = 0; i < serving() && !accepts_connections(agent.node); ++i)
    agent.node = (agent.node + 1) % serving();
  if (!accepts_connections(agent.node)) {
    queue_.push(now_ + milliseconds(50), Happening::agent_links, index);
    return;
  }
  coverage_.add("agents.links");
  const std::uint64_t number = ++links_made_;
  agent.link = number;
  AgentLink& link = links_[number];
  link.agent = index;
  link.node = agent.node;
  link.agent_end.emplace(lockd::Link::Side::agent,
                         lockd::LinkHello{lockd::kLinkVersion, "", {}, {}, false}, now_);
  link.node_end.emplace(
      lockd::Link::Side::node,
      lockd::LinkHello{lockd::kLinkVersion, "", node_id(agent.node), options_.lease, true}, now_);
  carry(number);
  look_at_link(number);
}

// What both ends have to say, on its way.
void World::carry(std::uint64_t number) {
  AgentLink& link = links_.at(number);
  const auto send = [&](std::optional<lockd::Link>& from, Duration& last, Happening what,
                        std::size_t to) {
    if (!from || from->unsent().empty()) return;
    const base::Bytes bytes = from->unsent();
    last = std::max(last + Duration(1),
                    now_ + agents_random_.between(microseconds(20), microseconds(2000)));
    queue_.push(last, what, to, number, base::Buffer(bytes.begin(), bytes.end()));
    from->sent(bytes.size());
  };
  send(link.agent_end, link.last_to_node, Happening::link_bytes, link.node);
  send(link.node_end, link.last_to_agent, Happening::agent_bytes, link.agent);
}

// The ends look whether the other one is there.
void World::look_at_link(std::uint64_t number) {
  const auto found = links_.find(number);
  if (found == links_.end()) return;
  AgentLink& link = found->second;
  if (link.agent_end) link.agent_end->handle_timeout(now_);
  if (link.node_end && !machines_[link.node]->paused) link.node_end->handle_timeout(now_);
  carry(number);
  if (link.agent_end && link.agent_end->over())
    queue_.push(now_, Happening::agent_cut, link.agent, number);
  if (link.node_end && link.node_end->over())
    queue_.push(now_, Happening::link_ends, link.node, number);
  queue_.push(now_ + options_.lease / lockd::Link::kLooksInLease, Happening::link_look, 0, number);
}

// ---- The node ----

void World::to_node_end(const Occurrence& occurrence) {
  const auto found = links_.find(occurrence.number);
  if (found == links_.end() || !found->second.node_end) return;
  AgentLink& link = found->second;
  lockd::Link& end = *link.node_end;
  Machine& machine = *machines_[link.node];
  if (occurrence.what == Happening::link_ends) {
    end.end("cut");
  } else {
    if (link.open && !end.over()) check_not_banned(link.node, link.agent);
    end.receive(occurrence.bytes);
  }
  const auto connection_of = [&link](lockd::ChannelId channel) {
    return lockd::ConnectionId{link.connections.at(base::value(channel) - 1)};
  };
  while (const auto event = end.poll_event()) {
    if (std::holds_alternative<lockd::LinkHello>(*event)) {
      if (const std::string why = why_refused(link.node, link.agent); why.empty()) {
        end.let_in();
      } else {
        end.refuse(why);
      }
    } else if (const auto* opened = std::get_if<lockd::ChannelOpened>(&*event)) {
      machine.connect(now_, connection_of(opened->channel),
                      link.peers.at(base::value(opened->channel) - 1));
    } else if (const auto* said = std::get_if<lockd::ChannelBytes>(&*event)) {
      const std::size_t size = said->bytes.size();
      acting_client_ = connections_[base::value(connection_of(said->channel))];
      machine.client_bytes(now_, connection_of(said->channel), said->bytes);
      end.make_room(said->channel, size);
    } else if (const auto* ended = std::get_if<lockd::ChannelEnded>(&*event)) {
      machine.client_gone(now_, connection_of(ended->channel), ended->how);
    }
  }
  carry(occurrence.number);
  if (end.over()) link.node_end.reset();
  if (!link.node_end && !link.agent_end) links_.erase(found);
}

// What a daemon says to a client of an agent; false if it is none.
bool World::answer_over_link(std::uint64_t connection, base::Bytes bytes, bool close) {
  const auto found = link_of_.find(connection);
  if (found == link_of_.end()) return false;
  const auto link = links_.find(found->second);
  if (link == links_.end() || !link->second.node_end) return true;
  lockd::Link& end = *link->second.node_end;
  const lockd::ChannelId channel = link->second.channels.at(connection);
  // Simulated clients read all the time.
  if (end.write(channel, bytes) < bytes.size()) end.end("it does not read");
  if (close) end.hang_up(channel, HangUp::broken);
  carry(found->second);
  return true;
}

// ---- The agent ----

void World::to_agent_end(const Occurrence& occurrence) {
  const auto found = links_.find(occurrence.number);
  if (found == links_.end() || !found->second.agent_end) return;
  AgentLink& link = found->second;
  lockd::Link& end = *link.agent_end;
  if (occurrence.what == Happening::agent_cut) {
    end.end("cut");
  } else {
    end.receive(occurrence.bytes);
  }
  const auto tell = [&](lockd::ChannelId channel, Happening what, base::Bytes bytes) {
    pass_on(link.connections.at(base::value(channel) - 1), what, bytes);
  };
  while (const auto event = end.poll_event()) {
    if (std::holds_alternative<lockd::LinkHello>(*event)) {
      link.open = true;
    } else if (const auto* said = std::get_if<lockd::ChannelBytes>(&*event)) {
      tell(said->channel, Happening::daemon_bytes, said->bytes);
      end.make_room(said->channel, said->bytes.size());
    } else if (const auto* ended = std::get_if<lockd::ChannelEnded>(&*event)) {
      tell(ended->channel, Happening::daemon_gone, {});
    }
  }
  carry(occurrence.number);
  if (!end.over()) return;
  link.agent_end.reset();
  agents_[link.agent].link.reset();
  queue_.push(now_ + agents_random_.between(milliseconds(0), milliseconds(30)),
              Happening::agent_links, link.agent);
  if (!link.node_end) links_.erase(found);
}

// The agent writes to the socket of a client or a gateway, or closes it.
void World::pass_on(std::uint64_t connection, Happening what, base::Bytes bytes) {
  const std::optional<std::size_t> client = connections_[connection];
  if (!client) return send_to_program(connection, bytes, what == Happening::daemon_gone);
  queue_.push(now_, what, *client, connection, base::Buffer(bytes.begin(), bytes.end()));
}

World::AgentLink* World::link_of(std::size_t index) {
  const Agent& agent = agents_[index];
  AgentLink* link = agent.link ? &links_.at(*agent.link) : nullptr;
  return link != nullptr && link->open && !link->agent_end->over() ? link : nullptr;
}

void World::connect_to_agent(std::size_t index) {
  Client& client = *clients_[index];
  const Instant now = machines_[client.machine()]->clock().at(now_);
  AgentLink* link = link_of(*client.agent);
  if (link == nullptr) return client.wire().handle_disconnected(now);
  coverage_.add("client.behind_agent");
  const std::uint64_t connection = connections_.size();
  connections_.push_back(index);
  client.connection = connection;
  client.server = link->node;
  open_channel(*client.agent, connection, peer_of(client));
  client.wire().handle_connected(now, client.pid());
}

void World::open_channel(std::size_t agent, std::uint64_t connection, const lockd::Peer& peer) {
  AgentLink* link = link_of(agent);
  const lockd::ChannelId channel = link->agent_end->open({0, 0, 1});
  link->connections.push_back(connection);
  link->peers.push_back(peer);
  link->channels[connection] = channel;
  link_of_[connection] = *agents_[agent].link;
}

// Its connection can be one of an earlier link, whose end it has not heard of.
void World::say_to_agent(std::size_t agent, std::uint64_t connection, base::Bytes bytes) {
  AgentLink* link = link_of(agent);
  if (link == nullptr || !link->channels.contains(connection)) return;
  const std::size_t taken = link->agent_end->write(link->channels.at(connection), bytes);
  if (taken < bytes.size()) link->agent_end->end("the node does not read");
  carry(*agents_[agent].link);
}

void World::leave_agent(std::size_t agent, std::uint64_t connection, HangUp how) {
  AgentLink* link = link_of(agent);
  if (link == nullptr || !link->channels.contains(connection)) return;
  link->agent_end->hang_up(link->channels.at(connection), how);
  carry(*agents_[agent].link);
}

// ---- Faults ----

// The machine is down: its agents hear it from the kernel, or by the silence.
void World::cut_links_of(std::size_t node) {
  for (auto& [number, link] : links_) {
    if (link.node != node) continue;
    link.node_end.reset();
    if (agents_random_.chance(2, 3)) {
      queue_.push(now_ + agents_random_.between(microseconds(50), milliseconds(5)),
                  Happening::agent_cut, link.agent, number);
    }
  }
  std::erase_if(links_,
                [](const auto& one) { return !one.second.node_end && !one.second.agent_end; });
}

// Both ends hear of the reset. False if the node has no link.
bool World::reset_links_of(std::size_t node) {
  bool any = false;
  for (const auto& [number, link] : links_) {
    if (link.node != node || !link.node_end) continue;
    any = true;
    coverage_.add("fault.agent");
    queue_.push(now_ + agents_random_.between(Duration(0), milliseconds(2)), Happening::link_ends,
                node, number);
    queue_.push(now_ + agents_random_.between(Duration(0), milliseconds(2)), Happening::agent_cut,
                link.agent, number);
  }
  return any;
}

// As AgentListener::stop(): the daemon hears that these connections broke, and each agent sees the
// end of its socket after the bytes that are on their way.
void World::close_links_of(std::size_t node) {
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, link] : links_) {
    if (link.node != node || !link.node_end) continue;
    numbers.push_back(number);
    queue_.push(std::max(link.last_to_agent, now_) + microseconds(50), Happening::agent_cut,
                link.agent, number);
  }
  for (const std::uint64_t number : numbers) {
    to_node_end({now_, Happening::link_ends, node, number, {}});
  }
}

void World::fail_agent() {
  const std::size_t index = agents_random_.below(agents_.size());
  Agent& agent = agents_[index];
  if (!agent.link) return;
  const std::uint64_t number = *agent.link;
  AgentLink& link = links_.at(number);
  coverage_.add("fault.agent");
  const bool told = agents_random_.chance(2, 3);  // Else the node hears nothing more.
  if (told) {
    queue_.push(now_ + agents_random_.between(microseconds(50), milliseconds(50)),
                Happening::link_ends, link.node, number);
  }
  if (agents_random_.chance(1, 2)) {
    coverage_.add("fault.agent_link");
    queue_.push(now_ + agents_random_.between(microseconds(50), milliseconds(50)),
                Happening::agent_cut, index, number);
    return;
  }
  kill_agent(index);
}

void World::kill_agent(std::size_t index) {
  Agent& agent = agents_[index];
  const std::uint64_t number = *agent.link;
  AgentLink& link = links_.at(number);
  coverage_.add("fault.agent_death");
  say(link.node, "agent " + std::to_string(index) + " dies");
  for (const auto& [connection, channel] : link.channels) {
    pass_on(connection, Happening::daemon_gone, {});
  }
  link.agent_end.reset();
  if (!link.node_end) links_.erase(number);
  agent.link.reset();
  agent.node = (agent.node + 1) % serving();
  queue_.push(now_ + agents_random_.between(milliseconds(0), milliseconds(1500)),
              Happening::agent_links, index);
}

}  // namespace sim
