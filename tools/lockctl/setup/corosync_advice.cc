#include "tools/lockctl/setup/corosync_advice.h"

#include <algorithm>
#include <array>

namespace tools::lockctl {
namespace {

// On a setting, or on all that begin so if it ends with '.' or '_'. The first that fits counts.
// Without a text nothing is lost.
struct Advice {
  std::string_view key;
  const char* text;
};

constexpr const char* kKey =
    "datagrams are always encrypted. The cluster gets its own key, which \"lockctl setup\" "
    "generates";
constexpr const char* kRing =
    "Ringlock derives the other timers and the window sizes of its ring automatically";
constexpr const char* kSizes =
    "datagrams fit into packets of 1280 bytes, which every network carries. For larger ones see "
    "datagram_bytes in lockd.toml(5)";
constexpr const char* kUnicast =
    "each datagram is sent to each node by UDP unicast. To use a multicast group, see multicast in "
    "lockd.toml(5)";
constexpr const char* kLinks = "both links are always in use, and a node has one address on each";
constexpr const char* kMajority =
    "Ringlock does not have this option. A witness breaks ties instead";
constexpr const char* kLog =
    "lockd writes one log to standard error, which systemd keeps: journalctl -u lockd";
constexpr const char* kUsers =
    "members of the group lockd may take locks (adduser USER lockd). Use \"lockctl rules\" for "
    "finer access control";
constexpr const char* kSystem = "lockd's systemd unit applies the settings that it needs";
constexpr const char* kNone = "Ringlock has no equivalent";

constexpr std::array kAdvice = std::to_array<Advice>({
    {"totem.version", ""},
    {"totem.cluster_name", ""},
    {"totem.config_version", ""},
    {"totem.cluster_uuid", "the cluster gets a uuid of its own"},
    {"totem.token", ""},
    {"totem.consensus", ""},
    {"totem.token_coefficient",
     "the token time-out does not grow with the number of nodes; raise token if you rely on that"},
    {"totem.clear_node_high_bit", ""},
    {"totem.interface.member.memberaddr", ""},
    {"totem.crypto_", kKey},
    {"totem.secauth", kKey},
    {"totem.keyfile", kKey},
    {"totem.key", kKey},
    {"totem.transport", kUnicast},
    {"totem.interface.mcastaddr", kUnicast},
    {"totem.interface.broadcast", kUnicast},
    {"totem.interface.bindnetaddr", kUnicast},
    {"totem.interface.ttl", kUnicast},
    {"totem.interface.ringnumber", ""},
    {"totem.interface.linknumber", ""},
    {"totem.interface.", kLinks},
    {"totem.link_mode", kLinks},
    {"totem.rrp_", kLinks},
    {"totem.netmtu", kSizes},
    {"totem.knet_mtu", kSizes},
    {"totem.knet_pmtud_interval", kSizes},
    {"totem.ip_version", "if a host name has both IPv4 and IPv6 addresses, IPv4 is used"},
    {"totem.block_unlisted_ips",
     "unknown nodes are never admitted, and traffic cannot be read without the key"},
    {"totem.knet_compression_", kNone},
    {"totem.", kRing},
    {"nodelist.", kNone},
    {"quorum.votes", "the votes of the individual nodes are used instead"},
    {"quorum.wait_for_all", ""},
    {"quorum.", kMajority},
    {"logging.", kLog},
    {"uidgid.", kUsers},
    {"system.", kSystem},
    {"resources.", "systemd monitors lockd and restarts it"},
});

}  // namespace

const char* advice_on(std::string_view key) {
  const auto fits = [&](const Advice& advice) {
    const bool begins = advice.key.ends_with('.') || advice.key.ends_with('_');
    return begins ? key.starts_with(advice.key) : key == advice.key;
  };
  const auto found = std::ranges::find_if(kAdvice, fits);
  return found == kAdvice.end() ? kNone : found->text;
}

}  // namespace tools::lockctl
