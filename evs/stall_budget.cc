#include "evs/stall_budget.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace evs {

namespace {

// In the long run suspects may stall the ring for one part in this many. The samples see only about
// half of a stall that lasts two intervals, so this is far below the tenth that is promised.
constexpr int kRefillDivisor = 100;

constexpr int kRelapseFactor = 3;

// A new ring needs about six rotations, and a safe message two.
constexpr int kFormingFactor = 3;

// A ring that delivers this many packets is busy, however far it is behind.
constexpr Sequence kBusyPackets = 16;

bool has_progressed(const StallBudget::Sample& then, const StallBudget::Sample& now) {
  if (now.ring != then.ring || now.delivered != then.delivered) return true;
  const bool sent = !then.has_queued || now.packets_sent != then.packets_sent;
  return !now.forming && sent && now.delivered >= then.highest;
}

}  // namespace

bool StallBudget::is_stalled(Duration now, const Sample& sample) {
  if (MUTANT("start_of_a_stall_is_free")) unpaid_.reset();
  // The ring has changed, so its present suspects need not have caused the earlier stalls.
  if (std::exchange(ring_, sample.ring) != sample.ring && !MUTANT("new_ring_pays_for_old_stall"))
    unpaid_.reset();
  unpaid_ <<= 1;
  unpaid_[0] = detect_stall(now, sample);
  return unpaid_[0];
}

bool StallBudget::detect_stall(Duration now, const Sample& sample) {
  was_slow_ = slow_from_ && sample.delivered < *slow_from_ + kBusyPackets;
  slow_from_.reset();
  if (waiting_ && has_progressed(*waiting_, sample)) waiting_.reset();
  if (!waiting_ && (sample.forming || sample.has_queued || sample.delivered < sample.highest)) {
    waiting_ = sample;
    waiting_since_ = now;
  }

  const Duration slack = std::max(config_.heartbeat_interval() / 2, 2 * config_.token_retransmit);
  const Duration round_trip = MUTANT("distance_is_a_stall") ? Duration{} : sample.round_trip;
  const Duration two_rotations = static_cast<int>(sample.members) * round_trip;
  recheck_at_.reset();
  if (waiting_ && !sample.forming) recheck_at_ = now + slack / 2 + two_rotations;
  if (sample.token_unanswered > slack + round_trip) return true;
  if (!waiting_ || (!sample.forming && MUTANT("only_the_token_stalls"))) return false;
  return now - waiting_since_ > slack + (sample.forming ? kFormingFactor : 1) * two_rotations;
}

void StallBudget::recheck(const Sample& sample) {
  recheck_at_.reset();
  if (waiting_ && !has_progressed(*waiting_, sample)) slow_from_ = waiting_->delivered;
}

// A suspect gets about as long as a silent node gets from the time-outs, less the time that it
// takes to become a suspect.
Duration StallBudget::limit() const {
  return (config_.token_timeout + config_.consensus_timeout) * 5 / 6;
}

std::vector<Processor> StallBudget::charge(std::vector<Processor> suspects, bool relapsed) {
  // The start of a stall is charged only after its end, so that a silent node gets its full time.
  const auto late = unpaid_[0] ? 0 : static_cast<int>(std::exchange(unpaid_, {}).count());
  unpaid_.reset(0);
  const Duration interval = config_.heartbeat_interval();
  const Duration amount = std::max(late, 1) * (relapsed ? kRelapseFactor : 1) * interval;
  spent_ += amount;
  for (const Processor& suspect : suspects) {
    Duration& charged = charged_[suspect.node];
    charged = std::min(charged + amount, limit());
  }
  if (spent_ < limit() || MUTANT("stalls_are_free")) return {};
  // One short pause must not remove a node, so a late charge counts only at its next stall.
  const Duration share = limit() / 3 + late * interval;
  std::erase_if(suspects, [&](const Processor& suspect) {
    return charged_[suspect.node] < share && !MUTANT("new_suspect_pays_for_all");
  });
  return suspects;
}

void StallBudget::refill() {
  const Duration amount = config_.heartbeat_interval() / kRefillDivisor;
  spent_ = std::max(Duration{}, spent_ - amount);
  for (auto& [node, charged] : charged_) charged -= amount;
  std::erase_if(charged_, [](const auto& entry) { return entry.second <= Duration{}; });
}

void StallBudget::forgive() {
  spent_ = std::min(spent_, limit() / 2);
  unpaid_.reset();
}

}  // namespace evs
