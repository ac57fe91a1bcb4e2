#include "liblock/reports/health.h"

#include "liblock/reports/directory.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

std::string node_text(protocol::NodeId node, const protocol::Names& names = {}) {
  return "node " + id_and_name(node, names);
}

struct NamedLink : protocol::PeerLink {
  std::string node_name;
};

std::vector<NamedLink> named_links(const protocol::Health& health, const protocol::Names& names) {
  std::vector<NamedLink> links;
  links.reserve(health.links.size());
  for (const protocol::PeerLink& link : health.links)
    links.push_back({link, name_in(names, link.node)});
  return links;
}

const char* grade_text(protocol::LinkGrade grade) {
  switch (grade) {
    case protocol::LinkGrade::down:
      return "down";
    case protocol::LinkGrade::poor:
      return "poor";
    case protocol::LinkGrade::usable:
      return "usable";
    case protocol::LinkGrade::steady:
      return "steady";
  }
  return "?";
}

Cell percent(std::optional<std::uint8_t> loss) {
  if (!loss) return {"-", Json()};
  return {std::to_string(*loss) + "%", *loss};
}

Cell round_trip(const protocol::PeerLink& link) {
  if (!link.round_trip) return {"-", Json()};
  return {format_duration(*link.round_trip), seconds(*link.round_trip)};
}

const Column<NamedLink> kLinkColumns[] = {
    {"LINK TO", "node",
     [](auto& v) {
       return Cell{node_text(v.node), value(v.node)};
     }},
    {"GRADE", "grade", [](auto& v) { return cell::word(grade_text(v.grade)); }},
    {"LOSS IN", "loss_in_percent", [](auto& v) { return percent(v.loss_in_percent); }},
    {"LOSS OUT", "loss_out_percent", [](auto& v) { return percent(v.loss_out_percent); }},
    {"ROUND TRIP", "round_trip_seconds", [](auto& v) { return round_trip(v); }},
    {nullptr, "other_timeouts", [](auto& v) { return cell::flag(v.other_timeouts); }},
    {"NAME", nullptr, [](auto& v) { return cell::optional_name(v.node_name); },
     [](auto& v) { return !v.node_name.empty(); }},
};

const Column<protocol::PeerProbation> kProbationColumns[] = {
    {nullptr, "node", [](auto& v) { return cell::count(value(v.node)); }},
    {nullptr, "reason", [](auto& v) { return cell::name(v.reason); }},
    {nullptr, "why", [](auto& v) { return cell::name(v.why); }},
    {nullptr, "relapses", [](auto& v) { return cell::count(v.relapses); }},
    {nullptr, "elapsed_seconds", [](auto& v) { return cell::json(seconds(v.elapsed)); }},
    {nullptr, "remaining_seconds", [](auto& v) { return cell::json(seconds(v.remaining)); }},
    {nullptr, "blocked_by",
     [](auto& v) { return cell::known(v.blocked_by != protocol::NodeId{}, value(v.blocked_by)); }},
};

std::string probation_note(const protocol::PeerProbation& probation, const protocol::Names& names) {
  std::string out = node_text(probation.node, names) + " has been on probation for " +
                    format_duration(probation.elapsed) + " because " + printable(probation.why) +
                    ".";
  if (probation.relapses == 1) out += " It has relapsed once.";
  if (probation.relapses > 1) {
    out += " It has relapsed " + std::to_string(probation.relapses) + " times.";
  }
  const bool waits = probation.remaining > base::Duration::zero();
  const std::string remaining = format_duration(probation.remaining);
  if (probation.blocked_by != protocol::NodeId{}) {
    out += " It can rejoin " + (waits ? remaining + " after" : "when") + " its link to " +
           node_text(probation.blocked_by, names) + " recovers.";
  } else if (waits) {
    out += " It can rejoin in " + remaining + ".";
  }
  return out + "\n";
}

}  // namespace

std::string health_notes(const protocol::Health& health, const protocol::Names& names) {
  std::string out;
  for (const protocol::PeerProbation& probation : health.probation) {
    out += probation_note(probation, names);
  }
  for (const protocol::PeerLink& link : health.links) {
    if (!link.other_timeouts) continue;
    out += node_text(link.node, names) +
           " uses different time-outs. Set the same [timing] in lockd.toml on all nodes.\n";
  }
  return out;
}

std::string health_section(const protocol::Health& health, const protocol::Names& names) {
  if (health.links.empty()) return "";
  return "\n" + table(kLinkColumns, named_links(health, names)) + health_notes(health, names);
}

Json with_health(Json object, const protocol::Health& health) {
  object["links"] = json_of(kLinkColumns, named_links(health, {}));
  object["probation"] = json_of(kProbationColumns, health.probation);
  return object;
}

}  // namespace liblock::reports
