#include "liblock/reports/retention.h"

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdio>

#include "base/callers.h"
#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

using base::FailureCause;
using base::FailureStage;

constexpr std::size_t kFailuresExplainedMax = 5;

std::string caller_of(const ShownFailure& failure) {
  return failure.is_http() ? failure.agent.substr(base::kCallerPrefix.size()) : "";
}

const char* presence_word(protocol::Presence presence) {
  switch (presence) {
    case protocol::Presence::present:
      return "present";
    case protocol::Presence::absent:
      return "absent";
    case protocol::Presence::stopped:
      return "stopped";
    case protocol::Presence::unknown:
      break;
  }
  return "unknown";
}

std::string machine_of(const ShownFailure& failure) {
  if (failure.is_cold_start()) return "-";
  if (failure.is_http()) return "HTTP caller " + printable(caller_of(failure));
  if (!failure.agent.empty()) return "agent " + printable(failure.agent_machine());
  return "node " + base::to_string(failure.node) + " (" +
         (failure.node_name.empty() ? "" : printable(failure.node_name) + ", ") +
         (failure.presence == protocol::Presence::unknown ? "removed, replaced or remote"
                                                          : presence_word(failure.presence)) +
         ")";
}

std::string failed_holder(const ShownFailure& failure) {
  const std::string label = failure.label.empty() ? "" : " (" + printable(failure.label) + ")";
  if (failure.is_http()) return "the " + machine_of(failure) + label;
  return (failure.pid == 0 ? "a program" : "pid " + std::to_string(failure.pid)) + label + " on " +
         machine_of(failure);
}

std::string what_happened(const ShownFailure& failure) {
  switch (failure.cause) {
    case FailureCause::lost:
      return failed_holder(failure) + " lost its lease";
    case FailureCause::stopped:
      return failed_holder(failure) + " lost its lease after its daemon was stopped";
    case FailureCause::revoked:
      return failed_holder(failure) + " was revoked";
    case FailureCause::evicted:
      return failed_holder(failure) + " was forced out of a lockspace";
    case FailureCause::died:
      return failed_holder(failure) + " ended without releasing its locks, or aborted its work";
    case FailureCause::cold_start:
      break;
  }
  return "the cluster forgot its locks in a cold start, so it grants only recovery requests there";
}

Cell name_or_null(const std::string& name) {
  return cell::json(or_null(!name.empty(), text(name)));
}

Cell awaited_of(const ShownFailure& failure) {
  Json nodes = Json::array();
  for (const base::NodeId node : failure.awaited) nodes.push_back(value(node));
  return cell::json(nodes);
}

Cell targets_of(const ShownFailure& failure) {
  Json targets = Json::array();
  for (const protocol::FencingTarget& target : failure.targets)
    targets.push_back({{"node", value(target.node)}, {"present", target.is_present}});
  return cell::json(targets);
}

Json machines_json(const FailureList& list) {
  Json machines = Json::array();
  for (const protocol::MemberMachine& one : list.machines) {
    std::array<char, 17> id{};
    std::snprintf(id.data(), id.size(), "%016" PRIx64, one.machine);
    machines.push_back({{"node", value(one.node)},
                        {"machine", one.machine == 0 ? Json() : Json(id.data())},
                        {"replaced", one.replaced}});
  }
  return machines;
}

