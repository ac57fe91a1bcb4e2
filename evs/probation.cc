#include "evs/probation.h"

#include <algorithm>

#include "base/mutant.h"

namespace evs {

namespace {

// From this many relapses on, a node must wait although its links are good.
constexpr std::uint32_t kWaitingRelapses = 2;

}  // namespace

void Probation::excuse(const Processor& processor) {
  excused_[processor.node] = processor.incarnation;
}

void Probation::dropped_out(Duration now, const Processor& processor, Reason reason,
                            bool merge_failed) {
  const auto excused = excused_.find(processor.node);
  if (excused != excused_.end() && excused->second == processor.incarnation) return;
  const auto [at, first] = records_.try_emplace(processor.node);
  Record& record = at->second;
  if (!first && !record.passed) return;
  const std::uint32_t relapses = first || MUTANT("relapses_are_free") ? 0 : record.relapses + 1;
  record = {reason, relapses, now, now, std::nullopt, config_.self, false};
  record.merge_failed = merge_failed;
}

void Probation::review(Duration now, const LinkMonitor& links,
                       const std::vector<Processor>& members,
                       const std::vector<Processor>& required) {
  const auto is_gone = [&](const auto& entry) { return mask_of(config_.nodes, entry.first) == 0; };
  std::erase_if(records_, is_gone);
  std::erase_if(excused_, is_gone);
  // On a network that is bad for everybody no node could show usable links, so nodes only wait.
  const bool strict =
      !records_.empty() && std::ranges::any_of(members, [&](const Processor& member) {
        return links.is_steady(now, member.node);
      });

  for (auto at = records_.begin(); at != records_.end();) {
    const base::NodeId node = at->first;
    Record& record = at->second;
    const bool is_member = std::ranges::binary_search(members, node, {}, &Processor::node);
    const auto link = [&](const Processor& member) { return links.grade(now, node, member.node); };
    const Processor& worst = *std::ranges::min_element(required, {}, link);
    const LinkGrade grade =
        MUTANT("probation_by_one_member") ? links.grade(now, node, config_.self) : link(worst);
    // After an outage all links of a node are poor together. If only some are, they are bad.
    const auto is_usable = [&](const Processor& member) {
      return member.node != node && link(member) >= LinkGrade::usable;
    };
    const bool uneven = std::ranges::any_of(required, is_usable) && !MUTANT("bad_link_is_admitted");
    // A node that drops out while it is heard steadily, and still hears a little, had no outage.
    const auto is_lossy = [&](const Processor& member) {
      return link(member) == LinkGrade::poor &&
             links.one_way_grade(now, node, member.node) == LinkGrade::steady;
    };
    if (!record.was_lossy) record.was_lossy = std::ranges::any_of(required, is_lossy);
    const bool judged = strict && (record.relapses > 0 || uneven || *record.was_lossy);
    const bool well = grade >= (judged ? LinkGrade::usable : LinkGrade::poor);
    record.blocked_by = well ? base::NodeId{} : worst.node;
    if (judged && !well) {
      record.well_since.reset();
    } else if (!record.well_since) {
      record.well_since = now;
    }
    record.passed = record.passed || is_member || !holds(now, node);

    // The relapses are forgotten when the node has been a member, or unreachable, for long enough.
    if (!is_member && grade != LinkGrade::down) record.unstable_at = now;
    const bool forgiven = now - record.unstable_at > 2 * config_.readmission_pause_max;
    if (forgiven) {
      record.relapses = 0;
      record.was_lossy = false;
    }
    at = forgiven && is_member ? records_.erase(at) : std::next(at);
  }
}

// By default a node must be well for 0, 2, 8 and 10 s after its first, second, third and any later
// relapse. The wait ends at the latest 10 s after it dropped out, so that a lease of 15 s survives.
// That costs the ring a failure every 10 s, which it cannot afford for several independent nodes.
Duration Probation::remaining(Duration now, const Record& record) const {
  Duration required = record.relapses < kWaitingRelapses ? Duration{} : config_.readmission_pause;
  for (std::uint32_t i = 1; i < record.relapses && required < config_.readmission_pause_max; ++i) {
    required *= 4;
  }
  required = std::min(required, config_.readmission_pause_max);
  Duration end = record.well_since.value_or(now) + required;
  const bool others_relapse = std::ranges::any_of(records_, [&](const auto& other) {
    return other.second.relapses >= kWaitingRelapses &&
           other.second.dropped_at != record.dropped_at && !MUTANT("every_probation_is_cut_short");
  });
  if (!others_relapse && !MUTANT("probation_outlasts_lease"))
    end = std::min(end, record.dropped_at + config_.readmission_pause_max);
  return std::max(Duration{}, end - now);
}

bool Probation::holds(Duration now, base::NodeId node) const {
  const auto found = records_.find(node);
  if (found == records_.end() || config_.readmission_pause_max == Duration{}) return false;
  const Record& record = found->second;
  return record.blocked_by != base::NodeId{} || remaining(now, record) > Duration{};
}

bool Probation::waits_after_failed_merge(base::NodeId node) const {
  const auto found = records_.find(node);
  return found != records_.end() && found->second.merge_failed &&
         found->second.blocked_by == base::NodeId{};
}

bool Probation::has_relapsed(base::NodeId node) const {
  const auto found = records_.find(node);
  return found != records_.end() && found->second.relapses > 0;
}

std::optional<ProbationStatus> Probation::status(Duration now, base::NodeId node) const {
  if (!holds(now, node)) return std::nullopt;
  const Record& record = records_.at(node);
  return ProbationStatus{record.reason, record.relapses, now - record.dropped_at,
                         remaining(now, record), record.blocked_by};
}

}  // namespace evs
