#include "liblock/corosync/link_status.h"

#include <netdb.h>

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <new>

namespace corosync {
namespace {

// Monitors parse numeric addresses. A name that does not resolve stays as it is.
void copy_numeric(const std::string& host, std::array<char, 256>& out) {
  host.copy(out.data(), out.size() - 1);
  const addrinfo hints{};
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return;
  ::getnameinfo(found->ai_addr, found->ai_addrlen, out.data(), static_cast<socklen_t>(out.size()),
                nullptr, 0, NI_NUMERICHOST);
  ::freeaddrinfo(found);
}

char** copy_for_caller(const std::vector<std::string>& texts) {
  auto** list = static_cast<char**>(std::calloc(texts.size() + 1, sizeof(char*)));
  if (list == nullptr) throw std::bad_alloc();
  for (std::size_t at = 0; at < texts.size(); ++at) list[at] = ::strdup(texts[at].c_str());
  return list;
}

}  // namespace

cs_error_t get_node_status(NodesHandle& handle, std::uint32_t node, NodeStatus& status) {
  const auto self = handle.find(0);
  if (!self) return self.error();
  const auto other = handle.find(node);
  if (!other) return other.error();
  const auto info = handle.info();
  if (!info) return info.error();
  status = {};
  status.version = NodeStatus::kVersion;
  status.node = other->id;
  status.reachable = other->is_reachable ? 1 : 0;
  for (std::size_t at = 0; at < std::min(self->hosts.size(), other->hosts.size()); ++at) {
    NodeStatus::Link& link = status.links[at];
    link.enabled = 1;
    link.connected = other->is_connected(at) ? 1 : 0;
    link.mtu = info->datagram_bytes;
    copy_numeric(self->hosts[at], link.source);
    copy_numeric(other->hosts[at], link.destination);
  }
  return CS_OK;
}

cs_error_t get_ring_status(NodesHandle& handle, char**& addresses, char**& states,
                           unsigned& count) {
  const auto self = handle.find(0);
  if (!self) return self.error();
  const auto nodes = handle.nodes();
  if (!nodes) return nodes.error();
  std::vector<std::string> names;
  std::vector<std::string> digits(self->hosts.size());
  for (std::size_t link = 0; link < digits.size(); ++link) {
    names.push_back(std::to_string(link) + " " + self->hosts[link]);
    for (const Node& node : *nodes)
      digits[link] += link >= node.hosts.size() ? '0' : node.is_connected(link) ? '3' : '1';
  }
  addresses = copy_for_caller(names);
  states = copy_for_caller(digits);
  count = static_cast<unsigned>(names.size());
  return CS_OK;
}

}  // namespace corosync