const Column<ShownFailure> kFailureColumns[] = {
    {"FAILURE", "id", [](auto& v) { return cell::count(value(v.id)); }},
    {"LOCKSPACE", "lockspace", [](auto& v) { return cell::name(v.lockspace); }},
    {"CAUSE", "cause", [](auto& v) { return cell::word(to_string(v.cause)); }},
    {"STAGE", "stage", [](auto& v) { return cell::word(to_string(v.stage)); }},
    {nullptr, "harmless", [](auto& v) { return cell::flag(v.harmless); }},
    {nullptr, "since", [](auto& v) { return cell::count(v.since); }},
    {"LOCKS", "locks", [](auto& v) { return cell::count(v.locks); }},
    {"MACHINE", "node",
     [](auto& v) {
       return Cell{machine_of(v), value(v.node)};
     }},
    {nullptr, "node_name", [](auto& v) { return cell::name(v.node_name); }},
    {nullptr, "agent", [](auto& v) { return name_or_null(v.is_http() ? "" : v.agent); }},
    {nullptr, "agent_instance", [](auto& v) { return name_or_null(v.instance); }},
    {nullptr, "caller", [](auto& v) { return name_or_null(caller_of(v)); }},
    {nullptr, "presence", [](auto& v) { return cell::word(presence_word(v.presence)); }},
    {nullptr, "uid", [](auto& v) { return cell::count(v.uid); }},
    {"PID", "pid", [](auto& v) { return cell::number(v.pid); }},
    {"COMMAND", "label", [](auto& v) { return cell::name(v.label); }},
    {nullptr, "awaited_nodes", [](auto& v) { return awaited_of(v); }},
    {nullptr, "fencing_targets", [](auto& v) { return targets_of(v); }},
    {nullptr, "remedy", [](auto& v) { return name_or_null(remedy_of(v)); }},
    {nullptr, "explanation", [](auto& v) { return cell::name(explanation_of(v)); }},
};

struct CountedMark : protocol::RetentionMark {
  bool quorate = false;
  std::uint64_t failures = 0;
};

const Column<CountedMark> kMarkColumns[] = {
    {"RETAINING", "name", [](auto& v) { return cell::name(v.lockspace.name); }},
    {"DEAD WRITERS", "dead_writers", [](auto& v) { return cell::flag(v.lockspace.dead_writers); }},
    {"REPAIR", "repair", [](auto& v) { return cell::flag(v.lockspace.repair); }},
    {"EXCEPTIONS", "exceptions", [](auto& v) { return cell::flag(v.lockspace.exceptions); }},
    {"TRUST EXITS", "trust_exits", [](auto& v) { return cell::flag(v.lockspace.trust_exits); }},
    {"MEMBERS ONLY", "members_only", [](auto& v) { return cell::flag(v.lockspace.members_only); }},
    {"IN EFFECT", "in_effect",
     [](auto& v) {
       return v.quorate ? cell::flag(v.in_effect) : Cell{"-", Json()};
     }},
    {"FAILURES", nullptr, [](auto& v) { return cell::known(v.quorate, v.failures); }},
};

std::vector<CountedMark> counted_marks(const FailureList& list) {
  std::vector<CountedMark> marks;
  for (const protocol::RetentionMark& mark : list.marks) {
    const auto count =
        std::ranges::count(list.failures, mark.lockspace.name, &ShownFailure::lockspace);
    marks.push_back({mark, list.quorate, static_cast<std::uint64_t>(count)});
  }
  return marks;
}

const Column<protocol::RetainedLock> kRetainedColumns[] = {
    {"NAME", "name", [](auto& v) { return cell::name(v.resource); }},
    {"MODE", "mode", [](auto& v) { return cell::word(to_string(v.mode)); }},
    {"RANGE", "range", [](auto& v) { return cell::range(v.range); },
     [](auto& v) { return !v.range.whole(); }},
    {nullptr, "id", [](auto& v) { return cell::count(value(v.id)); }},
};

}  // namespace

bool ShownFailure::is_http() const {
  return agent.starts_with(base::kCallerPrefix);
}

std::string ShownFailure::agent_machine() const {
  return instance.empty() ? agent : agent + base::kInstanceSeparator + instance;
}

