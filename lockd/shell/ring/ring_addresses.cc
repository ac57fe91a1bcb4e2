#include "lockd/shell/ring/ring_addresses.h"

#include <algorithm>
#include <utility>

#include "evs/net/address.h"
#include "evs/net/udp_socket.h"

namespace lockd {
namespace {

using evs::net::NodeAddresses;

bool is_ipv6(const std::string& number) {
  return number.front() == '[';
}

// Debian has the machine's own name at 127.0.1.1 in /etc/hosts, where nobody else reaches it.
bool is_loopback(const std::string& number) {
  return number.starts_with("127.") || number.starts_with("[::1]");
}

// Why a name can not be this node's own, which has this number here; empty: it can.
std::string hidden(const std::string& text, const std::string& number) {
  const auto address = base::parse_address(text);
  if (!address || !address->is_name() || address->host == "localhost" || !is_loopback(number)) {
    return "";
  }
  return "the name " + address->host + " resolves to " + number +
         " on this machine, which other nodes cannot reach; correct /etc/hosts, or use an IP "
         "address";
}

base::Result<std::string, std::string> own_number(const std::string& text) {
  const auto address = base::parse_address(text);
  if (!address) return base::error("address \"" + text + "\" is not valid");
  auto number = NameResolver::look_up(*address);
  if (!number) return number;
  if (const std::string why = hidden(text, *number); !why.empty()) return base::error(why);
  return number;
}

bool is_of_this_machine(const std::string& text) {
  const auto number = own_number(text);
  if (!number) return false;
  const auto address = evs::net::Address::parse(*number);
  return address && evs::net::UdpSocket::is_present(*address);
}

}  // namespace

base::Result<std::vector<NodeAddresses>, std::string> RingAddresses::first(
    const std::vector<base::NodeId>& nodes) {
  std::vector<std::string> texts = book_.of(self_);
  const std::vector<std::string> of_file = book_.of_file(self_);
  if (!bind_.empty()) {
    texts.front() = bind_;
  } else if (texts != of_file && !std::ranges::any_of(texts, is_of_this_machine)) {
    log_.warning(
        "this machine has none of the addresses that the cluster has stored for it; using the "
        "address in the configuration file",
        {{"advice", "run on a member: lockctl members set-addresses " + base::to_string(self_) +
                        " " + of_file.front()}});
    texts = of_file;
  }
  NodeAddresses own{self_, {}};
  for (const std::string& text : texts) {
    auto number = own_number(text);
    if (!number && own.addresses.empty()) return base::error(number.error());
    own.addresses.push_back(number ? *number : "");
  }
  given_ = found(nodes);
  const auto self = std::ranges::find(given_, self_, &NodeAddresses::id);
  if (self != given_.end()) *self = std::move(own);
  return given_;
}

std::vector<NodeAddresses> RingAddresses::of(const std::vector<base::NodeId>& nodes) {
  std::vector<NodeAddresses> all = found(nodes);
  leave_out_reassigned(all);
  leave_out_other_kinds(all);
  return given_ = std::move(all);
}

// This node's own addresses change together: it listens at those of one place.
std::vector<NodeAddresses> RingAddresses::found(const std::vector<base::NodeId>& nodes) {
  std::vector<NodeAddresses> all;
  const auto given = std::ranges::find(given_, self_, &NodeAddresses::id);
  for (const base::NodeId node : nodes) {
    NodeAddresses found{node, {}};
    bool all_known = true;
    for (const std::string& text : book_.of(node)) {
      const bool is_bound = node == self_ && found.addresses.empty() && !bind_.empty();
      if (is_bound) {
        found.addresses.push_back(bind_);
        continue;
      }
      const std::string number = names_.find(text).number;
      const bool known = !number.empty() && (node != self_ || hidden(text, number).empty());
      all_known &= known;
      found.addresses.push_back(known ? number : before(node, found.addresses.size()));
    }
    if (node == self_ && !all_known && given != given_.end()) found = *given;
    if (node == self_ && found.addresses.empty()) found.addresses = {""};
    if (!found.addresses.empty()) all.push_back(std::move(found));
  }
  return all;
}

std::string RingAddresses::wrong_number(base::NodeId node, const std::string& address,
                                        const std::string& number, const MemberSet& members) {
  if (isolated_) {
    return "this node runs with --dev, so no other node can join it; use \"lockctl setup\" to "
           "create a cluster";
  }
  if (node == self_) {
    if (std::string why = hidden(address, number); !why.empty()) return why;
  }
  for (const auto& [other, texts] : book_.all()) {
    if (members.find(other) == nullptr) continue;  // The file may still list a removed node.
    for (const std::string& text : texts) {
      if (other == node || names_.find(text).number != number) continue;
      return "node " + base::to_string(other) + " has the address " + number +
             "; choose another address, or change the address of node " + base::to_string(other) +
             " first";
    }
  }
  return "";
}

std::string RingAddresses::before(base::NodeId node, std::size_t link) const {
  const auto given = std::ranges::find(given_, node, &NodeAddresses::id);
  if (given == given_.end() || given->addresses.size() <= link) return "";
  return given->addresses[link];
}

// A name that no longer resolves keeps its last number. If that number now belongs to another node,
// as happens with containers, the ring member would refuse the whole list.
void RingAddresses::leave_out_reassigned(std::vector<NodeAddresses>& nodes) {
  for (NodeAddresses& node : nodes) {
    if (node.id == self_) continue;
    const std::vector<std::string> texts = book_.of(node.id);
    for (std::size_t link = 0; link < std::min(texts.size(), node.addresses.size()); ++link) {
      std::string& number = node.addresses[link];
      const auto has_number = [&](const NodeAddresses& other) {
        return other.id != node.id && link < other.addresses.size() &&
               other.addresses[link] == number;
      };
      if (!names_.find(texts[link]).wrong.empty() && std::ranges::any_of(nodes, has_number)) {
        number.clear();
      }
    }
  }
}

// A socket reaches one kind only.
void RingAddresses::leave_out_other_kinds(std::vector<NodeAddresses>& nodes) {
  const auto self = std::ranges::find(nodes, self_, &NodeAddresses::id);
  if (self == nodes.end()) return;
  const std::vector<std::string> own = self->addresses;
  for (NodeAddresses& node : nodes) {
    for (std::size_t link = 0; link < std::min(own.size(), node.addresses.size()); ++link) {
      std::string& address = node.addresses[link];
      if (own[link].empty() || address.empty() || is_ipv6(address) == is_ipv6(own[link])) continue;
      if (left_out_.insert(address).second) {
        log_.warning(
            "a node's address is unreachable because its address family differs from this node's",
            {{"node", base::value(node.id)}, {"address", address}, {"own", own[link]}});
      }
      address.clear();
    }
  }
}

}  // namespace lockd
