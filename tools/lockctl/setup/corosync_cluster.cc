#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/address.h"
#include "base/hash.h"
#include "base/ids.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"
#include "tools/lockctl/setup/corosync_advice.h"
#include "tools/lockctl/setup/corosync_file.h"

namespace tools::lockctl {
namespace {

using Setting = CorosyncSetting;
using Settings = CorosyncSettings;

constexpr std::size_t kNodesMax = 32;
constexpr std::uint32_t kVotesMax = 255;
constexpr std::size_t kClusterNameBytesMax = 64;
constexpr const char* kUnnamed = "ringlock";

std::string as_it_stands(std::string_view text) {
  return "\"" + printable(text.substr(0, 64)) + "\"";
}

std::optional<std::uint32_t> parse_number(std::string_view text) {
  std::uint32_t number = 0;
  const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{} || stop != text.data() + text.size()) return std::nullopt;
  return number;
}

// "ring1_addr" is that of link 1.
std::optional<std::uint32_t> link_of(std::string_view key) {
  if (!key.starts_with("ring") || !key.ends_with("_addr")) return std::nullopt;
  return parse_number(key.substr(4, key.size() - 9));
}

struct CorosyncNode {
  std::size_t line = 0;
  std::optional<std::uint32_t> id;
  std::string name;
  std::uint32_t votes = 1;
  std::map<std::uint32_t, std::string> addresses;  // By link.
};

// Corosync may run beside lockd for a while, and takes a few ports.
constexpr std::uint16_t kUsualPort = 5500;
constexpr std::uint16_t kOtherPort = 5700;
constexpr std::uint16_t kNearPorts = 8;

std::uint16_t free_port(const Settings& settings) {
  const bool taken = std::ranges::any_of(settings, [&](const Setting& one) {
    const auto port = one.key == "mcastport" ? parse_number(one.value) : std::nullopt;
    return port && *port + kNearPorts > kUsualPort && *port < kUsualPort + kNearPorts;
  });
  return taken ? kOtherPort : kUsualPort;
}

class Translation {
 public:
  explicit Translation(const Settings& settings)
      : settings_(settings), port_(free_port(settings)) {}

  base::Result<CorosyncCluster, std::string> run() {
    for (const auto step : {&Translation::read_name, &Translation::read_options,
                            &Translation::read_nodes, &Translation::read_member_blocks,
                            &Translation::check_nodes, &Translation::take_addresses}) {
      if (auto done = (this->*step)(); !done) return base::error(done.error());
    }
    take_nodes();
    for (const Setting& setting : settings_) judge(setting);
    advise_on_votes();
    cluster_.uuid = uuid();
    return std::move(cluster_);
  }

 private:
  using Done = base::Result<void, std::string>;

  void leave_out(const std::string& key, const std::string& why) {
    const auto same = std::ranges::find(cluster_.left_out, why, &LeftOut::why);
    if (same == cluster_.left_out.end()) {
      cluster_.left_out.push_back({{key}, why});
    } else if (std::ranges::find(same->keys, key) == same->keys.end()) {
      same->keys.push_back(key);
    }
  }

  Done read_name() {
    const Setting* named = nullptr;
    for (const Setting& setting : settings_) {
      if (setting.full() != "totem.cluster_name") continue;
      if (named != nullptr && named->value != setting.value) {
        return wrong_in(setting.line, "this file has two clusters, " + as_it_stands(named->value) +
                                          " and " + as_it_stands(setting.value) +
                                          ". Import each from a file of its own");
      }
      named = &setting;
    }
    if (named == nullptr) {
      cluster_.name = kUnnamed;
      leave_out("totem.cluster_name", "it is not set, so the cluster is called ringlock");
      return {};
    }
    for (const char c : named->value) {
      const bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
                         (c >= 'A' && c <= 'Z') || c == '.' || c == '_' || c == '-';
      if (plain || !cluster_.name.ends_with('-')) cluster_.name += plain ? c : '-';
    }
    cluster_.name.resize(std::min(cluster_.name.size(), kClusterNameBytesMax));
    if (cluster_.name.find_first_not_of('-') == std::string::npos) cluster_.name = kUnnamed;
    if (named->value != cluster_.name) {
      leave_out("totem.cluster_name",
                "the cluster is called " + cluster_.name +
                    ". A name can have up to 64 letters, digits, '.', '_' and '-'");
    }
    return {};
  }