std::string remedy_of(const ShownFailure& failure) {
  const std::string id = std::to_string(value(failure.id));
  // Without a repair program, one statement covers both the holders and the data of a cold start.
  if (!failure.harmless && (failure.repair || !failure.is_cold_start() || !failure.awaited.empty()))
    return "lockctl failures confirm " + id;
  const bool needs_repair =
      failure.repair || failure.is_cold_start() || failure.stage == FailureStage::repair;
  return needs_repair ? "lockctl failures recovered " + id : "";
}

std::string summary_of(const ShownFailure& failure) {
  return "Failure " + std::to_string(value(failure.id)) + " in the lockspace " +
         printable(failure.lockspace) + " is in the " + std::string(to_string(failure.stage)) +
         " stage: " + what_happened(failure) + ".";
}

std::string advice_on(const ShownFailure& failure) {
  const std::string remedy = remedy_of(failure);
  if (remedy.empty()) return "The locks are freed as soon as the holder's lease has expired.";
  const std::string run = "run \"" + remedy + "\".";
  if (!failure.harmless && !failure.is_cold_start()) {
    const bool may_be_cut_off = failure.cause == FailureCause::lost && !failure.is_http() &&
                                failure.presence != protocol::Presence::present;
    return std::string(may_be_cut_off ? "Fence that machine, or make" : "Make") +
           " sure that the holder and everything it started have stopped. Then " + run;
  }
  const std::string wait =
      failure.stage == FailureStage::lease ? "Wait until the old leases have expired. " : "";
  if (!failure.awaited.empty()) {
    std::string nodes;
    for (const base::NodeId node : failure.awaited) nodes += " " + base::to_string(node);
    return "These nodes have not shown yet that their earlier holders have stopped:" + nodes +
           ". Reboot or fence them, or make sure that the holders have stopped and " + run;
  }
  if (failure.is_cold_start() && failure.repair && !failure.harmless)
    return "Make sure that all earlier holders have stopped, on all machines. Then " + run;
  if (failure.is_cold_start())
    return wait + "Make sure that all earlier holders have stopped, check the data, and " + run;
  return wait + "Let a recovery program adopt the locks, or repair the data yourself and " + run;
}

std::string explanation_of(const ShownFailure& failure) {
  return summary_of(failure) + " " + advice_on(failure);
}

Json failures_json(const std::vector<ShownFailure>& failures) {
  return json_of(kFailureColumns, failures);
}

std::string marks_table(const FailureList& list) {
  return table(kMarkColumns, counted_marks(list));
}

Json marks_json(const FailureList& list) {
  return json_of(kMarkColumns, counted_marks(list));
}

std::string text_of(const FailureList& list) {
  std::string out =
      list.marks.empty()
          ? "No retaining lockspace was found; see \"lockctl lockspace retain --help\".\n"
          : marks_table(list) + "\n";
  if (list.fencers) out += text_of(*list.fencers) + "\n";
  if (list.failures.empty()) return out + "No failures.\n";
  out += table(kFailureColumns, list.failures);
  if (list.failures.size() > kFailuresExplainedMax)
    return out + "\n\"lockctl failures show FAILURE\" says what to do about each failure.\n";
  for (const ShownFailure& one : list.failures)
    out += "\n" + summary_of(one) + "\n" + advice_on(one) + "\n";
  return out;
}

std::string json_of(const FailureList& list) {
  return line({{"quorate", list.quorate},
               {"ticket", list.ticket},
               {"lockspaces", marks_json(list)},
               {"failures", failures_json(list.failures)},
               {"machines", machines_json(list)},
               {"fencers", list.fencers ? fencers_json(*list.fencers) : Json()}});
}

std::string text_of(const FailureDetails& details) {
  return summary_of(details.failure) + "\n" + advice_on(details.failure) + "\n" +
         (details.locks.empty() ? "" : "\n" + table(kRetainedColumns, details.locks));
}

std::string json_of(const FailureDetails& details) {
  Json json = json_of(kFailureColumns, details.failure);
  json["retained_locks"] = json_of(kRetainedColumns, details.locks);
  return line(json);
}

}  // namespace liblock::reports
