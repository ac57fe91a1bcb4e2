#include "lockd/shell/ring/unplanned_changes.h"

#include <algorithm>
#include <vector>

namespace lockd {

namespace {

// A Join does not carry its sender's reason, so a change counts as planned unless this node has
// seen a fault itself. The sender of that Join has seen it, and counts the change.
bool shows_fault(const evs::FlightRecord& record) {
  switch (record.what.reason) {
    case evs::Reason::token_lost:
    case evs::Reason::token_lost_in_recovery:
    case evs::Reason::commit_lost:
    case evs::Reason::no_commit:
    case evs::Reason::fails_to_receive:
    case evs::Reason::silent:
    case evs::Reason::token_stops:
    case evs::Reason::bad_links:
      return true;
    default:
      return record.what.event == evs::TraceEvent::token_awaited;
  }
}

// Another node's report of an orderly stop can overtake the announcement itself. So such a report
// counts only if something else confirms a failure.
bool left_by_failure(std::span<const evs::FlightRecord> records, base::NodeId node) {
  bool reported = false;
  bool confirmed = false;
  for (const evs::FlightRecord& record : records) {
    confirmed |= shows_fault(record);
    if (record.what.processor.node != node) continue;
    if (record.what.reason == evs::Reason::said_so) return false;
    reported |= record.what.reason == evs::Reason::told;
    confirmed |= record.what.event == evs::TraceEvent::link_lossy ||
                 record.what.event == evs::TraceEvent::member_joined;
  }
  return confirmed || !reported;
}

}  // namespace

void UnplannedChanges::update(const evs::FlightRecorder& recorder,
                              std::span<const base::NodeId> nodes) {
  std::erase_if(dropped_, [&](base::NodeId node) { return std::ranges::count(nodes, node) == 0; });
  const std::vector<evs::FlightRecord> records = recorder.records(last_install_);
  std::size_t first = 0;
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (records[i].what.event != evs::TraceEvent::install_regular) continue;
    on_change(std::span(records).subspan(first, i - first), nodes);
    last_install_ = records[i].number;
    first = i + 1;
  }
}

// The return of a failed node counts too, as it does in the total of all changes.
void UnplannedChanges::on_change(std::span<const evs::FlightRecord> records,
                                 std::span<const base::NodeId> nodes) {
  bool unplanned = std::ranges::any_of(records, shows_fault);
  for (const evs::FlightRecord& record : records) {
    const base::Processor& member = record.what.processor;
    if (record.what.event == evs::TraceEvent::member_joined) {
      unplanned |= dropped_.erase(member.node) != 0;
    } else if (record.what.event == evs::TraceEvent::member_departed &&
               std::ranges::count(nodes, member.node) != 0 &&
               left_by_failure(records, member.node)) {
      dropped_.insert(member.node);
      unplanned = true;
    }
  }
  if (unplanned) ++count_;
}

}  // namespace lockd