  Done read_options() {
    auto options = options_in(settings_);
    if (!options) return base::error(options.error());
    cluster_.options = std::move(*options);
    leave_out("totem.token",
              "the token time-out is " + std::to_string(cluster_.options.token) +
                  " ms, so the native Ringlock locks of a failed node are free after " +
                  std::to_string(cluster_.options.lease) +
                  " ms. A shorter time-out frees them sooner, but causes nodes to be fenced after "
                  "shorter pauses");
    return {};
  }

  Done read_nodes() {
    std::map<std::size_t, CorosyncNode> nodes;
    for (const Setting& setting : settings_) {
      if (setting.section != "nodelist.node") continue;
      CorosyncNode& node = nodes[setting.part];
      if (node.line == 0) node.line = setting.line;
      const bool id = setting.key == "nodeid";
      if (id || setting.key == "quorum_votes") {
        const auto number = parse_number(setting.value);
        if (!number || (id ? *number == 0 : *number > kVotesMax)) {
          return wrong_in(setting.line, setting.key + " is " + as_it_stands(setting.value) +
                                            "; it must be a number from " +
                                            (id ? "1 to 4294967295" : "0 to 255"));
        }
        (id ? node.id.emplace() : node.votes) = *number;
      } else if (setting.key == "name") {
        node.name = setting.value;
      } else if (const auto link = link_of(setting.key)) {
        if (auto fine = read_address(setting, node.addresses[*link]); !fine) return fine;
      }
    }
    for (auto& [part, node] : nodes) nodes_.push_back(std::move(node));
    return {};
  }

  // The link of the interface section that is, or contains, this part of the file.
  std::uint32_t link_at(std::size_t part) const {
    std::uint32_t link = 0;
    for (const Setting& setting : settings_) {
      const bool is_number = setting.key == "ringnumber" || setting.key == "linknumber";
      if (is_number && setting.section == "totem.interface" && setting.part <= part)
        link = parse_number(setting.value).value_or(0);
    }
    return link;
  }

  // Files from corosync 1 have no nodelist. Each interface lists the nodes, in the same order.
  Done read_member_blocks() {
    if (!nodes_.empty()) return {};
    std::map<std::uint32_t, std::size_t> counts;
    for (const Setting& setting : settings_) {
      if (setting.full() != "totem.interface.member.memberaddr") continue;
      const std::uint32_t link = link_at(setting.part);
      const std::size_t position = counts[link]++;
      if (position == nodes_.size()) nodes_.emplace_back().line = setting.line;
      if (auto fine = read_address(setting, nodes_[position].addresses[link]); !fine) return fine;
    }
    return {};
  }

  // corosync takes the IPv4 address of the first link as the id.
  std::uint32_t generated_id(const CorosyncNode& node) {
    in_addr address{};
    if (!node.addresses.empty() &&
        inet_pton(AF_INET, node.addresses.begin()->second.c_str(), &address) == 1 &&
        address.s_addr != 0) {
      const bool clears_high_bit = std::ranges::any_of(settings_, [](const Setting& one) {
        return one.full() == "totem.clear_node_high_bit" && one.value == "yes";
      });
      return ntohl(address.s_addr) & (clears_high_bit ? 0x7fffffffU : 0xffffffffU);
    }
    leave_out("nodelist.node.nodeid",
              "nodes without an id or an IPv4 address are numbered in the order of the file. If "
              "programs have stored the ids, add those that \"corosync-quorumtool -l\" shows");
    std::uint32_t id = 1;
    while (std::ranges::any_of(nodes_, [id](const CorosyncNode& one) { return one.id == id; }))
      ++id;
    return id;
  }

  std::uint16_t corosync_port(std::uint32_t link) const {
    constexpr std::uint32_t kFirstPort = 5405;
    std::uint32_t port = kFirstPort + link % kNearPorts;
    for (const Setting& setting : settings_) {
      if (setting.full() == "totem.interface.mcastport" && link_at(setting.part) == link)
        port = parse_number(setting.value).value_or(port);
    }
    return static_cast<std::uint16_t>(port);
  }

  static Done read_address(const Setting& setting, std::string& address) {
    address = setting.value;
    if (address.ends_with('.')) address.pop_back();
    const bool has_port = std::ranges::count(setting.value, ':') == 1;
    if (!has_port && base::parse_address(with_port(address))) return {};
    return wrong_in(setting.line, setting.key + " is " + as_it_stands(setting.value) +
                                      "; it must be an address such as 192.0.2.1, or a host name");
  }

