#include "tools/lockctl/setup/cluster_file.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/address.h"
#include "base/toml.h"

namespace tools::lockctl {
namespace {

constexpr const char* kPort = ":5500";
constexpr const char* kAgentPort = ":5600";
constexpr const char* kAgentHead =
    "# The configuration of lockd-agent, written by \"lockctl setup agent\". It has a secret key: "
    "only\n"
    "# root and the user of lockd may read it.\n";

// A JSON string is also a TOML string, except that TOML needs an escape for DEL.
std::string toml_string(const std::string& text) {
  std::string quoted;
  for (const char c :
       nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace))
    quoted += c == '\x7f' ? "\\u007f" : std::string(1, c);
  return quoted;
}

// Keys of no table, each with the text of its value.
using Keys = std::vector<std::pair<std::string, std::string>>;

Keys keys_of(const OwnPart& own) {
  return {{"node_id", std::to_string(own.id)},
          {"key_file", toml_string(own.key_file)},
          {"state_dir", toml_string(own.state_dir)},
          {"socket", toml_string(own.socket)}};
}

std::string list_of(const std::vector<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) list += (list.empty() ? "" : ", ") + toml_string(text);
  return "[" + list + "]";
}

// On lines of their own, as people know PEM. A text that would end such a string is no PEM.
std::string pem_value(const std::string& text) {
  const bool plain = std::ranges::all_of(
      text, [](char c) { return c == '\n' || (c >= ' ' && c <= '~' && c != '"' && c != '\\'); });
  return plain ? "\"\"\"\n" + text + "\"\"\"" : toml_string(text);
}

Keys keys_of(const AgentPart& agent) {
  return {{"nodes", list_of(agent.nodes)},
          {"certificate", pem_value(agent.certificate)},
          {"key", pem_value(agent.key)},
          {"authority", pem_value(agent.authority)}};
}

std::string lines_of(const Keys& keys) {
  std::string lines;
  for (const auto& [key, value] : keys) lines += key + " = " + value + "\n";
  return lines;
}

// The file with these keys set; all else in it stays.
std::string with_keys(const std::string& file, const Keys& keys) {
  const toml::table table = toml::parse(file);
  std::vector<std::string> lines;
  std::istringstream in(file);
  // A byte order mark would be invalid after the lines that are put in front.
  if (file.starts_with("\xef\xbb\xbf")) in.ignore(3);
  for (std::string line; std::getline(in, line);) lines.push_back(line + "\n");
  Keys missing;
  for (const auto& [key, value] : keys) {
    const toml::node* there = table.get(key);
    if (there == nullptr) {
      missing.emplace_back(key, value);
      continue;
    }
    const toml::source_region& place = there->source();
    for (std::size_t at = place.begin.line; at < place.end.line; ++at) lines[at].clear();
    lines[place.begin.line - 1] = lines_of({{key, value}});
  }
  std::string out = lines_of(missing);  // Keys of no table stand before all tables.
  for (const std::string& line : lines) out += line;
  return out;
}

// Texts of a list; what is something else is left out.
std::vector<std::string> texts_in(const toml::array* list) {
  std::vector<std::string> texts;
  for (std::size_t i = 0; list != nullptr && i < list->size(); ++i) {
    if (const auto text = list->get(i)->value<std::string>()) texts.push_back(*text);
  }
  return texts;
}

std::string wrong_at(const toml::parse_error& error) {
  return "line " + std::to_string(error.source().begin.line) + ": " +
         std::string(error.description());
}

// The nodes come last, so that another entry can be appended.
std::string rewritten(toml::table table, const std::vector<ClusterNode>& nodes) {
  table.erase("node");
  for (auto&& [key, value] : table) {
    if (toml::table* inner = value.as_table()) inner->is_inline(false);
  }
  std::ostringstream text;
  text << "# The configuration of lockd, written by lockctl. The manual page lockd.toml(5) has all "
          "keys.\n"
       << toml::toml_formatter(table, toml::format_flags::none) << "\n";
  for (const ClusterNode& node : nodes) text << node_entry(node);
  return text.str();
}

}  // namespace

std::string with_port(const std::string& address) {
  const bool bare_ipv6 = address.find(':') != address.rfind(':') && !address.starts_with('[');
  if (bare_ipv6) return "[" + address + "]" + kPort;
  const std::size_t behind_host = address.starts_with('[') ? address.find(']') : 0;
  return address.find(':', behind_host) == std::string::npos ? address + kPort : address;
}

