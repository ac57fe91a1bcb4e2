#include "liblock/corosync/cmap_keys.h"

#include <chrono>
#include <utility>

namespace corosync {
namespace {

template <typename Number>
Value number_value(ValueType type, Number number) {
  return {type, std::string(reinterpret_cast<const char*>(&number), sizeof number)};
}

Value flag_value(bool flag) {
  return number_value<std::uint8_t>(kUint8, flag ? 1 : 0);
}

Value uint32_value(std::uint64_t number) {
  return number_value(kUint32, static_cast<std::uint32_t>(number));
}

Value uint64_value(std::uint64_t number) {
  return number_value(kUint64, number);
}

template <typename Unit>
Value duration_value(base::Duration duration) {
  return uint32_value(static_cast<std::uint64_t>(duration / Unit(1)));
}

Value string_value(const std::string& text) {
  return {kString, text + '\0'};
}

void add_node_keys(const Node& node, std::size_t position, Keys& keys) {
  const std::string listed = "nodelist.node." + std::to_string(position) + ".";
  keys[listed + "nodeid"] = uint32_value(node.id);
  keys[listed + "name"] = string_value(node.name);
  keys[listed + "quorum_votes"] = uint32_value(node.votes);
  std::string addresses;
  for (std::size_t link = 0; link < node.hosts.size(); ++link) {
    keys[listed + "ring" + std::to_string(link) + "_addr"] = string_value(node.hosts[link]);
    addresses += "r(" + std::to_string(link) + ") ip(" + node.hosts[link] + ") ";
  }
  const std::string member = "runtime.members." + std::to_string(node.id) + ".";
  if (!addresses.empty()) keys[member + "ip"] = string_value(addresses);
  keys[member + "status"] = string_value(node.in_ring ? "joined" : "left");
}

void add_quorum_keys(const protocol::VoteState& votes, Keys& keys) {
  keys["quorum.provider"] = string_value("corosync_votequorum");
  keys["quorum.expected_votes"] = uint32_value(votes.expected);
  keys["quorum.two_node"] = keys["runtime.votequorum.two_node"] = flag_value(votes.two_node);
  keys["quorum.wait_for_all"] = flag_value(votes.wait_for_all);
  keys["runtime.votequorum.wait_for_all_status"] = flag_value(votes.wait_for_all && !votes.quorate);
}

// Each counter of `lockctl status`, with the statistic of corosync that counts the same thing.
constexpr std::pair<const char*, const char*> kCounterKeys[] = {
    {"ring_tokens", "stats.srp.orf_token_rx"},
    {"ring_packets_sent", "stats.srp.mcast_tx"},
    {"ring_packets_retransmitted", "stats.srp.mcast_retx"},
    {"ring_installs", "stats.srp.operational_entered"},
    {"ring_token_losses", "stats.srp.operational_token_lost"},
    {"ring_gathers", "stats.srp.gather_entered"},
    {"ring_recoveries", "stats.srp.recovery_entered"},
    {"ring_datagrams_malformed", "stats.srp.rx_msg_dropped"},
    {"datagrams_sealed", "stats.knet.handle.tx_crypt_packets"},
    {"datagrams_received", "stats.knet.handle.rx_crypt_packets"},
    {"connections_open", "stats.ipcs.global.active"},
};

}  // namespace

bool is_valid(int type, const std::string& bytes) {
  constexpr std::size_t kSizes[] = {1, 1, 2, 2, 4, 4, 8, 8, sizeof(float), sizeof(double)};
  if (type >= kInt8 && type <= kDouble) return bytes.size() == kSizes[type - kInt8];
  return type == kBinary ||
         (type == kString && !bytes.empty() && bytes.find('\0') == bytes.size() - 1);
}

Keys configuration_keys(const ClusterFacts& facts) {
  using std::chrono::milliseconds;
  const std::uint32_t self = base::value(facts.status.node);
  Keys keys;
  for (std::size_t position = 0; position < facts.nodes.size(); ++position) {
    add_node_keys(facts.nodes[position], position, keys);
    if (facts.nodes[position].id == self) keys["nodelist.local_node_pos"] = uint32_value(position);
  }
  add_quorum_keys(facts.info.votes, keys);
  keys["runtime.votequorum.this_node_id"] = uint32_value(self);
  // The status has the cluster's name, followed by its id.
  const std::string& cluster = facts.status.cluster;
  keys["totem.cluster_name"] = string_value(cluster.substr(0, cluster.rfind(' ')));
  keys["totem.version"] = uint32_value(2);
  keys["totem.config_version"] = uint64_value(facts.info.settings.config_version);
  for (const std::string prefix : {"totem.", "runtime.config.totem."}) {
    keys[prefix + "token"] = duration_value<milliseconds>(facts.info.token_timeout);
    keys[prefix + "consensus"] = duration_value<milliseconds>(facts.info.consensus_timeout);
  }
  return keys;
}

Keys statistics_keys(const ClusterFacts& facts, const protocol::RingStatus& ring) {
  Keys keys;
  for (const protocol::Counter& counter : facts.status.counters) {
    for (const auto& [name, key] : kCounterKeys) {
      if (counter.name == name) keys[key] = uint64_value(counter.value);
    }
  }
  keys["stats.srp.mtt_rx_token"] = duration_value<std::chrono::milliseconds>(ring.rotation_average);
  for (const Node& node : facts.nodes) {
    for (std::size_t link = 0; link < node.hosts.size(); ++link) {
      const std::string prefix =
          "stats.knet.node" + std::to_string(node.id) + ".link" + std::to_string(link) + ".";
      keys[prefix + "enabled"] = flag_value(true);
      keys[prefix + "connected"] = flag_value(node.is_connected(link));
      keys[prefix + "mtu"] = uint32_value(facts.info.datagram_bytes);
      if (node.round_trip && node.is_connected(link))
        keys[prefix + "latency_ave"] = duration_value<std::chrono::microseconds>(*node.round_trip);
    }
  }
  return keys;
}

}  // namespace corosync
