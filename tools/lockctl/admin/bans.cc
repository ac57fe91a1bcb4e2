#include "tools/lockctl/admin/bans.h"

#include <strings.h>

#include <algorithm>
#include <cctype>
#include <vector>

#include "base/near_word.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/admin/agent_list.h"

namespace tools::lockctl {

namespace {

std::string folded_agent_name(std::string name) {
  for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return name;
}

// The case and the domain count for less than the rest, so "DB7.example.org" is nearest to "db7".
std::string nearest_agent(const std::string& typed, const std::vector<std::string>& names) {
  const auto host = [](const std::string& name) {
    return folded_agent_name(name.substr(0, name.find('.')));
  };
  const auto distance = [&](const std::string& name) {
    const std::size_t wrong = base::wrong_letters(host(typed), host(name));
    const bool is_transposed = wrong == 2 && std::ranges::is_permutation(host(typed), host(name));
    return std::pair(is_transposed ? 1 : wrong,
                     base::wrong_letters(folded_agent_name(typed), folded_agent_name(name)));
  };
  const auto nearest = std::ranges::min_element(names, {}, distance);
  if (nearest == names.end() || distance(*nearest).first > host(typed).size() / 2) return "";
  return printable(*nearest);
}

BanReport report_ban(const MembersChanged& change, const std::string& typed,
                     const AgentList& before) {
  BanReport report{change, 0, before.gaps.empty()};
  std::vector<std::string> names;
  for (const AgentList::Entry& one : before.connected) {
    names.push_back(one.agent.name);
    if (one.agent.name == typed || strcasecmp(one.agent.serial.c_str(), typed.c_str()) == 0)
      ++report.disconnected;
  }
  if (report.disconnected > 0) {
    report.remarks = (change.done ? "The ban disconnected " : "The ban would disconnect ") +
                     std::to_string(report.disconnected) +
                     (report.disconnected == 1 ? " agent.\n" : " agents.\n");
  } else {
    report.suggestion = nearest_agent(typed, names);
    report.remarks = std::string("The ban matched no connected agent") +
                     (report.all_asked ? "" : " on the nodes that answered") +
                     ". It also applies to agents that connect later.\n";
  }
  if (!report.suggestion.empty()) {
    report.remarks += "Did you mean \"" + report.suggestion + "\"?" +
                      (change.done ? " To lift this ban, run: lockctl agents unban " + typed : "") +
                      "\n";
  }
  for (const AgentList::Gap& gap : before.gaps) {
    report.remarks += "The agents of node " + base::to_string(gap.node) +
                      " were not counted: " + gap.reason + "\n";
  }
  return report;
}

BanReport report_unban(const MembersChanged& change, const std::string& typed,
                       const std::vector<base::AgentBan>& before) {
  BanReport report{change};
  if (std::ranges::contains(before, typed, &base::AgentBan::name)) return report;
  std::vector<std::string> names(before.size());
  std::ranges::transform(before, names.begin(), &base::AgentBan::name);
  report.suggestion = nearest_agent(typed, names);
  if (!report.suggestion.empty())
    report.remarks = "There was no such ban. Did you mean \"" + report.suggestion + "\"?\n";
  return report;
}

}  // namespace

// The change goes ahead even if the state before it cannot be read.
base::Result<BanReport, Failure> change_ban(Query& query, const BanOptions& options,
                                            const Progress& progress) {
  if (!options.banned) {
    const auto bans = query.bans().value_or(std::vector<base::AgentBan>());
    const auto change = apply_change(query, options, progress);
    if (!change) return base::error(change.error());
    return report_unban(*change, options.agent, bans);
  }
  const auto agents = list_agents(query);
  const auto change = apply_change(query, options, progress);
  if (!change) return base::error(change.error());
  return agents ? report_ban(*change, options.agent, *agents) : BanReport{*change, 0, false};
}

std::string text_of(const BanReport& report) {
  return text_of(report.change) + report.remarks;
}

std::string json_of(const BanReport& report) {
  Json json = Json::parse(json_of(report.change));
  json["disconnected"] = report.disconnected;
  json["all_asked"] = report.all_asked;
  json["suggestion"] = or_null(!report.suggestion.empty(), report.suggestion);
  return line(json);
}

}  // namespace tools::lockctl