std::string host_of(const std::string& address) {
  const std::string whole = with_port(address);
  const std::string host = whole.substr(0, whole.rfind(':'));
  return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

std::string node_entry(const ClusterNode& node) {
  Keys keys = {{"id", std::to_string(node.id)}};
  if (!node.name.empty()) keys.emplace_back("name", toml_string(node.name));
  keys.emplace_back("addresses", list_of(node.addresses));
  if (node.votes != 1) keys.emplace_back("votes", std::to_string(node.votes));
  if (node.witness) keys.emplace_back("witness", "true");
  return "\n[[node]]\n" + lines_of(keys);
}

std::string new_cluster_file(const std::string& writer, const std::string& name,
                             const std::string& uuid, const std::vector<ClusterNode>& nodes,
                             const OwnPart& own, base::Duration lease_limit) {
  std::string file = "# The configuration of lockd, written by \"" + writer +
                     "\". The manual page lockd.toml(5) has all\n"
                     "# keys. \"lockd --check-config\" finds mistakes.\n";
  file += lines_of(keys_of(own));
  file += "\n[cluster]\nname = " + toml_string(name) + "\nuuid = " + toml_string(uuid) + "\n";
  // The key is not in [timing], because scripts append that table to this file.
  if (lease_limit > base::Duration(0)) {
    file +=
        "# This is the longest lease that a program can get, and the wait after a cold start.\n" +
        lines_of({{"lease_max_ms", std::to_string(lease_limit / std::chrono::milliseconds(1))}});
  }
  for (const ClusterNode& node : nodes) file += node_entry(node);
  return file;
}

base::Result<std::vector<ClusterNode>, std::string> nodes_in(const std::string& file) try {
  const toml::table table = toml::parse(file);
  std::vector<ClusterNode> nodes;
  const toml::array* entries = table["node"].as_array();
  for (std::size_t i = 0; entries != nullptr && i < entries->size(); ++i) {
    const toml::table* entry = entries->get(i)->as_table();
    if (entry == nullptr) continue;
    nodes.push_back(
        {(*entry)["id"].value_or(std::uint32_t{0}), texts_in((*entry)["addresses"].as_array()),
         (*entry)["witness"].value_or(false), (*entry)["votes"].value_or(std::uint32_t{1}),
         (*entry)["name"].value_or(std::string())});
  }
  if (nodes.empty()) return base::error(std::string("has no [[node]] entry"));
  return nodes;
} catch (const toml::parse_error& error) {
  return base::error(wrong_at(error));
}

std::uint32_t node_id_in(const std::string& file) {
  return toml::parse(file)["node_id"].value_or(std::uint32_t{0});
}

std::string adopted_file(const std::string& file, const OwnPart& own) {
  return with_keys(file, keys_of(own));
}

OwnPart own_part_in(const std::string& file) {
  const toml::table table = toml::parse(file);
  return {node_id_in(file), table["key_file"].value_or("key"),
          table["state_dir"].value_or("/var/lib/lockd"),
          table["socket"].value_or("/run/lockd/lockd.sock")};
}

ClusterIdentity identity_in(const std::string& file) {
  const toml::table table = toml::parse(file);
  ClusterIdentity cluster{table["cluster"]["name"].value_or(""),
                          table["cluster"]["uuid"].value_or(""),
                          table["cluster"]["generation"].value_or(std::uint32_t{0})};
  for (char& c : cluster.uuid) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return cluster;
}

base::Duration lease_limit_in(const std::string& file) {
  const toml::table table = toml::parse(file);
  const int limit =
      table["timing"]["lease_max_ms"].value_or(table["cluster"]["lease_max_ms"].value_or(0));
  return std::chrono::milliseconds(std::max(limit, table["timing"]["lease_ms"].value_or(0)));
}

std::string with_nodes(const std::string& file, const std::vector<ClusterNode>& nodes) {
  const auto is_same = [](const ClusterNode& a, const ClusterNode& b) {
    return a.id == b.id && a.witness == b.witness && !a.addresses.empty() && !b.addresses.empty() &&
           a.addresses.front() == b.addresses.front();
  };
  return std::ranges::is_permutation(*nodes_in(file), nodes, is_same)
             ? file
             : rewritten(toml::parse(file), nodes);
}

std::string with_tables(const std::string& file, const std::string& tables,
                        const std::vector<ClusterNode>& nodes) {
  const toml::table before = toml::parse(file);
  toml::table after = before;
  for (auto&& [name, wanted] : toml::parse(tables)) {
    toml::table* inner = after.insert(name, toml::table{}).first->second.as_table();
    if (inner == nullptr) continue;  // lockd will report the mistake.
    for (auto&& [key, value] : *wanted.as_table()) {
      if (key != "lease_ms" || (*inner)[key].value_or(0) < value.value_or(0))
        inner->insert_or_assign(key, value);
    }
  }
  return after == before && nodes_in(file) == nodes ? file : rewritten(std::move(after), nodes);
}

std::string with_cluster(const std::string& file, const ClusterIdentity& cluster,
                         const std::vector<ClusterNode>& nodes) {
  toml::table table = toml::parse(file);
  if (toml::table* inner = table["cluster"].as_table()) {
    inner->insert_or_assign("uuid", cluster.uuid);
    inner->insert_or_assign("generation", cluster.generation);
  }
  return rewritten(std::move(table), nodes);
}

std::string with_founders(const std::string& file, const std::string& name,
                          const std::vector<ClusterNode>& nodes) {
  return with_tables(file, name.empty() ? "" : "cluster.name = " + toml_string(name), nodes);
}

std::string without_machine_settings(const std::string& file) {
  toml::table table = toml::parse(file);
  const auto erase = [&](const char* name, const char* key) -> std::size_t {
    toml::table* inner = table[name].as_table();
    return inner == nullptr ? 0 : inner->erase(key);
  };
  const std::size_t erased =
      erase("network", "bind") + erase("agents", "listen") + erase("agents", "authority");
  return erased == 0 ? file : rewritten(std::move(table), *nodes_in(file));
}

AgentsPart agents_in(const std::string& file) {
  const toml::table table = toml::parse(file);
  const auto text = [](const auto& value) { return value.value_or(std::string()); };
  const std::string listen = text(table["agents"]["listen"]);
  return {table.contains("agents"), listen == "none" || listen == "auto" ? "" : listen,
          text(table["agents"]["authority"]), text(table["cluster"]["name"]),
          text(table["key_file"])};
}

std::string listen_for(const std::vector<ClusterNode>& nodes) {
  const auto ipv6 = [](const std::string& address) { return address.starts_with('['); };
  for (const ClusterNode& node : nodes) {
    if (std::ranges::any_of(node.addresses, ipv6)) return std::string("[::]") + kAgentPort;
  }
  return std::string("0.0.0.0") + kAgentPort;
}

// Nodes on loopback addresses share a machine, so they cannot all listen on all addresses.
std::string listen_like(const std::string& listen, const ClusterNode& node) {
  const auto like = base::parse_address(listen);
  const auto own = base::parse_address(node.addresses.front());
  if (!like || !own) return listen;
  const bool is_wildcard = like->host == "0.0.0.0" || like->host == "::";
  if (is_wildcard && !own->host.starts_with("127.")) return listen;
  const char* wildcard = listen.starts_with('[') ? "::" : "0.0.0.0";
  return to_string(base::Address{own->is_name() ? wildcard : own->host, like->port});
}

std::string agents_entry(const std::string& listen, const std::string& authority) {
  Keys keys = {{"listen", toml_string(listen)}};
  if (!authority.empty()) keys.emplace_back("authority", toml_string(authority));
  return "[agents]\n" + lines_of(keys);
}

std::vector<std::string> links_to(const std::vector<ClusterNode>& nodes,
                                  const std::string& listen) {
  const std::size_t colon = listen.rfind(':');
  const std::string port = colon == std::string::npos ? kAgentPort : listen.substr(colon);
  std::vector<std::string> links;
  for (const ClusterNode& node : nodes) {
    if (node.witness) continue;
    for (const std::string& one : node.addresses) {
      const std::string address = with_port(one);
      const std::string link = address.substr(0, address.rfind(':')) + port;
      if (links.empty() || links.back() != link) links.push_back(link);
    }
  }
  return links;
}

std::string new_agent_file(const AgentPart& agent) {
  return kAgentHead + lines_of({{"name", toml_string(agent.name)}}) +
         "# Programs take locks at this socket. Its permissions decide which users can.\n" +
         lines_of({{"socket", "\"/run/lockd/lockd.sock\""}, {"socket_mode", "\"0660\""}}) +
         lines_of(keys_of(agent));
}

base::Result<AgentPart, std::string> agent_in(const std::string& file) try {
  const toml::table table = toml::parse(file);
  const auto text = [&](const char* key) { return table[key].value_or(std::string()); };
  AgentPart agent{text("name"), texts_in(table["nodes"].as_array()), text("certificate"),
                  text("key"), text("authority")};
  if (agent.name.empty() || agent.nodes.empty() || agent.certificate.empty() || agent.key.empty() ||
      agent.authority.empty()) {
    return base::error(std::string("is not an agent configuration file"));
  }
  return agent;
} catch (const toml::parse_error& error) {
  return base::error(wrong_at(error));
}

std::string renewed_agent_file(const std::string& file, const AgentPart& agent) {
  return with_keys(file, keys_of(agent));
}

std::string agent_file_with_socket(const std::string& file, const std::string& socket) {
  return with_keys(file, {{"socket", toml_string(socket)}});
}

}  // namespace tools::lockctl
