#include "tools/lockctl/backup.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "liblock/reports/name.h"
#include "tools/lockctl/admin/callers.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {
namespace {

std::uint32_t stored_session_limit(const protocol::Status& status) {
  return static_cast<std::uint32_t>(
      find_counter(status.counters, "sessions_per_user_set").value_or(0));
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

// An old export may list tokens that were removed for a reason [safety rule 140].
base::Result<MembersChanged, Failure> restore_tokens(Query& query, const RestoreOptions& options,
                                                     std::vector<base::CallerToken> tokens,
                                                     const Settings& current,
                                                     MembersChanged result) {
  if (tokens.empty()) return result;
  if (!options.with_tokens) {
    std::erase_if(tokens, [&](const auto& one) { return std::ranges::count(current.tokens, one); });
    if (!tokens.empty())
      result.text += ". The cluster lacks the tokens of " + describe_tokens(tokens) +
                     "; --with-tokens adds them";
    return result;
  }
  const auto done = change_callers(query, lockd::plan_restore(tokens), CallersOptions{}.wait);
  if (!done) {
    return base::error(Failure{done.error().exit_code,
                               result.text + ", but not the tokens: " + done.error().message});
  }
  if (!done->has_changed) return result;
  result.changed = true;
  result.version = done->version;
  result.text += ". The tokens of " + describe_tokens(done->change.added) + " were added";
  if (!done->api.listener.is_enabled)
    result.text += ". The lock API is off; \"lockctl callers enable\" turns it on";
  return result;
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
  auto bans = query.bans();
  if (!bans) return base::error(bans.error());
  settings.bans = std::move(*bans);
  const auto retention = query.failures("", {}, 0);
  if (!retention) return base::error(retention.error());
  for (const auto& mark : retention->marks) settings.retaining.push_back(mark.lockspace);
  auto callers = stored_callers(query);
  if (!callers) return base::error(callers.error());
  settings.tokens = std::move(callers->api.tokens);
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

  protocol::RestoreSettings request{
      0, wanted->sessions_per_user, wanted->rules, {}, wanted->bans, wanted->retaining};
  std::string skipped;
  for (const auto& [node, name] : wanted->names) {
    if (std::ranges::count(members->members, protocol::NodeId{node}, &protocol::Member::node) ==
        0) {
      skipped +=
          ". Node " + std::to_string(node) + " (" + name + ") is not a member, and was skipped";
      continue;
    }
    request.names.push_back({protocol::NodeId{node}, name});
  }

  auto result = apply_change(query, request, progress);
  if (!result) return result;
  result->text =
      (result->changed ? "the settings were restored" : "the cluster already has these settings") +
      skipped;
  return restore_tokens(query, options, wanted->tokens, *current, *result);
}

}  // namespace tools::lockctl
