// A handle that queries lockd about the cluster's nodes. With the kind `query`, it has no groups
// and therefore no events.
#pragma once

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "liblock/corosync/handle.h"

namespace corosync {

struct Node {
  std::uint32_t id = 0;
  std::string name;
  std::vector<std::string> hosts;  // One for each link: an address or a name, without the port.
  std::uint32_t votes = 0;
  bool in_ring = false;
  bool is_reachable = false;     // A node can answer heartbeats without being in the ring.
  std::uint8_t broken_link = 0;  // 1 or 2, while the other one works.
  std::optional<base::Duration> round_trip{};

  bool is_connected(std::size_t link) const { return is_reachable && broken_link != link + 1; }
};

class NodesHandle : public Handle {
 public:
  explicit NodesHandle(protocol::HelloKind kind = protocol::HelloKind::query) : Handle(kind) {}

  // Returns the nodes by id. It omits witnesses, because no programs run on them.
  base::Result<std::vector<Node>, cs_error_t> nodes() {
    const auto members = ask<protocol::Members>(protocol::MembersQuery{});
    if (!members) return base::error(members.error());
    const auto cluster = ask<protocol::ClusterView>(protocol::ClusterQuery{});
    if (!cluster) return base::error(cluster.error());
    const auto names = ask<protocol::Names>(protocol::NamesQuery{});
    if (!names) return base::error(names.error());
    const auto health = ask<protocol::Health>(protocol::HealthQuery{});
    if (!health) return base::error(health.error());
    std::vector<Node> all;
    for (const protocol::Member& member : members->members) {
      if (member.witness) continue;
      Node node{base::value(member.node),
                name_of(member, names->names),
                {},
                member.votes,
                member.state != protocol::MemberState::absent};
      const auto known = std::find_if(cluster->nodes.begin(), cluster->nodes.end(),
                                      [&](const auto& one) { return one.node == member.node; });
      const bool here = known != cluster->nodes.end() && !known->address.empty();
      for (const std::string& address :
           {here ? known->address : member.address, here ? known->second_address : std::string()}) {
        if (!address.empty()) node.hosts.push_back(host_of(address));
      }
      if (here) node.broken_link = known->broken_link;
      add_health(*health, node);
      all.push_back(std::move(node));
    }
    return all;
  }

  // Finds a node by id. 0 means the local node.
  base::Result<Node, cs_error_t> find(std::uint32_t wanted) {
    if (wanted == 0) wanted = node();
    auto all = nodes();
    if (!all) return base::error(all.error());
    for (Node& one : *all) {
      if (one.id == wanted) return std::move(one);
    }
    return base::error(CS_ERR_NOT_EXIST);
  }

  // Stops a node's daemon.
  cs_error_t stop(std::uint32_t node, const std::string& reason) {
    const auto answer =
        ask<protocol::NodeAnswer>(protocol::StopNode{0, base::NodeId{node}, reason});
    return answer ? error_of(answer->outcome) : answer.error();
  }

  base::Result<protocol::Status, cs_error_t> status() {
    return ask<protocol::Status>(protocol::StatusQuery{});
  }

  base::Result<protocol::CorosyncInfo, cs_error_t> info() {
    return ask<protocol::CorosyncInfo>(protocol::CorosyncCall{});
  }

  cs_error_t change_quorum(const protocol::CorosyncCall& call) {
    const auto answer = ask<protocol::NodeAnswer>(call);
    if (!answer) return answer.error();
    const bool is_too_old = answer->outcome == protocol::NodeOutcome::too_old;
    return is_too_old ? CS_ERR_NOT_SUPPORTED : error_of(answer->outcome);
  }

 protected:
  using Handle::error_of;
  static cs_error_t error_of(protocol::NodeOutcome outcome) {
    switch (outcome) {
      case protocol::NodeOutcome::done:
        return CS_OK;
      case protocol::NodeOutcome::not_permitted:
        return CS_ERR_ACCESS;
      case protocol::NodeOutcome::not_there:
        return CS_ERR_NOT_EXIST;
      case protocol::NodeOutcome::too_many:
        return CS_ERR_NO_RESOURCES;
      case protocol::NodeOutcome::invalid:
        return CS_ERR_INVALID_PARAM;
      case protocol::NodeOutcome::too_old:
        break;
    }
    return CS_ERR_TRY_AGAIN;
  }

 private:
  static void add_health(const protocol::Health& health, Node& node) {
    node.is_reachable = node.in_ring;
    for (const protocol::PeerLink& link : health.links) {
      if (base::value(link.node) != node.id) continue;
      node.is_reachable |= link.grade != protocol::LinkGrade::down;
      node.round_trip = link.round_trip;
    }
  }

  // Programs expect a unique name for each node, so this generates one for an unnamed node.
  static std::string name_of(const protocol::Member& member,
                             const std::vector<protocol::NodeName>& names) {
    for (const protocol::NodeName& named : names) {
      if (named.node == member.node) return named.name;
    }
    std::array<char, 256> host{};
    if (member.self && ::gethostname(host.data(), host.size() - 1) == 0) return host.data();
    return "node" + std::to_string(base::value(member.node));
  }

  // Extracts the host from "192.0.2.1:5500", "[2001:db8::1]:5500" or "node2.example:5500".
  static std::string host_of(const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
  }
};

}  // namespace corosync
