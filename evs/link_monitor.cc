#include "evs/link_monitor.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <limits>
#include <utility>

#include "base/mutant.h"
#include "evs/distance.h"

namespace evs {

namespace {

using std::chrono::microseconds;

constexpr std::int64_t kHistorySlots = 64;
constexpr std::uint64_t kDownSlots = 0x7;
constexpr std::uint64_t kUsableSlots = 0xfff;
constexpr int kUsableArrivalsMin = 7;
constexpr int kSlowingLossPercent = 10;
constexpr int kDelayedSlotsMax = kHistorySlots / 3;

// Load does not excuse a silence of this length, because such a gap in the grants is downtime.
constexpr Duration kPause = std::chrono::milliseconds(100);

// A ring is under load if it averages this many packets per heartbeat, over about so many of them.
constexpr std::uint64_t kLoadedPackets = 12;
constexpr std::uint64_t kLoadSlots = 8;

std::uint32_t stamp_of(Duration time) {
  return static_cast<std::uint32_t>(std::chrono::duration_cast<microseconds>(time).count());
}

std::uint32_t interval_us_of(const Config& config) {
  constexpr microseconds kMost{std::numeric_limits<std::uint32_t>::max()};
  return stamp_of(std::clamp<Duration>(config.heartbeat_interval(), microseconds(1), kMost));
}

std::uint64_t aged(std::uint64_t arrivals, std::int64_t slots) {
  return slots < kHistorySlots ? arrivals << slots : 0;
}

// Keeps only the longest run of set bits.
std::uint64_t longest_run(std::uint64_t bits) {
  std::uint64_t longest = 0;
  while (bits != 0) {
    const std::uint64_t rest = bits & (bits + (bits & (0 - bits)));
    if (std::popcount(bits ^ rest) > std::popcount(longest)) longest = bits ^ rest;
    bits = rest;
  }
  return longest;
}

LinkGrade grade_of(std::uint64_t arrivals) {
  if ((arrivals & kDownSlots) == 0) return LinkGrade::down;
  if (std::popcount(~arrivals) <= 1) return LinkGrade::steady;
  const std::uint64_t missing = ~arrivals & kUsableSlots;
  const bool outage = (missing & missing >> 1 & missing >> 2) != 0;
  const bool enough = std::popcount(arrivals & kUsableSlots) >= kUsableArrivalsMin;
  return enough && !outage ? LinkGrade::usable : LinkGrade::poor;
}

}  // namespace

std::int64_t LinkMonitor::Peer::slots_since(Duration now) const {
  const Duration interval = microseconds(last.interval_us);
  return std::max<std::int64_t>(0, (now - slot_at + interval / 2) / interval);
}

std::int64_t LinkMonitor::Peer::overdue_slots(Duration now) const {
  return std::max<std::int64_t>(0, slots_since(now) - 1);
}

// A busy node sends its heartbeats late. If that counted as a loss, the node with the most clients
// would be blamed whenever load slows the whole ring.
std::uint64_t LinkMonitor::Peer::history(Duration now) const {
  const bool is_excused = is_under_load && std::popcount(delays) <= kDelayedSlotsMax &&
                          !MUTANT("late_heartbeats_count_as_loss");
  return aged(arrivals | (is_excused ? delays : 0), overdue_slots(now));
}

std::uint8_t LinkMonitor::Peer::loss_percent(Duration now) const {
  const std::int64_t observed = std::min(kHistorySlots, slots + overdue_slots(now));
  return static_cast<std::uint8_t>(100 * (observed - std::popcount(history(now))) / observed);
}

// The shortest one, because a pause of either node makes single samples long.
std::optional<Duration> LinkMonitor::Peer::round_trip() const {
  std::optional<Duration> shortest;
  for (const std::optional<Duration>& sample : round_trips) {
    if (sample && (!shortest || *sample < *shortest)) shortest = sample;
  }
  return shortest;
}

const LinkReport* LinkMonitor::Peer::report_on(base::NodeId node) const {
  const auto found = std::ranges::lower_bound(last.reports, node, {}, &LinkReport::node);
  return found != last.reports.end() && found->node == node ? &*found : nullptr;
}

LinkMonitor::Arrival LinkMonitor::take(Duration now, const HeartbeatMessage& heartbeat) {
  const auto [at, first] = peers_.try_emplace(heartbeat.sender.node);
  Peer& peer = at->second;
  const bool new_life = first || peer.last.sender != heartbeat.sender;
  if (!new_life && heartbeat.number <= peer.last.number) return Arrival::late;
  if (new_life) peer = {};
  const HeartbeatMessage previous = std::exchange(peer.last, heartbeat);
  for (const LinkReport& report : previous.reports) {
    if (peer.report_on(report.node) == nullptr && config_.mask_of(report.node) != 0)
      peer.removed.push_back(report.node);
  }
  std::erase_if(peer.removed, [&](base::NodeId node) { return peer.report_on(node) != nullptr; });
  peer.received_at = now;

  // Heartbeats that queued up while this node was paused arrive together, and fill only one slot.
  if (const std::int64_t slots = new_life ? 1 : peer.slots_since(now); slots > 0) {
    const bool is_next = !new_life && heartbeat.number == previous.number + 1;
    const bool has_paused = now - peer.slot_at >= kPause && !MUTANT("load_excuses_pauses");
    peer.arrivals = aged(peer.arrivals, slots) | 1;
    peer.delays = aged(peer.delays, slots) | (is_next && !has_paused ? aged(1, slots) - 2 : 0);
    peer.slots = std::min(kHistorySlots, peer.slots + slots);
    peer.slot_at = now;
  }

  const LinkReport* report = peer.report_on(config_.self);
  if (report != nullptr && report->grade != LinkGrade::down) {
    // A clock that runs faster there can make the difference negative.
    const auto elapsed = static_cast<std::int32_t>(stamp_of(now) - report->echo_us);
    std::shift_right(peer.round_trips.begin(), peer.round_trips.end(), 1);
    peer.round_trips.front() = microseconds(std::max(elapsed, 0));
  }
  return has_other_timeouts(peer) ? Arrival::other_timeouts : Arrival::normal;
}

void LinkMonitor::note_traffic(std::uint64_t packets) {
  recent_packets_ += packets - recent_packets_ / kLoadSlots;
  loaded_slots_ = recent_packets_ >= kLoadSlots * kLoadedPackets
                      ? kHistorySlots
                      : std::max<std::int64_t>(loaded_slots_ - 1, 0);
  for (auto& [node, peer] : peers_) peer.is_under_load = loaded_slots_ > 0;
}

HeartbeatMessage LinkMonitor::next_heartbeat(Duration now, const Processor& self) {
  HeartbeatMessage heartbeat;
  heartbeat.sender = self;
  heartbeat.number = ++sent_;
  heartbeat.interval_us = interval_us_of(config_);
  heartbeat.consensus_timeout_us = stamp_of(config_.consensus_timeout);
  heartbeat.stamp_us = stamp_of(now);
  heartbeat.asks = config_.uses_heartbeats();
  heartbeat.steady = is_steady(now, self.node);
  for (const auto& [node, peer] : peers_) {
    heartbeat.reports.push_back({node, inbound_grade(now, peer), peer.loss_percent(now),
                                 peer.last.stamp_us + stamp_of(now - peer.received_at)});
  }
  return heartbeat;
}

void LinkMonitor::prune() {
  const auto is_gone = [&](base::NodeId node) { return config_.mask_of(node) == 0; };
  std::erase_if(peers_, [&](const auto& peer) { return is_gone(peer.first); });
  for (auto& [node, peer] : peers_) std::erase_if(peer.removed, is_gone);
}

const LinkMonitor::Peer* LinkMonitor::find(base::NodeId node) const {
  const auto found = peers_.find(node);
  return found == peers_.end() ? nullptr : &found->second;
}

bool LinkMonitor::has_other_timeouts(const Peer& peer) const {
  return peer.last.interval_us != interval_us_of(config_) ||
         peer.last.consensus_timeout_us != stamp_of(config_.consensus_timeout);
}

LinkGrade LinkMonitor::inbound_grade(Duration now, const Peer& peer) const {
  const LinkGrade grade = grade_of(peer.history(now));
  // Over such a distance even an idle ring loses its token.
  if (peer.round_trip() >= config_.token_timeout - config_.token_hold_max) {
    return std::min(grade, LinkGrade::poor);
  }
  // A node with shorter time-outs accuses others too early, and one with longer time-outs shows its
  // faults too late. So the majority that agrees on the time-outs is trusted first.
  if (has_other_timeouts(peer) && !MUTANT("other_timeouts_are_trusted")) {
    return std::min(grade, LinkGrade::usable);
  }
  return grade;
}

LinkGrade LinkMonitor::one_way_grade(Duration now, base::NodeId from, base::NodeId to) const {
  const bool inbound = to == config_.self;
  const Peer* peer = find(inbound ? from : to);
  if (peer == nullptr) return LinkGrade::down;
  if (inbound) return inbound_grade(now, *peer);
  const LinkReport* report = peer->report_on(from);
  return report == nullptr ? LinkGrade::down : report->grade;
}

LinkGrade LinkMonitor::grade(Duration now, base::NodeId one, base::NodeId other) const {
  if (one == other) return LinkGrade::steady;
  return std::min(one_way_grade(now, one, other), one_way_grade(now, other, one));
}

bool LinkMonitor::is_steady(Duration now, base::NodeId node) const {
  if (node != config_.self) {
    const Peer* peer = find(node);
    return peer != nullptr && peer->last.steady;
  }
  NodeMask steady = 0;
  for (const base::NodeId other : config_.nodes) {
    if (grade(now, node, other) == LinkGrade::steady) steady |= mask_of(config_.nodes, other);
  }
  return config_.is_majority(steady);
}

int LinkMonitor::loss_percent(Duration now, base::NodeId node) const {
  const LinkStatus link = status(now, node);
  return std::max(link.loss_in_percent, link.loss_out_percent.value_or(0));
}

bool LinkMonitor::is_lossy(Duration now, base::NodeId node) const {
  return loss_percent(now, node) >= kSlowingLossPercent && is_steady(now, config_.self) &&
         !MUTANT("lossy_node_may_slow_the_ring");
}

bool LinkMonitor::has_recovered(Duration now, base::NodeId node) const {
  const Peer* peer = find(node);
  const LinkReport* report = peer != nullptr ? peer->report_on(config_.self) : nullptr;
  if (report == nullptr || peer->overdue_slots(now) > 0 || MUTANT("link_never_recovers"))
    return false;
  const std::uint64_t outage = longest_run(~peer->arrivals);
  const std::uint64_t others = ~peer->arrivals & ~outage;
  const int observed = std::popcount(outage & (aged(1, peer->slots) - 1));
  return std::popcount(outage) >= std::popcount(kDownSlots) && (outage & kDownSlots) == 0 &&
         std::popcount(others & ~peer->delays) <= 1 &&
         std::int64_t{100} * std::popcount(others) <= kSlowingLossPercent * kHistorySlots &&
         report->loss_percent <= std::int64_t{100} * observed / peer->slots + kSlowingLossPercent;
}

bool LinkMonitor::is_current(const Processor& processor) const {
  const Peer* peer = find(processor.node);
  return peer != nullptr && peer->last.sender == processor;
}

bool LinkMonitor::has_removed(base::NodeId peer, base::NodeId node) const {
  const Peer* found = find(peer);
  return found != nullptr && std::ranges::count(found->removed, node) != 0;
}

bool LinkMonitor::is_overdue(Duration now, base::NodeId node) const {
  const Peer* peer = find(node);
  return peer != nullptr && peer->overdue_slots(now) > 0;
}

bool LinkMonitor::is_silent(Duration now, base::NodeId node, Duration time,
                            NodeMask observers) const {
  const Peer* peer = find(node);
  return peer != nullptr && now - peer->received_at >= time &&
         std::ranges::all_of(nodes_of(config_.nodes, observers), [&](base::NodeId observer) {
           return one_way_grade(now, node, observer) == LinkGrade::down;
         });
}

NodeMask LinkMonitor::heard(Duration now) const {
  NodeMask heard = 0;
  for (const auto& [node, peer] : peers_) {
    if ((peer.history(now) & kDownSlots) != 0) heard |= mask_of(config_.nodes, node);
  }
  return heard;
}

NodeMask LinkMonitor::asking(Duration now) const {
  NodeMask asking = 0;
  for (const auto& [node, peer] : peers_) {
    if (peer.last.asks && peer.history(now) != 0) asking |= mask_of(config_.nodes, node);
  }
  return asking;
}

Duration LinkMonitor::longest_round_trip(NodeMask nodes) const {
  Duration longest{};
  for (const auto& [node, peer] : peers_) {
    if ((nodes & mask_of(config_.nodes, node)) == 0) continue;
    longest = std::max(longest, peer.round_trip().value_or(Duration{}));
  }
  return longest;
}

Duration LinkMonitor::rotation(const std::vector<Processor>& members) const {
  std::vector<Duration> round_trips;
  round_trips.reserve(members.size());
  for (const Processor& member : members) {
    const Peer* peer = find(member.node);
    round_trips.push_back(peer == nullptr ? Duration{} : peer->round_trip().value_or(Duration{}));
  }
  // No working ring is slower, but the first sample of a link can include a pause.
  return std::min(estimate_rotation(round_trips), config_.token_timeout);
}

LinkStatus LinkMonitor::status(Duration now, base::NodeId node) const {
  LinkStatus status;
  const Peer* peer = find(node);
  if (peer == nullptr) return status;
  status.grade = grade(now, config_.self, node);
  status.loss_in_percent = peer->loss_percent(now);
  status.other_timeouts = has_other_timeouts(*peer);
  if (inbound_grade(now, *peer) == LinkGrade::down) return status;
  const LinkReport* report = peer->report_on(config_.self);
  status.loss_out_percent = report == nullptr ? 100 : report->loss_percent;
  if (status.grade != LinkGrade::down) status.round_trip = peer->round_trip();
  return status;
}

}  // namespace evs
