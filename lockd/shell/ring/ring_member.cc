#include "lockd/shell/ring/ring_member.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace lockd {

namespace {

// But for the addresses of the nodes.
evs::net::MemberConfig ring_member_config(const Config& config, evs::net::Keyring keys) {
  evs::net::MemberConfig ring;
  ring.ring = config.ring();
  keys.set_cluster(cluster_of(config));
  ring.keys = std::move(keys);
  if (config.cipher) {
    ring.cipher = *config.cipher;
    ring.offer = evs::net::Offer::never;
  }
  ring.offload = config.offload;
  if (config.profile == Profile::storm) {
    ring.redundancy = evs::net::kStormRedundancy;
    ring.offload = false;  // A bundle is lost as a whole.
  }
  if (config.multicast) ring.multicast = to_string(*config.multicast);
  return ring;
}

}  // namespace

base::Result<std::unique_ptr<evs::net::Member>, std::string> create_ring_member(
    uv_loop_t& loop, const Config& config, evs::net::Keyring keys, const MemberSetPtr& set,
    RingAddresses& addresses, evs::net::Member::Listener& listener) {
  evs::net::MemberConfig ring = ring_member_config(config, std::move(keys));
  if (set != nullptr) addresses.book().learn(*set);
  addresses.bind_to(config.bind);
  if (config.is_dev) addresses.isolate();
  auto nodes = addresses.first(ring.ring.nodes);
  if (!nodes) {
    return base::error("node " + base::to_string(config.self) + ": " + nodes.error());
  }
  ring.nodes = std::move(*nodes);
  return evs::net::Member::create(loop, ring, listener);
}

AddressBook::Addresses addresses_in(const Config& config) {
  AddressBook::Addresses addresses;
  for (const NodeConfig& node : config.nodes) {
    // Unless the file turns the second link on, only the first address of a node is used.
    const std::size_t links = config.second_link ? kMemberAddressesMax : 1;
    for (std::size_t link = 0; link < std::min(links, node.addresses.size()); ++link)
      addresses[node.id].push_back(to_string(node.addresses[link]));
  }
  return addresses;
}

evs::net::ClusterId cluster_of(const Config& config) {
  evs::net::ClusterId cluster{};
  std::ranges::transform(config.cluster, cluster.begin(),
                         [](std::uint8_t octet) { return std::byte{octet}; });
  return cluster;
}

}  // namespace lockd
