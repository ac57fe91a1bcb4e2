#include "lockd/shell/config.h"

#include <arpa/inet.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <utility>

#include "base/os/secret_file.h"
#include "evs/net/address.h"
#include "evs/net/key_file.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/config_table.h"

namespace lockd {

namespace {

using std::chrono::milliseconds;

constexpr std::size_t kConfigBytesMax = std::size_t{1024} * 1024;
constexpr std::size_t kAddressesMax = 8;

std::optional<ClusterId> parse_uuid(std::string_view text) {
  ClusterId id{};
  if (text.size() != 36) return std::nullopt;
  std::size_t byte = 0;
  for (std::size_t i = 0; i < text.size();) {
    if (i == 8 || i == 13 || i == 18 || i == 23) {
      if (text[i++] != '-') return std::nullopt;
      continue;
    }
    const char* end = text.data() + i + 2;
    const auto [stop, error] = std::from_chars(text.data() + i, end, id[byte++], 16);
    if (error != std::errc{} || stop != end) return std::nullopt;
    i += 2;
  }
  if (std::all_of(id.begin(), id.end(), [](std::uint8_t b) { return b == 0; })) return std::nullopt;
  return id;
}

base::Result<std::string, std::string> read_text(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file) return base::error(path + ": cannot be opened; check that this user can read it");
  std::string text(kConfigBytesMax + 1, '\0');
  file.read(text.data(), static_cast<std::streamsize>(text.size()));
  if (file.bad()) return base::error(path + ": cannot be read");
  text.resize(static_cast<std::size_t>(file.gcount()));
  if (text.size() > kConfigBytesMax) return base::error(path + ": is larger than 1 MiB");
  return text;
}

// The nodes whose entry has this host name as its name or in an address.
std::vector<base::NodeId> nodes_of_host(const std::vector<NodeConfig>& nodes,
                                        const std::string& host) {
  const auto is_of_host = [&](const base::Address& address) {
    return address.is_name() && is_same_host(address.host, host);
  };
  std::vector<base::NodeId> found;
  for (const NodeConfig& node : nodes) {
    if (is_same_host(node.name, host) || std::ranges::any_of(node.addresses, is_of_host)) {
      found.push_back(node.id);
    }
  }
  return found;
}

// The whole file, top to bottom.
class ConfigReader {
 public:
  ConfigReader(const toml::table& root, const std::string& source, const ConfigOverrides& overrides)
      : root_(root), overrides_(overrides), complaints_(source) {
    config_.source = source;
  }

  base::Result<Config, std::string> read() {
    TableReader top = reader(&root_, "");
    if (top.has("node_id")) {
      config_.self = node_id(top, "node_id");
    } else {
      top.override_with("node_id", "", "");  // Keeps its place before the tables in print_config().
    }
    config_.key_file = path(top, "key_file", "the path of the cluster's key", {});
    config_.state_dir =
        path(top, "state_dir", "the path of the directory for the voting record", "/var/lib/lockd");
    config_.socket = path(top, "socket", "the path of the socket", "/run/lockd/lockd.sock");
    top.check_socket(config_.socket);
    config_.socket_mode = read_socket_mode(top);
    read_saved_table(top);
    config_.web_user = top.text("web_user", "the name or the id of a user", "lockd-web");
    const toml::table* cluster = top.table("cluster");
    const toml::array* nodes = top.tables("node");
    const toml::table* log = top.table("log");
    const toml::table* timing = top.table("timing");
    const toml::table* network = top.table("network");
    const toml::table* limits = top.table("limits");
    const toml::table* locks = top.table("locks");
    const toml::table* agents = top.table("agents");
    const toml::table* compat = top.table("compat");
    const toml::table* corosync = top.table("corosync");
    pending_.push_back(top);

    read_cluster(reader(cluster, "cluster"));
    read_nodes(nodes, top);
    choose_self(top);
    read_log(reader(log, "log"));
    read_timing(reader(timing, "timing"));
    read_network(reader(network, "network"));
    read_limits(reader(limits, "limits"));
    read_locks(reader(locks, "locks"));
    read_agents(reader(agents, "agents"));
    read_compat(reader(compat, "compat"));
    read_corosync(reader(corosync, "corosync"));
    finish_tables();
    if (!complaints_.any()) final_checks(top);
    if (complaints_.any()) return base::error(complaints_.text());
    return std::move(config_);
  }

