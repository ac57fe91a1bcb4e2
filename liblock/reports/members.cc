#include "liblock/reports/members.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "liblock/reports/columns.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/health.h"
#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

// A member, and what the cluster knows of its node.
struct KnownMember : protocol::Member {
  std::optional<protocol::ClusterNode> known;
  std::optional<std::string> name;  // Empty: it has none.
  bool is_disk_known = false;
  bool through_agent = false;
};

std::vector<KnownMember> known_members(const MemberList& list) {
  // While a ring forms, the daemon knows nobody's disk, not even its own.
  const bool knows_disks =
      list.cluster && std::ranges::any_of(list.cluster->nodes, &protocol::ClusterNode::has_disk);
  std::vector<KnownMember> members;
  for (const protocol::Member& member : list.members) {
    members.push_back({member, std::nullopt, std::nullopt});
    members.back().through_agent = list.through_agent;
    if (list.names) members.back().name = name_in(*list.names, member.node);
    if (const auto* known = find_node(list, value(member.node))) members.back().known = *known;
    members.back().is_disk_known = knows_disks || member.state == protocol::MemberState::active;
  }
  return members;
}

const char* state(protocol::MemberState state) {
  switch (state) {
    case protocol::MemberState::absent:
      return "absent";
    case protocol::MemberState::member:
      return "in ring";
    case protocol::MemberState::loading:
      return "loading";
    case protocol::MemberState::active:
      return "active";
  }
  return "?";
}

Cell votes(const KnownMember& member) {
  const std::string votes = std::to_string(member.votes) + (member.witness ? " (witness)" : "");
  if (!member.known || !member.known->member) return {votes, member.votes};
  if (member.known->joining) return {votes + " (joining)", member.votes};
  const bool here = member.state != protocol::MemberState::absent;
  const bool none = here && member.is_disk_known && !member.known->has_disk && member.votes > 0;
  return {none ? "none (new disk)" : votes, member.votes};
}

Cell version(const KnownMember& member) {
  if (!member.known) return {"-"};
  return {member.known->program.empty() ? "-" : printable(member.known->program),
          text(member.known->program)};
}

Cell seen(const protocol::ClusterNode& node) {
  if (!node.heard) return {"-", Json()};
  const auto seconds = std::chrono::floor<std::chrono::seconds>(node.heard_ago);
  return {seconds.count() == 0 ? "now" : format_duration(seconds) + " ago", seconds.count()};
}

Cell seen(const KnownMember& member) {
  const Cell here = {"now", 0};
  if (!member.known) return {member.self ? here.text : "-"};
  return member.self ? here : seen(*member.known);
}

std::string addresses(const KnownMember& member) {
  std::string addresses = printable(member.address);
  if (!member.known || member.known->second_address.empty()) return addresses;
  addresses += " " + printable(member.known->second_address);
  if (member.known->broken_link == 0) return addresses;
  return addresses + " (link " + std::to_string(member.known->broken_link) + " is broken)";
}

Cell name(const KnownMember& member) {
  if (!member.name) return {"-"};
  if (member.name->empty()) return {"-", Json()};
  return cell::name(*member.name);
}

bool has_name(const KnownMember& member) {
  return member.name && !member.name->empty();
}

// What programs get of a member that the cluster knows.
template <typename Value>
Cell if_known(const KnownMember& member, Value protocol::ClusterNode::*value) {
  return member.known ? cell::json((*member.known).*value) : Cell{};
}