  Done check_nodes() {
    if (nodes_.empty()) {
      return base::error(std::string(
          "it has no nodelist. Add one to a copy of the file, with the nodeid, name and ring0_addr "
          "of each node, and import that. \"corosync-quorumtool -l\" shows the nodes"));
    }
    if (nodes_.size() > kNodesMax) {
      return base::error(
          "it has " + std::to_string(nodes_.size()) +
          " nodes, but a Ringlock cluster can have at most 32. Remove some from a copy of the "
          "file; those machines can take locks as agents (lockctl setup agent)");
    }
    std::map<std::uint32_t, std::size_t> lines;
    for (CorosyncNode& node : nodes_) {
      if (!node.id) node.id = generated_id(node);
      const auto [other, fresh] = lines.emplace(*node.id, node.line);
      if (!fresh) {
        return wrong_in(node.line, "this node has the nodeid " + std::to_string(*node.id) +
                                       ", as does the node in line " +
                                       std::to_string(other->second) +
                                       ". If these are nodes of several clusters, import each "
                                       "cluster from a file of its own");
      }
    }
    const auto votes = [](const CorosyncNode& node) { return node.votes > 0; };
    if (std::ranges::none_of(nodes_, votes))
      return base::error(
          std::string("no node has a vote; change quorum_votes in a copy of the file"));
    std::ranges::sort(nodes_, {}, [](const CorosyncNode& node) { return *node.id; });
    return {};
  }

  // The first two links on which each node has an address of its own.
  Done take_addresses() {
    std::set<std::string> taken;
    for (const auto& [link, address] : nodes_.front().addresses) {
      std::set<std::string> own = taken;
      for (const CorosyncNode& node : nodes_) {
        const auto found = node.addresses.find(link);
        if (found != node.addresses.end()) own.insert(found->second);
      }
      if (own.size() != taken.size() + nodes_.size()) continue;
      links_.push_back(link);
      cluster_.corosync_ports.push_back(corosync_port(link));
      if (links_.size() == kLinksMax) break;
      taken = std::move(own);
    }
    if (!links_.empty()) return {};
    return wrong_in(nodes_.front().line,
                    "two nodes have the same address, or one has none. Give each node a ring0_addr "
                    "of its own in a copy of the file, and import that");
  }

  std::string address_of(const CorosyncNode& node, std::uint32_t link) const {
    auto address = base::parse_address(with_port(node.addresses.at(link)));
    address->port = port_;
    return to_string(*address);
  }

  void take_nodes() {
    for (const CorosyncNode& node : nodes_) {
      ClusterNode taken;
      taken.id = *node.id;
      taken.votes = node.votes;
      taken.name = name_for(node);
      for (const std::uint32_t link : links_) taken.addresses.push_back(address_of(node, link));
      cluster_.nodes.push_back(std::move(taken));
    }
    if (links_.size() < kLinksMax) return;
    std::string how =
        "the second link is initially disabled. Once the cluster is running, enable it by running "
        "each of these commands on the node that it names:";
    for (const ClusterNode& node : cluster_.nodes) {
      how += "\n    lockctl members set-addresses " + std::to_string(node.id) + " " +
             node.addresses[0] + " " + node.addresses[1];
    }
    leave_out("nodelist.node.ring" + std::to_string(links_[1]) + "_addr", how);
  }

  // As Pacemaker calls it: by its name, or else by the host name that is its address.
  std::string name_for(const CorosyncNode& node) {
    const std::string& address = node.addresses.at(links_.front());
    const bool is_host = base::parse_address(with_port(address))->is_name();
    std::string name = !node.name.empty() ? node.name : is_host ? address : "";
    if (name.empty()) return name;
    const auto has_it = [&](const ClusterNode& other) {
      return base::is_same_node_name(other.name, name);
    };
    const bool taken = std::ranges::any_of(cluster_.nodes, has_it);
    if (base::is_node_name(name) && !taken) return name;
    leave_out("nodelist.node.name",
              "node " + std::to_string(*node.id) + " cannot be named " + as_it_stands(name) +
                  (taken ? ", because another node has that name" : "") +
                  ". A name can have up to 64 printable ASCII characters without spaces. To choose "
                  "one, set name in the [[node]] entry");
    return "";
  }