 private:
  TableReader reader(const toml::table* table, const std::string& name) {
    const toml::source_position place =
        table == nullptr ? root_.source().begin : table->source().begin;
    return TableReader(table, name, place, complaints_, config_.settings);
  }

  static base::NodeId node_id(TableReader& table, std::string_view key) {
    return base::NodeId{static_cast<std::uint32_t>(table.number(key, 1, 4294967295))};
  }

  std::string path(TableReader& table, std::string_view key, const std::string& what,
                   const std::optional<std::string>& otherwise) {
    return full_path(table.text(key, what, otherwise));
  }

  std::string full_path(const std::string& text) const {
    if (text.empty() || text.front() == '/') return text;
    return (std::filesystem::path(config_.source).parent_path() / text).lexically_normal();
  }

  void read_saved_table(TableReader& top) {
    const toml::node* value = root_.get("saved_table");
    if (value == nullptr || value->is_boolean()) {
      config_.saves_table = top.flag("saved_table", true);
      return;
    }
    config_.saves_table = true;
    config_.saved_table = path(top, "saved_table", "true, false or the path of a file", {});
    // lockd removes the file at every start, so a mistake could cost it the key or the record.
    if (!config_.saved_table.empty() && !config_.saved_table.ends_with(".table"))
      top.wrong("saved_table", "must end in \".table\", as in \"/var/lib/lockd/locks.table\"");
  }

  void read_cluster(TableReader table) {
    config_.cluster_name = table.text("name", "a name for the cluster");
    const bool plain =
        std::all_of(config_.cluster_name.begin(), config_.cluster_name.end(), [](char c) {
          return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                 c == '.' || c == '_' || c == '-';
        });
    if (!plain || config_.cluster_name.size() > 64) {
      table.wrong("name", "must be up to 64 letters, digits, '.', '_' and '-'");
    }
    const std::string what =
        "the cluster's UUID, which is the same on every node (`cat /proc/sys/kernel/random/uuid` "
        "generates one)";
    const std::string uuid = table.text("uuid", what);
    const auto id = parse_uuid(uuid);
    if (id) config_.cluster = *id;
    if (!id && !uuid.empty()) table.wrong("uuid", "is \"" + shown(uuid) + "\"; it must be " + what);
    config_.generation = static_cast<std::uint32_t>(table.number("generation", 0, 4294967295, 0));
    // `lockctl setup` writes the key here, because scripts append a [timing] table to its file.
    if (table.has("lease_max_ms")) config_.lease_limit = read_lease_limit(table, milliseconds(0));
    using evs::net::Cipher;
    config_.cipher =
        table.choice<std::optional<Cipher>>("cipher",
                                            {{"auto", std::nullopt},
                                             {"chacha20-poly1305", Cipher::chacha20_poly1305},
                                             {"aes-256-gcm", Cipher::aes_256_gcm}},
                                            std::nullopt);
    config_.profile = table.choice<Profile>(
        "profile",
        {{"default", Profile::standard}, {"fast", Profile::fast}, {"storm", Profile::storm}},
        Profile::standard);
    read_multicast(table);
    pending_.push_back(std::move(table));
  }

  void read_multicast(TableReader& table) {
    const std::string what =
        "\"none\" or a multicast group with a port, such as \"239.192.0.1:5500\" or "
        "\"[ff02::5500]:5500\"";
    const std::string text = table.text("multicast", what, "none");
    if (text.empty() || text == "none") return;
    const auto group = evs::net::Address::parse(text);
    config_.multicast = base::parse_address(text);
    if (!group || !group->is_multicast() || !config_.multicast) {
      table.wrong("multicast", "is \"" + shown(text) + "\"; it must be " + what);
    }
  }

