#include "liblock/reports/fencers.h"

#include <algorithm>
#include <charconv>

namespace liblock::reports {
namespace {

using Kind = FencerProblem::Kind;

constexpr std::string_view kReportPrefix = "lockd-fencer ";

template <typename Value>
void insert_once(std::vector<Value>& sorted, const Value& value) {
  const auto place = std::ranges::lower_bound(sorted, value);
  if (place == sorted.end() || *place != value) sorted.insert(place, value);
}

}  // namespace

void Fencers::add_report(base::NodeId service, std::string_view label) {
  if (!label.starts_with(kReportPrefix)) return;
  label.remove_prefix(kReportPrefix.size());
  if (label == "running") return insert_once(running, service);
  for (const Kind kind : {Kind::disabled, Kind::failing, Kind::lying}) {
    const std::string word = std::string(to_string(kind)) + " ";
    if (!label.starts_with(word)) continue;
    const std::string_view number = label.substr(word.size());
    std::uint32_t target = 0;
    if (std::from_chars(number.begin(), number.end(), target).ptr == number.end() && target != 0)
      insert_once(problems, {service, base::NodeId{target}, kind});
  }
}

std::string_view to_string(Kind kind) {
  return kind == Kind::disabled ? "disabled" : kind == Kind::failing ? "failing" : "lying";
}

std::string summary_of(const FencerProblem& problem) {
  const char* cause = problem.kind == Kind::disabled ? "its entry is disabled"
                      : problem.kind == Kind::failing
                          ? "its fence agent fails"
                          : "its device gave a false answer about the running node";
  return "the fencing service on node " + base::to_string(problem.service) + " cannot fence node " +
         base::to_string(problem.target) + ", because " + cause;
}

std::string advice_on(const FencerProblem& problem) {
  return "correct the entry or the device; \"lockd-fencer --check-agents\" on node " +
         base::to_string(problem.service) + " shows the cause";
}

std::string text_of(const Fencers& fencers) {
  if (fencers.running.empty()) return "No fencing service is running.\n";
  std::string text = "Nodes with a fencing service:";
  for (const base::NodeId node : fencers.running) text += " " + base::to_string(node);
  text += "\n";
  for (const FencerProblem& problem : fencers.problems)
    text += "Warning: " + summary_of(problem) + "; " + advice_on(problem) + ".\n";
  return text;
}

Json fencers_json(const Fencers& fencers) {
  Json running = Json::array();
  for (const base::NodeId node : fencers.running) running.push_back(base::value(node));
  Json problems = Json::array();
  for (const FencerProblem& problem : fencers.problems) {
    problems.push_back({{"service", base::value(problem.service)},
                        {"node", base::value(problem.target)},
                        {"problem", std::string(to_string(problem.kind))}});
  }
  return {{"running", running}, {"problems", problems}};
}

}  // namespace liblock::reports
