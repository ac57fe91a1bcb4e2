#include "liblock/reports/waiting_features.h"

#include <cstdint>
#include <vector>

#include "base/features.h"
#include "liblock/reports/releases.h"

namespace liblock::reports {
namespace {

struct UpdateState {
  UpdateState(const protocol::Status& status, std::span<const Improvement> all) {
    for (const auto& [name, value] : status.counters) {
      if (name == "format_held") held = true;
      if (name == "outdated_format") format = value;
    }
    for (const Improvement& one : all) {
      if (format != 0 && one.feature.format > format) waiting.push_back(&one);
    }
  }

  bool held = false;
  std::uint64_t format = 0;  // It is 0 if the daemon supports no newer one.
  std::vector<const Improvement*> waiting;
};

}  // namespace

std::span<const Improvement> improvements() {
  static constexpr Improvement kAll[] = {
      {base::feature::background_notices, "feature",
       "\"lockctl run\" reports a lock that only the background "
       "processes of an earlier run hold."},
      {base::feature::stored_holds, "feature",
       "Minimum holds survive a cold start, and end on time after restarts."}};
  return kAll;
}

std::string waiting_features_text(const protocol::Status& status,
                                  std::span<const Improvement> all) {
  const UpdateState state(status, all);
  if (state.waiting.empty())
    return state.held ? "\nThis node holds the cluster format; see \"lockctl format\".\n" : "";
  const std::string format = "format " + std::to_string(state.format);
  std::vector<Row> rows = {{"WAITING", "DESCRIPTION"}};
  for (const Improvement* one : state.waiting) rows.push_back({one->kind, one->description});
  return (state.held ? "\nThis node holds the cluster at " + format +
                           " until you run \"lockctl format confirm\".\n"
                     : "\nThe cluster stays at " + format +
                           " until all members are updated and none holds the format.\n") +
         table(rows);
}

Json waiting_features_json(const protocol::Status& status, std::span<const Improvement> all) {
  const UpdateState state(status, all);
  Json pending = Json::array();
  for (const Improvement* one : state.waiting) {
    pending.push_back({{"kind", one->kind},
                       {"needs_format", one->feature.format},
                       {"description", one->description}});
  }
  return {{"held", state.held}, {"pending", pending}};
}

// A current daemon reports a lower format only while it founds a cluster.
std::string unsupported_format(const protocol::Status& status) {
  const std::uint64_t format = UpdateState(status, {}).format;
  if (format == 0 || format >= base::kOldestFormat || !status.primary ||
      !is_previous_release(status.daemon))
    return "";
  return "the cluster still uses format " + std::to_string(format) +
         ", but this version of Ringlock needs format " + std::to_string(base::kOldestFormat);
}

}  // namespace liblock::reports