  void read_nodes(const toml::array* nodes, TableReader& top) {
    if (nodes == nullptr) {
      top.wrong("node", "is missing; there must be a [[node]] entry for every node");
      return;
    }
    std::map<base::NodeId, std::size_t> lines;
    NamesInFile names;
    for (const toml::node& entry : *nodes) {
      TableReader table = reader(entry.as_table(), "node");
      NodeConfig node;
      const bool has_id = table.has("id");
      node.id = node_id(table, "id");
      const std::size_t line = table.place("id").line;
      const auto [other, fresh] = lines.try_emplace(node.id, line);
      if (has_id && !fresh) {
        table.wrong("id", "is " + base::to_string(node.id) +
                              ", which is already used by the node on line " +
                              std::to_string(other->second) + "; node ids must be unique");
      }
      node.addresses = addresses(table);
      node.votes = static_cast<std::uint32_t>(table.number("votes", 0, 255, 1));
      node.witness = table.flag("witness", false);
      node.name = node_name(table, names);
      pending_.push_back(table);
      if (fresh) config_.nodes.push_back(std::move(node));
    }
    std::sort(config_.nodes.begin(), config_.nodes.end(),
              [](const NodeConfig& a, const NodeConfig& b) { return a.id < b.id; });
    if (config_.nodes.size() > evs::kMembersMax) {
      top.wrong("node", "has " + std::to_string(config_.nodes.size()) +
                            " entries; a cluster has at most 32 nodes");
    }
  }

  // The environment goes before the file, and the file before the host name.
  void choose_self(TableReader& top) {
    std::string origin;
    if (overrides_.node_id) {
      config_.self = *overrides_.node_id;
      origin = std::string("--node-id or ") + kNodeIdVariable;
    } else if (!top.has("node_id")) {
      const std::vector<base::NodeId> found = nodes_of_host(config_.nodes, overrides_.host_name);
      if (found.size() != 1) {
        top.wrong("node_id",
                  std::string("is missing, and ") + (found.empty() ? "no" : "more than one") +
                      " [[node]] entry has the host name \"" + shown(overrides_.host_name) +
                      "\" as its name or address; set node_id, --node-id or " + kNodeIdVariable);
        return;
      }
      config_.self = found.front();
      origin = "the host name";
    }
    const std::string id = base::to_string(config_.self);
    if (!origin.empty()) top.override_with("node_id", id, origin);
    const auto own = std::ranges::find(config_.nodes, config_.self, &NodeConfig::id);
    if (own == config_.nodes.end()) {
      if (config_.nodes.empty()) return;  // That is an error of its own.
      top.wrong("node_id", "is " + id + (origin.empty() ? "" : " (from " + origin + ")") +
                               ", but no [[node]] entry has this id; add one, or correct it");
    } else if (overrides_.advertise) {
      advertise(*own);
    }
  }

  void advertise(NodeConfig& own) {
    own.addresses = {*overrides_.advertise};
    bool is_own = false;
    for (Setting& setting : config_.settings) {
      if (setting.table != "node") continue;
      if (setting.key == "id") is_own = setting.value == base::to_string(own.id);
      if (!is_own || setting.key != "addresses") continue;
      setting.value = "[ '" + to_string(own.addresses.front()) + "' ]";
      setting.origin = std::string("--advertise or ") + kAdvertiseVariable;
    }
  }

  // With the line of each.
  using NamesInFile = std::vector<std::pair<std::string, std::size_t>>;

  static std::string node_name(TableReader& table, NamesInFile& names) {
    const std::string what =
        "a name of 1 to 64 printable ASCII characters without spaces, such as \"node1\"";
    const std::string name = table.text_if_there("name", what);
    if (name.empty()) return name;
    if (!base::is_node_name(name)) {
      table.wrong("name", "is \"" + shown(name) + "\"; it must be " + what);
      return "";
    }
    for (const auto& [other, line] : names) {
      if (!base::is_same_node_name(name, other)) continue;
      table.wrong("name", "is \"" + name + "\", which is already used by the node on line " +
                              std::to_string(line) + "; node names must be unique");
    }
    names.emplace_back(name, table.place("name").line);
    return name;
  }

