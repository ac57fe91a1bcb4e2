#include "tests/sim/fault_plan.h"

#include <algorithm>

namespace sim {

namespace {

// By then a cluster has formed, and has waited out the leases from before its cold start.
constexpr Duration kFaultsBegin = std::chrono::seconds(4);

std::string milliseconds_of(Duration time) {
  return std::to_string(time / std::chrono::milliseconds(1)) + " ms";
}

std::string describe(const LinkLoss& loss, const char* direction) {
  if (loss.peers == 0 || loss.percent == 0) return "";
  std::string text = ", loses " + std::to_string(loss.percent) + " % ";
  if (loss.bytes_min > 0) text += "of datagrams from " + std::to_string(loss.bytes_min) + " bytes ";
  return text + direction + " " + ids_of(loss.peers);
}

}  // namespace

std::string Episode::to_string() const {
  std::string text = std::string(name) + describe(links.out, "to") + describe(links.in, "from");
  if (absence != Absence::none) {
    text += absence == Absence::outage  ? ", is cut off"
            : absence == Absence::pause ? ", is paused"
            : absence == Absence::stop  ? ", is stopped"
                                        : ", is down";
    text += " for " + milliseconds_of(down);
    text += relapses ? " within " + milliseconds_of(up) + " of each admission"
                     : " and back for " + milliseconds_of(up);
  }
  if (token_timeout > Duration(0)) text += ", token time-out " + milliseconds_of(token_timeout);
  return text;
}

FaultPlan::FaultPlan(std::string_view plan_name, std::size_t nodes, Duration length)
    : name(plan_name), votes(nodes, 1) {
  promise.nodes = nodes;
  promise.from = kFaultsBegin;
  promise.until = kFaultsBegin + length;
}

bool FaultPlan::is_majority(NodeSet set) const {
  int lead = 0;
  for (std::size_t node = 0; node < nodes(); ++node) {
    lead += contains(set, node) ? votes[node] : -votes[node];
  }
  return lead > 0;
}

NodeSet FaultPlan::judged() const {
  NodeSet any = 0;
  for (const NodeSet majority : promise.majorities) any |= majority;
  return any;
}

std::vector<NodeSet> FaultPlan::connected_majorities() const {
  std::vector<NodeSet> found;
  for (NodeSet set = 1; set <= all(); ++set) {
    const auto is_hit = [&](const Episode& episode) {
      const NodeSet peers = episode.links.out.peers | episode.links.in.peers;
      return contains(set, episode.node) && (peers & set) != 0;
    };
    const auto is_within = [&](NodeSet smaller) { return (smaller & ~set) == 0; };
    if (is_majority(set) && std::ranges::none_of(episodes, is_hit) &&
        std::ranges::none_of(found, is_within)) {
      found.push_back(set);
    }
  }
  return found;
}

std::string FaultPlan::to_string() const {
  std::string text = "plan=" + std::string(name) + " votes=";
  for (std::size_t node = 0; node < nodes(); ++node) {
    text += (node == 0 ? "" : ",") + std::to_string(votes[node]);
  }
  text += " healthy=";
  for (const NodeSet majority : promise.majorities) text += ids_of(majority);
  if (delay > Duration(0))
    text += " distance_ms=" + std::to_string(delay / std::chrono::milliseconds(1));
  if (removed != 0) text += " removed=" + ids_of(removed);
  text += change_every > Duration(0) ? " member-changes" : "";
  text += large_requests ? " large-requests" : "";
  text += heartbeats ? "" : " no-heartbeats";
  return text;
}

}  // namespace sim
