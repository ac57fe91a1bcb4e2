#include "lockd/shell/ring/ring_counters.h"

#include <cstdint>
#include <string>
#include <utility>

namespace lockd {

void add_counters(const evs::net::Member& member,
                  std::vector<liblock::protocol::Counter>& counters) {
  const evs::Statistics& ring = member.node().statistics();
  const evs::net::LinkStatistics link = member.statistics();
  const std::pair<const char*, std::uint64_t> values[] = {
      {"ring_tokens", ring.tokens_accepted},
      {"ring_tokens_refused", ring.tokens_refused},
      {"ring_token_retransmissions", ring.token_retransmissions},
      {"ring_token_losses", ring.token_losses},
      {"ring_packets_sent", ring.packets_sent},
      {"ring_packets_retransmitted", ring.packets_retransmitted},
      {"ring_packets_duplicate", ring.packets_duplicate},
      {"ring_acknowledgements_sent", ring.acknowledgements_sent},
      {"ring_acknowledgements_passive", ring.acknowledgements_passive},
      {"ring_messages_sent", ring.messages_sent},
      {"ring_messages_delivered", ring.messages_delivered},
      {"ring_safe_delivered", ring.safe_delivered_regular},
      {"ring_safe_by_acknowledgement", ring.safe_by_acknowledgement},
      {"ring_floors_left", ring.floors_left},
      {"ring_floors_handed_on", ring.floors_handed_on},
      {"ring_delivered_transitional", ring.delivered_transitional},
      {"ring_delivered_beyond_gap", ring.delivered_beyond_gap},
      {"ring_gathers", ring.gathers},
      {"ring_installs", ring.installs},
      {"ring_recoveries", ring.recoveries},
      {"ring_recoveries_failed", ring.recoveries_failed},
      {"ring_failures_forced", ring.failures_forced},
      {"ring_failures_to_receive", ring.failures_to_receive},
      {"ring_strangers_barred", ring.strangers_barred},
      {"ring_datagrams_malformed", ring.datagrams_malformed},
      {"datagrams_received", link.received},
      {"datagrams_from_group", link.from_group},
      {"datagrams_refused", link.received - link.opened - link.by_both},
      {"datagrams_sealed", link.sealed},
      {"datagrams_sealed_as_offered", link.as_offered},
      {"datagrams_copied", link.copies},
      {"datagrams_dropped", link.dropped},
      {"datagrams_not_sent", link.send_errors},
      {"datagram_bundles_refused", link.bundles_refused},
  };
  for (const auto& [name, value] : values) counters.push_back({name, value});

  for (std::size_t why = 0; why < evs::net::kRefusals; ++why) {
    const auto refusal = static_cast<evs::net::Refusal>(why);
    counters.push_back({"datagrams_refused_" + std::string(evs::net::to_string(refusal)),
                        member.refused(refusal)});
  }

  // Which key each node seals with, 0 if it was not heard: during a change of keys.
  counters.push_back({"key_in_use", base::value(member.key_in_use())});
  for (const base::NodeId node : member.node().config().nodes) {
    const auto key = member.key_of(node);
    if (node == member.node().self().node) continue;
    counters.push_back({"key_of_node_" + base::to_string(node), key ? base::value(*key) : 0u});
  }

  // Of two links to a node the broken one, 1 or 2.
  if (!member.has_two_links()) return;
  counters.push_back({"datagrams_by_both_links", link.by_both});
  for (const base::NodeId node : member.node().config().nodes) {
    const std::size_t broken = member.broken_link(node);
    if (broken != 0) counters.push_back({"broken_link_of_node_" + base::to_string(node), broken});
  }
}

}  // namespace lockd
