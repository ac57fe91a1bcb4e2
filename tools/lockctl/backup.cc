#include "tools/lockctl/backup.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "liblock/reports/name.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {
namespace {

std::uint32_t stored_session_limit(const protocol::Status& status) {
  constexpr std::uint64_t kDefault = 256;
  const auto& counters = status.counters;
  auto found = std::ranges::find(counters, "sessions_per_user_set", &protocol::Counter::name);
  if (found != counters.end()) return static_cast<std::uint32_t>(found->value);
  // An older daemon reports only the limit in force.
  found = std::ranges::find(counters, "sessions_per_user_max", &protocol::Counter::name);
  return found == counters.end() || found->value == kDefault
             ? 0
             : static_cast<std::uint32_t>(found->value);
}

std::string_view uuid_of_cluster(std::string_view cluster) {
  return cluster.substr(cluster.rfind(' ') + 1);
}

base::Result<Settings, Failure> read_export(const RestoreOptions& options,
                                            const Settings& current) {
  const auto file = read_file(options.file);
  if (!file) return base::error(Failure{kUsage, file.error()});
  auto wanted = settings_in(*file);
  if (!wanted) {
    return base::error(Failure{kConfig, printable(options.file) +
                                            " cannot be restored: " + wanted.error() +
                                            "; use a file written by \"lockctl export\""});
  }
  if (uuid_of_cluster(wanted->cluster) != uuid_of_cluster(current.cluster) &&
      !options.other_cluster) {
    return base::error(Failure{
        kConfig, printable(options.file) + " is from the cluster " + printable(wanted->cluster) +
                     ", but this is " + printable(current.cluster) +
                     "; add --other-cluster if you mean to copy its settings here"});
  }
  return std::move(*wanted);
}

// An old export must not take away a protection that has been added since.
RetainOptions restored_mark(base::RetainingLockspace mark, const Settings& current) {
  const auto found =
      std::ranges::find(current.retaining, mark.name, &base::RetainingLockspace::name);
  if (found != current.retaining.end()) {
    mark.dead_writers |= found->dead_writers;
    mark.repair |= found->repair;
  }
  return {std::move(mark)};
}

}  // namespace

base::Result<Settings, Failure> read_settings(Query& query) {
  const auto status = query.status();
  if (!status) return base::error(status.error());
  auto rules = query.rules();
  if (!rules) return base::error(rules.error());
  const auto members = query.members();
  if (!members) return base::error(members.error());
  if (rules->version == 0) {
    return base::error(Failure{
        kUnavailable, "this node does not know the cluster's settings yet; run this on a member"});
  }
  Settings settings{status->cluster, std::move(rules->rules), {}, stored_session_limit(*status)};
  if (members->cluster && members->cluster->format >= base::feature::agent_bans.format) {
    auto bans = query.bans();
    if (!bans) return base::error(bans.error());
    settings.bans = std::move(*bans);
  }
  const auto retention = query.failures("", {}, 0);
  if (retention) {
    for (const auto& mark : retention->marks) settings.retaining.push_back(mark.lockspace);
  } else if (retention.error().error != LOCK_ERROR_VERSION) {
    return base::error(retention.error());
  }
  if (!members->names) return settings;
  for (const protocol::NodeName& one : members->names->names)
    settings.names[value(one.node)] = one.name;
  return settings;
}

base::Result<MembersChanged, Failure> restore(Query& query, const RestoreOptions& options,
                                              const Progress& progress) {
  const auto current = read_settings(query);
  if (!current) return base::error(current.error());
  const auto wanted = read_export(options, *current);
  if (!wanted) return base::error(wanted.error());
  const auto members = query.members();
  if (!members) return base::error(members.error());

  using Change = ChangeMembersOptions::Change;
  std::vector<ChangeMembersOptions> steps(1);
  steps.front().change = Change::set_sessions;
  steps.front().votes = wanted->sessions_per_user;
  std::string skipped;
  for (const auto& [node, name] : wanted->names) {
    if (std::ranges::count(members->members, protocol::NodeId{node}, &protocol::Member::node) ==
        0) {
      skipped +=
          ". Node " + std::to_string(node) + " (" + name + ") is not a member, and was skipped";
      continue;
    }
    ChangeMembersOptions& step = steps.emplace_back();
    step.change = Change::set_name;
    step.node = node;
    step.name = name;
  }

  auto result = set_rules(query, wanted->rules, {}, progress);
  const auto apply = [&](const auto& change) {
    if (!result) return;
    const bool changed_before = result->changed;
    result = apply_change(query, change, progress);
    if (result) result->changed |= changed_before;
  };
  for (const auto& mark : wanted->retaining) apply(restored_mark(mark, *current));
  for (const ChangeMembersOptions& step : steps) apply(step);
  // An old export must not admit an agent that has been banned since, so no ban is lifted.
  for (const base::AgentBan& ban : wanted->bans) apply(BanOptions{ban.name});
  if (!result) return result;
  result->text =
      (result->changed ? "the settings were restored" : "the cluster already has these settings") +
      skipped;
  return result;
}

}  // namespace tools::lockctl
