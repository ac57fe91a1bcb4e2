#include "tools/lockctl/ask/barrier_text.h"

#include <algorithm>

#include "liblock/reports/columns.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/name.h"
#include "liblock/reports/value.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

std::string lost_one(const BarrierOutcome::Lost& lost, const protocol::Names& nodes) {
  const std::string node = "node " + id_and_name(base::NodeId{lost.node}, nodes);
  return lost.session == 0 ? node : "session " + std::to_string(lost.session) + " at " + node;
}

}  // namespace

std::string text_of(const BarrierOutcome& outcome, bool values) {
  if (!values) return std::to_string(outcome.generation) + "\n";
  std::string lines;
  for (const auto& member : outcome.members) {
    lines += std::to_string(member.node);
    if (!member.value.empty()) lines += " " + format_bytes(member.value);
    lines += "\n";
  }
  return lines;
}

std::string json_of(const BarrierOutcome& outcome) {
  Json members = Json::array();
  for (const auto& member : outcome.members) {
    Json value = {{"text", text(format_bytes(member.value))}, {"hex", digits_of(member.value)}};
    members.push_back({{"node", member.node},
                       {"session", member.session},
                       {"value", outcome.released() ? value : Json()}});
  }
  Json lost = Json::array();
  for (const auto& one : outcome.lost) {
    lost.push_back(
        {{"node", one.node}, {"session", one.session == 0 ? Json() : Json(one.session)}});
  }
  return line({{"lockspace", text(outcome.lockspace)},
               {"name", text(outcome.name)},
               {"outcome", outcome.released() ? "released" : "broken"},
               {"ending", outcome.ending},
               {"generation", outcome.generation},
               {"session", outcome.self},
               {"ring", ring_json(outcome.ring)},
               {"membership", or_null(outcome.membership != 0, outcome.membership)},
               {"members", members},
               {"lost", lost},
               {"losses", outcome.losses}});
}

std::string reason_of(const BarrierOutcome& outcome, const protocol::Names& nodes) {
  const std::string begin = "broken in generation " + std::to_string(outcome.generation) + ": ";
  if (outcome.ending == "timed_out")
    return begin + "not all participants arrived before its time-out";
  if (outcome.ending == "cancelled") return begin + "it was cancelled";
  if (outcome.ending == "deleted") return begin + "it was deleted";
  std::string names;
  for (const auto& lost : outcome.lost)
    names += (names.empty() ? "" : ", ") + lost_one(lost, nodes);
  const std::uint64_t more = outcome.losses - outcome.lost.size();
  if (more > 0) names += " and " + std::to_string(more) + " more";
  return begin + names + " died";
}

std::string reason_of(const std::vector<lock_barrier_use>& uses) {
  std::string reason = "this user has reached a limit of the cluster: ";
  for (const lock_barrier_use& use : uses) {
    const std::string what = use.limit == LOCK_BARRIER_LIMIT_BARRIERS ? "barriers"
                             : use.limit == LOCK_BARRIER_LIMIT_PLACES ? "participant places"
                                                                      : "bytes of values";
    if (&use != &uses.front()) reason += "; ";
    reason +=
        std::to_string(use.taken) + " of " + std::to_string(use.most) + " " + what + " are taken";
    if (use.own == 0) continue;
    reason += ", about " + std::to_string(use.own) + " of them by uid " + std::to_string(use.uid) +
              " at node " + std::to_string(use.node);
  }
  const bool barriers =
      std::ranges::contains(uses, LOCK_BARRIER_LIMIT_BARRIERS, &lock_barrier_use::limit);
  return reason + (barriers ? ". Delete unused barriers (\"lockctl ls --barriers\" shows their "
                              "owners), or ask that user to do so"
                            : ". Try again when other participants have been released, or ask that "
                              "user to stop some waiting programs");
}

}  // namespace tools::lockctl
