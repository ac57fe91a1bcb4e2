#include "tools/lockctl/doctor/diagnosis.h"

#include <algorithm>
#include <array>
#include <map>

#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/doctor/checks.h"

namespace tools::lockctl {
namespace {

const char* severity_word(Severity severity) {
  return severity == Severity::ok ? "ok" : severity == Severity::warning ? "warning" : "critical";
}

std::string finding_lines(const std::string& label, const Finding& finding) {
  const std::string& remedy = finding.remedy.text;
  return label + ": " + printable(finding.text) + "\n" +
         (remedy.empty() ? "" : "  what to do: " + printable(remedy) + "\n");
}

Json remedy_commands_json(const Remedy& remedy) {
  Json list = Json::array();
  for (const RemedyCommand& command : remedy.commands) {
    Json nodes = Json::array();
    for (const base::NodeId node : command.nodes) nodes.push_back(value(node));
    list.push_back({{"name", command.name}, {"command", text(command.line)}, {"nodes", nodes}});
  }
  return list;
}

Json findings_json(const std::vector<Finding>& findings) {
  Json list = Json::array();
  for (const Finding& finding : findings) {
    list.push_back({{"severity", severity_word(finding.severity)},
                    {"check", finding.check},
                    {"text", text(finding.text)},
                    {"remedy", text(finding.remedy.text)},
                    {"node", or_null(value(finding.node) != 0, value(finding.node))},
                    {"commands", remedy_commands_json(finding.remedy)}});
  }
  return list;
}

Json unchecked_json(const std::vector<UncheckedNode>& nodes) {
  constexpr std::array kReasons = {"absent", "old_version", "no_cluster", "permission",
                                   "no_answer"};
  Json list = Json::array();
  for (const UncheckedNode& node : nodes) {
    list.push_back({{"node", value(node.id)},
                    {"reason", kReasons.at(static_cast<std::size_t>(node.reason))},
                    {"text", text(node.text)}});
  }
  return list;
}

}  // namespace

Severity Diagnosis::worst() const {
  Severity worst = Severity::ok;
  for (const Finding& finding : findings) worst = std::max(worst, finding.severity);
  return worst;
}

Diagnosis diagnose(const Examination& examination) {
  Diagnosis diagnosis;
  doctor::check_membership(examination, diagnosis);
  doctor::check_nodes(examination, diagnosis);
  doctor::check_agreement(examination, diagnosis);
  doctor::check_locks(examination, diagnosis);
  std::ranges::stable_sort(diagnosis.findings, std::greater(), &Finding::severity);
  diagnosis.unchecked = examination.unchecked;
  return diagnosis;
}

std::string text_of(const Diagnosis& diagnosis) {
  std::string out;
  if (diagnosis.findings.empty()) {
    out = diagnosis.unchecked.empty()
              ? "ok: no problems were found\n"
              : "incomplete: the cluster grants locks, but not all nodes could be checked\n";
  }
  for (const Finding& finding : diagnosis.findings)
    out += finding_lines(severity_word(finding.severity), finding);
  std::map<std::string, doctor::Nodes> unchecked;
  for (const UncheckedNode& node : diagnosis.unchecked) unchecked[node.text].push_back(node.id);
  for (const auto& [why, nodes] : unchecked)
    out += "not checked: " + doctor::listed(nodes) + ": " + printable(why) + "\n";
  for (const Finding& hint : diagnosis.hints) out += finding_lines("hint", hint);
  return out;
}

std::string json_of(const Diagnosis& diagnosis) {
  Json json = {{"severity", severity_word(diagnosis.worst())},
               {"findings", findings_json(diagnosis.findings)}};
  if (!diagnosis.hints.empty()) json["hints"] = findings_json(diagnosis.hints);
  if (!diagnosis.unchecked.empty()) json["unchecked"] = unchecked_json(diagnosis.unchecked);
  return line(json);
}

}  // namespace tools::lockctl