const Column<KnownMember> kMembers[] = {
    {"NODE", "node", [](auto& v) { return cell::member(v.node, v.self, v.through_agent); }},
    {"STATE", "state", [](auto& v) { return cell::word(state(v.state)); }},
    {nullptr, "self", [](auto& v) { return cell::flag(v.self); }},
    {"VOTES", "votes", [](auto& v) { return votes(v); }},
    {nullptr, "witness", [](auto& v) { return cell::flag(v.witness); }},
    {nullptr, "address", [](auto& v) { return cell::name(v.address); }},
    {nullptr, "incarnation", [](auto& v) { return cell::json(hexadecimal(v.incarnation)); }},
    {"VERSION", "version", [](auto& v) { return version(v); }},
    {nullptr, "joining", [](auto& v) { return if_known(v, &protocol::ClusterNode::joining); }},
    {nullptr, "second_address",
     [](auto& v) { return v.known ? cell::name(v.known->second_address) : Cell{}; }},
    {nullptr, "broken_link",
     [](auto& v) { return if_known(v, &protocol::ClusterNode::broken_link); }},
    {nullptr, "votes_with_its_disk",
     [](auto& v) { return if_known(v, &protocol::ClusterNode::has_disk); }},
    {"LAST SEEN", "seen_seconds", [](auto& v) { return seen(v); }},
    {"NAME", "name", [](auto& v) { return name(v); }, has_name},
    {"ADDRESS", nullptr, [](auto& v) { return Cell{addresses(v)}; }},
};

// Nodes that are no members, and ask to be let in.
const Column<protocol::ClusterNode> kStrangers[] = {
    {nullptr, "node", [](auto& v) { return cell::count(value(v.node)); }},
    {nullptr, "address", [](auto& v) { return cell::name(v.address); }},
    {nullptr, "version", [](auto& v) { return cell::name(v.program); }},
    {nullptr, "seen_seconds", [](auto& v) { return seen(v); }},
};

std::vector<protocol::ClusterNode> strangers(const protocol::ClusterView& cluster) {
  std::vector<protocol::ClusterNode> found;
  if (cluster.version == 0) return found;
  std::ranges::copy_if(cluster.nodes, std::back_inserter(found),
                       [](const protocol::ClusterNode& node) { return !node.member; });
  return found;
}

}  // namespace

const protocol::ClusterNode* find_node(const MemberList& list, std::uint32_t node) {
  if (!list.cluster) return nullptr;
  const auto& nodes = list.cluster->nodes;
  const auto found = std::ranges::find(nodes, protocol::NodeId{node}, &protocol::ClusterNode::node);
  return found == nodes.end() ? nullptr : &*found;
}

base::Result<std::uint32_t, Failure> member_called(const MemberList& list,
                                                   const std::string& word) {
  for (const protocol::Member& member : list.members) {
    if (word == base::to_string(member.node)) return value(member.node);
  }
  for (const protocol::Member& member : list.members) {
    if (list.names && base::is_same_node_name(word, name_in(*list.names, member.node)))
      return value(member.node);
  }
  return base::error(
      Failure{kBusy, "refused: no member is named " + printable(word) + "; see lockctl members"});
}

std::string text_of(const MemberList& list) {
  std::string out = table(kMembers, known_members(list));
  const std::string links = health_section(list.health, list.names.value_or(protocol::Names{}));
  if (!list.cluster) return out + links;
  const protocol::ClusterView& cluster = *list.cluster;
  for (const protocol::ClusterNode& node : strangers(cluster)) {
    out += "asking to join: node " + std::to_string(value(node.node)) + " from " +
           printable(node.address) + ", version " + printable(node.program) + "\n";
  }
  if (cluster.version != 0) {
    out += "version " + std::to_string(cluster.version) + " of the members, format " +
           std::to_string(cluster.format);
    if (!cluster.change.empty()) out += ": " + printable(cluster.change);
    out += cluster.settled ? "\n" : " (under way)\n";
  }
  if (!cluster.waits.empty()) out += printable(cluster.waits) + "\n";
  return out + links;
}

std::string json_of(const MemberList& list) {
  Json all = {{"members", json_of(kMembers, known_members(list))}};
  if (list.cluster) {
    all["asking"] = json_of(kStrangers, strangers(*list.cluster));
    all["members_version"] = list.cluster->version;
    all["format"] = list.cluster->format;
    all["settled"] = list.cluster->settled;
    all["change"] = text(list.cluster->change);
    all["waits"] = text(list.cluster->waits);
  }
  all = with_health(std::move(all), list.health);
  if (list.through_agent) all["agent"] = true;
  return line(all);
}

}  // namespace liblock::reports