  std::vector<base::Address> addresses(TableReader& table) {
    const std::string what =
        "a list of addresses such as [\"192.0.2.1:5500\"], [\"[2001:db8::1]:5500\"] or "
        "[\"node2.example:5500\"], with a UDP port";
    std::vector<base::Address> all;
    const toml::array* list = table.array("addresses", what);
    if (list == nullptr) return all;
    for (const toml::node& entry : *list) {
      const auto text = entry.value_exact<std::string>();
      const auto address = text ? base::parse_address(*text) : std::nullopt;
      if (address) {
        all.push_back(*address);
      } else {
        complaints_.add(entry.source().begin,
                        "[node] addresses contains " +
                            (text ? "\"" + shown(*text) + "\"" : "a value that is not a string") +
                            "; it must be " + what);
      }
    }
    if (list->empty() || list->size() > kAddressesMax) {
      table.wrong("addresses", "must have 1 to 8 entries");
    }
    return all;
  }

  void read_log(TableReader table) {
    config_.log_level = read_log_level(table);
    config_.log_format = read_log_format(table);
    pending_.push_back(std::move(table));
  }

  static milliseconds read_lease_limit(TableReader& table, milliseconds otherwise) {
    return table.duration("lease_max_ms", milliseconds(100), milliseconds(600'000), otherwise);
  }

  void read_timing(TableReader table) {
    // In a storm a hop takes a thousand tries, and a lease has to outlast the forming of a ring.
    const bool storm = config_.profile == Profile::storm;
    const bool fast = config_.profile == Profile::fast;
    const milliseconds token =
        table.duration("token_timeout_ms", milliseconds(20), milliseconds(60'000),
                       milliseconds(storm  ? 20'000
                                    : fast ? 100
                                           : 300));
    const milliseconds lease = table.duration("lease_ms", milliseconds(100), milliseconds(600'000),
                                              milliseconds(storm  ? 60'000
                                                           : fast ? 700
                                                                  : 2000));
    // At most a third of the token timeout and an eighth of the lease [safety rule 5]; else a lock
    // could be taken for lost on a healthy ring.
    const milliseconds hold_max = std::min(token / 3, lease / 8);
    config_.token_timeout = token;
    config_.lease = lease;
    config_.token_retransmit =
        table.duration("token_retransmit_ms", milliseconds(1), token / 4,
                       std::max(token / (storm ? 40 : 150), milliseconds(1)));
    // lockd-web refuses an unknown token only after the next rotation, and clients wait for that.
    config_.token_hold = table.duration("token_hold_ms", milliseconds(1), hold_max,
                                        std::min(hold_max, storm ? token / 20 : milliseconds(500)));
    config_.consensus_timeout = table.duration("consensus_timeout_ms", token / 2, 10 * token,
                                               storm ? token * 3 / 5 : token * 6 / 5);
    config_.lease_margin =
        table.duration("lease_margin_ms", milliseconds(1), lease / 2, lease / 10);
    const auto of_cluster = std::chrono::duration_cast<milliseconds>(config_.lease_limit);
    config_.lease_limit = std::max(lease, read_lease_limit(table, std::max(lease, of_cluster)));
    config_.clock_drift_ppm =
        static_cast<std::uint32_t>(table.number("clock_drift_ppm", 1, 100'000, 1000));
    config_.persist_timeout = table.duration("persist_timeout_ms", milliseconds(10),
                                             milliseconds(60'000), milliseconds(500));
    config_.table_wait = table.duration("table_wait_ms", milliseconds(0), milliseconds(3'600'000),
                                        std::chrono::ceil<milliseconds>(kDefaultTableWait));

    // What a healthy majority needs to form anew after a failure, without losing its own leases.
    const base::Duration needed = config_.token_timeout + config_.consensus_timeout +
                                  config_.token_timeout / 2 + config_.lease_margin;
    if (config_.lease < needed) {
      warn(table, "lease_ms",
           "is too short for this token_timeout_ms: when a node fails, programs on other nodes may "
           "lose their locks too; " +
               std::to_string(std::chrono::ceil<milliseconds>(needed).count()) +
               " or more is enough");
    }
    pending_.push_back(std::move(table));
  }

  void read_bind(TableReader& table) {
    const std::string what = std::string("\"auto\" or ") + kBindForm;
    const std::string text = table.text("bind", what, "auto");
    if (text != "auto") {
      config_.bind = text;
      if (!evs::net::Address::parse(text)) {
        table.wrong("bind", "is \"" + shown(text) + "\"; it must be " + what);
      }
    }
    if (!overrides_.bind) return;
    config_.bind = *overrides_.bind;
    table.override_with("bind", "'" + config_.bind + "'",
                        std::string("--bind or ") + kBindVariable);
  }

  void read_network(TableReader table) {
    read_bind(table);
    config_.datagram_bytes = table.number("datagram_bytes", 512, 60'000, kDatagramBytes);
    config_.offload = table.flag("offload", true);
    config_.busy_polling = table.flag("busy_polling", false);
    config_.second_link = table.flag("second_link", false);
    pending_.push_back(std::move(table));
  }

  void read_limits(TableReader table) {
    config_.connections_max = table.number("connections", 1, 65'536, 4096);
    config_.unwritten_bytes_max =
        table.number("unwritten_bytes", 65'536, 256 * 1024 * 1024, 256 * 1024);
    pending_.push_back(std::move(table));
  }

  void read_locks(TableReader table) {
    config_.keep_rights = table.flag("keep_rights", true);
    config_.no_rights_in =
        names(table, "no_rights_in", "a list of lockspaces, such as [\"accounts\"]",
              dlm::kMaxLockspaceName);
    pending_.push_back(std::move(table));
  }

  void read_agents(TableReader table) {
    const std::string what =
        "\"auto\", \"none\", or an address of this machine with a TCP port, such as "
        "\"0.0.0.0:5600\"";
    const std::string listen = table.text("listen", what, "auto");
    if (listen != "none" && listen != "auto") config_.agents_listen = listen;
    config_.refuses_agents = listen == "none";
    if (!config_.agents_listen.empty() && !evs::net::Address::parse(listen))
      table.wrong("listen", "is \"" + shown(listen) + "\"; it must be " + what);
    config_.agents_authority =
        path(table, "authority",
             "the path of the certificate authority file, which \"lockctl setup agent\" creates",
             "/etc/lockd/agents.pem");
    config_.agents_refused =
        names(table, "refuse", "a list of names or serial numbers, such as [\"db7\"]", 64);
    config_.agent_clients_max = table.number("clients", 1, 65'536, 32'768);
    pending_.push_back(std::move(table));
  }

  // Of a key that may be missing.
  static std::set<std::string> names(TableReader& table, std::string_view key,
                                     const std::string& what, std::size_t bytes_max) {
    std::set<std::string> all;
    const toml::array* list = table.array(key, what, true);
    for (std::size_t i = 0; list != nullptr && i < list->size(); ++i) {
      const auto name = list->get(i)->value_exact<std::string>();
      if (!name || name->empty() || name->size() > bytes_max) {
        table.wrong(key, "contains an invalid entry; it must be " + what);
        break;
      }
      all.insert(*name);
    }
    return all;
  }

  void read_compat(TableReader table) {
    const std::string what = "\"none\", or the path of a directory that only this lockd writes to";
    const std::string text = table.text("dlm_tree", what, "none");
    if (text != "none") config_.dlm_tree = full_path(text);
    pending_.push_back(std::move(table));
  }

  void read_corosync(TableReader table) {
    config_.corosync.two_node = table.flag("two_node", false);
    config_.corosync.wait_for_all = table.flag("wait_for_all", false);
    config_.corosync.config_version = table.number("config_version", 0, INT64_MAX, 0);
    pending_.push_back(std::move(table));
  }

  // Unknown keys, once it is known which keys there are elsewhere.
  void finish_tables() {
    std::map<std::string, std::string> all;
    for (const TableReader& table : pending_) {
      for (const std::string& key : table.known()) all.try_emplace(key, table.name());
    }
    for (TableReader& table : pending_) table.finish(all);
  }

  void final_checks(TableReader& top) {
    std::uint32_t votes = 0;
    for (const NodeConfig& node : config_.nodes) votes += node.votes;
    if (votes == 0) {
      top.wrong("node", "entries have no votes; at least one node must have a vote");
      return;
    }
    std::size_t voters = 0;
    for (const NodeConfig& node : config_.nodes) {
      if (node.votes > 0) ++voters;
      if (config_.nodes.size() > 1 && 2 * node.votes > votes) {
        warn_of_votes(top, "entry of node " + base::to_string(node.id) + " has " +
                               std::to_string(node.votes) + " of " + std::to_string(votes) +
                               " votes: without this node no locks are granted");
      }
    }
    if (voters == 2 && config_.nodes.size() == 2 && votes == 2) {
      warn_of_votes(top,
                    "entries list only two nodes: if either fails or the network splits, no locks "
                    "are granted (2 of 2 votes are needed); add a third node, or a witness");
    }
    const bool serves = std::any_of(config_.nodes.begin(), config_.nodes.end(),
                                    [](const NodeConfig& node) { return !node.witness; });
    if (!serves) {
      top.wrong("node", "entries are all witnesses; at least one node must serve programs");
    }
    config_.refuses_agents |= config_.own().witness;
    if (config_.own().witness && !config_.agents_listen.empty()) {
      top.wrong("agents",
                "sets \"listen\", but this node is a witness, which serves no programs; connect "
                "agents to the other nodes");
    }
    const auto ring = config_.ring().validate();
    if (!ring) top.wrong("node", "or [timing]: " + ring.error());
    const auto replica = config_.replica().validate();
    if (!replica) top.wrong("node", "or [timing]: " + replica.error());
  }

  void warn_of_votes(const TableReader& top, const std::string& what) {
    config_.vote_warnings.push_back(
        complaints_.at(top.place("node"), top.full("node") + " " + what));
  }

  void warn(const TableReader& table, std::string_view key, const std::string& what) {
    config_.warnings.push_back(complaints_.at(table.place(key), table.full(key) + " " + what));
  }

  const toml::table& root_;
  const ConfigOverrides& overrides_;
  Complaints complaints_;
  Config config_;
  std::vector<TableReader> pending_;  // Tables that were read, to look for unknown keys in.
};

}  // namespace

const NodeConfig& Config::own() const {
  return *std::find_if(nodes.begin(), nodes.end(),
                       [this](const NodeConfig& node) { return node.id == self; });
}

// Datagrams of lockd are short, so a rotation has room for more of them.
constexpr std::uint32_t kWindowGrowth = 8;

evs::Config Config::ring() const {
  const bool storm = profile == Profile::storm;
  evs::Config ring = storm ? evs::storm_config() : evs::Config{};
  ring.self = self;
  for (const NodeConfig& node : nodes) ring.nodes.push_back(node.id);
  ring.datagram_bytes_max = datagram_bytes;
  if (!storm) ring.window_growth = kWindowGrowth;
  ring.token_timeout = token_timeout;
  ring.token_retransmit = token_retransmit;
  ring.token_hold_max = token_hold;
  ring.consensus_timeout = consensus_timeout;
  ring.join_interval = token_timeout / (storm ? 40 : 12);
  ring.presence_interval = storm ? token_timeout / 20 : 2 * token_timeout / 3;
  ring.fail_to_receive_timeout = 3 * token_timeout;
  return ring;
}

// Members send notices once a second to those who are not there.
constexpr base::Duration kListenFirst = std::chrono::milliseconds(2500);

ReplicaConfig Config::replica() const {
  ReplicaConfig replica;
  replica.cluster = cluster;
  replica.self = self;
  for (const NodeConfig& node : nodes) {
    replica.nodes.push_back({node.id, node.votes, node.witness, node.name});
  }
  replica.reads = kNewestFormat;
  // A second address in the file is not used until an administrator turns that link on.
  replica.addresses = {to_string(own().addresses.front())};
  replica.lease = lease;
  replica.lease_limit = lease_limit;
  replica.lease_margin = lease_margin;
  replica.clock_drift_ppm = clock_drift_ppm;
  replica.persist_timeout = persist_timeout;
  replica.table_wait = table_wait;
  replica.listen_first = kListenFirst;
  return replica;
}

liblock::protocol::CorosyncInfo Config::corosync_info() const {
  liblock::protocol::CorosyncInfo info;
  info.settings = corosync;
  info.token_timeout = token_timeout;
  info.consensus_timeout = consensus_timeout;
  info.datagram_bytes = static_cast<std::uint32_t>(datagram_bytes);
  std::error_code ignored;
  info.folder = std::filesystem::absolute(source, ignored).parent_path();
  if (is_dev || info.folder.size() > liblock::protocol::kFolderBytesMax) info.folder.clear();
  return info;
}

base::Result<Config, std::string> parse_config(std::string_view text, const std::string& source,
                                               const ConfigOverrides& overrides) {
  try {
    const toml::table root = toml::parse(text, source);
    return ConfigReader(root, source, overrides).read();
  } catch (const toml::parse_error& error) {
    const std::string why = shown(error.description());
    const bool cut = why.find("end-of-file") != std::string::npos;
    return base::error(Complaints(source).at(
        error.source().begin,
        "is not valid TOML: " + why +
            (cut ? "; the file appears to be truncated: write it again" : "")));
  }
}

base::Result<std::string, std::string> read_private_file(const std::string& path) {
  struct stat status {};
  if (stat(path.c_str(), &status) != 0)
    return base::error(path + ": cannot be opened: " + reason(errno));
  if (!S_ISREG(status.st_mode)) return base::error(path + ": is not a file");
  if (const std::string error = base::secret_mode_error(path, status.st_mode); !error.empty()) {
    return base::error(path + ": " + error);
  }
  return read_text(path);
}

base::Result<Config, std::string> load_config(const std::string& path) {
  std::error_code code;
  if (!std::filesystem::exists(path, code)) {
    return base::error(
        path +
        ": is missing; run \"lockctl setup\" to create it, or specify another file with --config");
  }
  if (!std::filesystem::is_regular_file(path, code)) {
    return base::error(path + ": is not a file");
  }
  auto text = read_text(path);
  if (!text) return base::error(text.error());
  const auto overrides = overrides_from_environment();
  if (!overrides) return base::error(overrides.error());
  auto config = parse_config(*text, path, *overrides);
  if (config) use_stored_authority(*config);
  return config;
}

std::vector<std::string> changed_keys(const Config& before, const Config& after) {
  // By table and key. The keys of a node come behind its id.
  const auto values_of = [](const Config& config) {
    std::map<std::string, std::string> values;
    std::string node;
    for (const Setting& setting : config.settings) {
      if (setting.table == "node" && setting.key == "id") node = "node " + setting.value;
      if (setting.table == "node" && setting.key == "addresses") continue;
      if (setting.table == "network" && setting.key == "datagram_bytes") continue;
      if (setting.table == "agents" && setting.key == "refuse") continue;
      if (setting.key == "lease_max_ms" || setting.key == "saved_table") continue;
      const std::string& table = setting.table == "node" ? node : setting.table;
      values[(table.empty() ? "" : "[" + table + "] ") + setting.key] = setting.value;
    }
    return values;
  };
  const auto old = values_of(before);
  const auto present = values_of(after);
  std::vector<std::string> changed;
  for (const auto& [key, value] : old) {
    const auto found = present.find(key);
    if (found == present.end() || found->second != value) changed.push_back(key);
  }
  for (const auto& [key, value] : present) {
    if (old.count(key) == 0) changed.push_back(key);
  }
  return changed;
}

std::string print_config(const Config& config) {
  std::string text;
  std::string table;
  for (const Setting& setting : config.settings) {
    const bool entry = setting.table == "node" && setting.key == "id";
    if (setting.table != table || entry) {
      table = setting.table;
      text += entry ? "\n[[node]]\n" : "\n[" + table + "]\n";
    }
    text += setting.key + " = " + setting.value + "  # ";
    if (!setting.origin.empty()) {
      text += setting.origin;
    } else {
      text += setting.line == 0 ? "default" : config.source + ":" + std::to_string(setting.line);
    }
    text += '\n';
  }
  return text;
}

}  // namespace lockd
