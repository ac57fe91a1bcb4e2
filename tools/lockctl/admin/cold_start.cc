#include "tools/lockctl/admin/cold_start.h"

#include <chrono>

#include "liblock/reports/cold_start.h"
#include "tools/lockctl/common/polling.h"

namespace tools::lockctl {
namespace {

constexpr base::Duration kFirstGrantTimeout = std::chrono::seconds(10);

constexpr const char* kFalseStatement =
    "a program that still holds a lock from before the cold start works at the same time as the "
    "next holder";

AdminResult await_grants(Query& query, AdminReport report) {
  const Polling polling(kFirstGrantTimeout);
  do {
    const auto status = query.status();
    if (!status) return base::error(status.error());
    if (status->state == "active") return report;
  } while (polling.pause());
  return base::error(
      Failure{kBusy,
              "the cluster does not grant locks yet; see \"lockctl status\", and run the command "
              "again if it is still waiting"});
}

}  // namespace

AdminResult manage_cold_start(Query& query, const ColdStartOptions& options) {
  const auto full = query.full_status();
  if (!full) return base::error(full.error());
  const std::optional<protocol::ColdStart>& cold = full->cold_start;
  AdminReport report{false, {}, {{"cold_start", cold_start_json(cold)}}};
  if (!cold) {
    if (full->status.state == "active") {
      report.lines.emplace_back("The cluster is not in a cold start.");
      return report;
    }
    return base::error(Failure{kUnavailable, "no wait has begun: " + why_not_granting(*full)});
  }
  report.lines.push_back("No locks are granted: " + in_words(*cold) + ".");
  if (!options.end) return report;
  if (!options.holders_stopped) {
    return base::error(Failure{
        kUsage, std::string("the wait was not ended. If it ends early, ") + kFalseStatement +
                    ". When all such programs have stopped, add --holders-stopped"});
  }
  const auto answer = query.end_wait(protocol::EndColdStart{0, cold->ring});
  if (!answer) return base::error(answer.error());
  if (answer->outcome != protocol::ChangeOutcome::done)
    return base::error(Failure{kBusy, "refused: " + answer->text});
  report.changed = true;
  report.lines.push_back(std::string("The wait has ended. If your statement is false, ") +
                         kFalseStatement + ".");
  return await_grants(query, std::move(report));
}

}  // namespace tools::lockctl