  void judge(const Setting& setting) {
    const std::string key = setting.full();
    if (key == "quorum.two_node" || setting.section.starts_with("quorum.device")) return;
    if (key == "quorum.provider" && setting.value == "corosync_votequorum") return;
    if (key == "quorum.expected_votes") return judge_expected_votes(setting);
    if (key == "logging.debug" && setting.value != "off") {
      cluster_.debug = true;
      return;
    }
    if (setting.section == "nodelist.node" && is_taken(setting)) return;
    if (key == "totem.interface.mcastport") {
      return leave_out(
          key, "lockd uses UDP port " + std::to_string(port_) +
                   ", so that it can run alongside corosync. Open that port in the firewall");
    }
    if (key == "quorum.wait_for_all" && cluster_.options.two_node &&
        !cluster_.options.wait_for_all) {
      return leave_out(key,
                       "two_node always implies wait_for_all. To start one node alone, make sure "
                       "that the other one is off, and run \"corosync-quorumtool -e 1\"");
    }
    // What is off in corosync, there is not here.
    const bool off = setting.value == "0" || setting.value == "no" || setting.value == "off";
    if (off && setting.section == "quorum") return;
    if (const std::string why = advice_on(key); !why.empty()) leave_out(key, why);
  }

  bool is_taken(const Setting& setting) {
    const auto link = link_of(setting.key);
    if (!link) {
      return setting.key == "nodeid" || setting.key == "name" || setting.key == "quorum_votes";
    }
    if (std::ranges::find(links_, *link) == links_.end())
      leave_out(setting.full(),
                "at most two links are supported, and each needs an address for every node");
    return true;
  }

  void judge_expected_votes(const Setting& setting) {
    std::uint32_t votes = 0;
    for (const ClusterNode& node : cluster_.nodes) votes += node.votes;
    if (setting.value == std::to_string(votes)) return;
    leave_out(setting.full(),
              "the sum of the nodes' votes is used instead, which is " + std::to_string(votes));
  }

  void advise_on_votes() {
    const auto has_vote = [](const ClusterNode& node) { return node.votes > 0; };
    const bool two = std::ranges::count_if(cluster_.nodes, has_vote) == 2;
    bool has_device = false;
    std::string third = "a third machine";
    for (const Setting& setting : settings_) {
      if (!setting.section.starts_with("quorum.device")) continue;
      has_device = true;
      if (setting.key == "host") third = printable(setting.value);
    }
    const std::string witness =
        "Let " + third +
        " vote as a witness, which serves no programs: once the cluster is running, run \"lockctl "
        "invite --witness --id 1000\" on a node, and run the printed command on that machine";
    if (has_device) {
      leave_out("quorum.device", "a witness takes the place of the quorum device. " + witness);
    } else if (two && cluster_.options.two_node) {
      leave_out("quorum.two_node",
                "it applies only to programs written for corosync, because they rely on node "
                "fencing. Ringlock's own locks still need both nodes. " +
                    witness);
    } else if (two) {
      leave_out("nodelist",
                "both nodes are needed: if one fails, no locks are granted. " + witness);
    }
  }

  std::string uuid() const {
    std::string text = cluster_.name;
    for (const ClusterNode& node : cluster_.nodes) text += node_entry(node);
    return uuid_of_text(text);
  }

  static constexpr std::size_t kLinksMax = 2;

  const Settings& settings_;
  std::uint16_t port_;
  std::vector<CorosyncNode> nodes_;
  std::vector<std::uint32_t> links_;
  CorosyncCluster cluster_;
};

}  // namespace

std::string uuid_of_text(const std::string& text) {
  // Version 8, which is for UUIDs that are made in a way of one's own.
  const std::uint64_t high =
      (base::hash_bytes(1, base::bytes_of(text)) & ~std::uint64_t{0xf000}) | 0x8000;
  const std::uint64_t low =
      (base::hash_bytes(2, base::bytes_of(text)) >> 2) | (std::uint64_t{1} << 63);
  std::array<char, 40> out{};
  std::snprintf(out.data(), out.size(), "%08x-%04x-%04x-%04x-%012llx",
                static_cast<unsigned>(high >> 32), static_cast<unsigned>(high >> 16 & 0xffff),
                static_cast<unsigned>(high & 0xffff), static_cast<unsigned>(low >> 48),
                static_cast<unsigned long long>(low & 0xffffffffffff));
  return out.data();
}

base::Result<CorosyncCluster, std::string> cluster_of(const CorosyncSettings& settings) {
  return Translation(settings).run();
}

}  // namespace tools::lockctl
