#include "tests/sim/majority_checker.h"

#include <algorithm>
#include <cstdio>
#include <utility>

namespace sim {

namespace {

std::string seconds_of(Duration time) {
  char text[32];
  std::snprintf(text, sizeof text, "%.3f s", std::chrono::duration<double>(time).count());
  return text;
}

}  // namespace

MajorityChecker::MajorityChecker(MajorityPromise promise)
    : promise_(std::move(promise)), nodes_(promise_.nodes) {}

void MajorityChecker::installed(Duration now, std::size_t node, NodeSet members) {
  reach(now);
  nodes_[node].members = members;
  if (begun_ && !all_back_) note_members(now, nodes_[node]);
  advance(now);
}

Duration MajorityChecker::granted(Duration now, std::size_t index) {
  Node& node = nodes_[index];
  const Duration gap = open_gap(now, node);
  node.granted_at = now;
  node.gaps += gap;
  node.longest_gap = std::max(node.longest_gap, gap);
  return gap;
}

void MajorityChecker::lost(Duration now, std::size_t node) {
  reach(now);
  if (begun_ && !all_back_ && !nodes_[node].lost_at) nodes_[node].lost_at = now;
  advance(now);
}

void MajorityChecker::advance(Duration now) {
  reach(now);
  if (!begun_ || violation_) return;
  std::string breaches;
  const bool kept = std::ranges::any_of(promise_.majorities, [&](NodeSet majority) {
    const auto why = breach(now, majority);
    if (why) breaches += (breaches.empty() ? "of " : "; of ") + ids_of(majority) + ", " + *why;
    return !why;
  });
  if (!kept) {
    violation_ = breaches;
  } else if (!all_back_ && now > promise_.until + promise_.return_max) {
    violation_ = "not all nodes are back " + seconds_of(promise_.return_max) + " after the faults";
  }
}

// The configurations that stand when the faults begin count too.
void MajorityChecker::reach(Duration now) {
  if (!begun_ && now >= promise_.from) {
    begun_ = true;
    for (Node& node : nodes_) note_members(promise_.from, node);
  }
  const auto has_all = [&](const Node& node) { return node.members == first_nodes(nodes_.size()); };
  if (now > promise_.until && std::ranges::all_of(nodes_, has_all)) all_back_ = true;
}

void MajorityChecker::note_members(Duration now, Node& node) const {
  const NodeSet absent = first_nodes(nodes_.size()) & ~node.members;
  if ((absent & ~node.missed) != 0) node.absences.push_back({now, node.members});
  node.missed |= absent;
}

// The time since the last grant, as far as the faults lasted; zero if it is too short to count.
Duration MajorityChecker::open_gap(Duration now, const Node& node) const {
  const Duration gap = std::min(now, promise_.until) - std::max(node.granted_at, promise_.from);
  return gap > promise_.gap_free ? gap : Duration(0);
}

std::optional<std::string> MajorityChecker::breach(Duration now, NodeSet majority) const {
  for (std::size_t index = 0; index < nodes_.size(); ++index) {
    if (!contains(majority | promise_.briefly_absent, index)) continue;
    const Node& node = nodes_[index];
    const std::string name = "node " + std::to_string(index + 1);
    for (const Absence& absence : node.absences) {
      if (!contains(majority, index) || (majority & ~absence.members) == 0) continue;
      return name + " was in the configuration " + ids_of(absence.members) + " at " +
             seconds_of(absence.at);
    }
    if (node.lost_at) return name + " lost a lock at " + seconds_of(*node.lost_at);
    if (!contains(majority & ~promise_.witnesses, index)) continue;
    if (const auto why = breach_of_grants(now, node)) return name + *why;
  }
  return std::nullopt;
}

std::optional<std::string> MajorityChecker::breach_of_grants(Duration now, const Node& node) const {
  const Duration open = open_gap(now, node);
  if (const Duration longest = std::max(node.longest_gap, open); longest > promise_.gap_max) {
    return " granted nothing for " + seconds_of(longest) + " on end";
  }
  if (node.gaps + open <= promise_.gaps_max) return std::nullopt;
  return " granted nothing for " + seconds_of(node.gaps + open) + " of the first " +
         seconds_of(std::min(now, promise_.until) - promise_.from);
}

}  // namespace sim
