#include "evs/stall_budget.h"

#include <algorithm>

#include "base/mutant.h"

namespace evs {

namespace {

// In the long run suspects may stall the ring for one part in this many.
constexpr int kRefillDivisor = 50;

constexpr int kRelapseFactor = 3;

// A new ring needs about six rotations, and a safe message two.
constexpr int kFormingFactor = 3;

}  // namespace

bool StallBudget::is_stalled(Duration now, const Sample& sample) {
  if (!sample.forming && !sample.has_work) {
    waiting_since_.reset();
  } else if (!waiting_since_ || position_ != sample.position) {
    waiting_since_ = now;
  }
  position_ = sample.position;

  const Duration slack = std::max(config_.heartbeat_interval() / 2, 2 * config_.token_retransmit);
  const Duration round_trip = MUTANT("distance_is_a_stall") ? Duration{} : sample.round_trip;
  if (sample.token_unanswered > slack + round_trip) return true;
  if (!waiting_since_ || (!sample.forming && MUTANT("only_the_token_stalls"))) return false;
  const Duration two_rotations = static_cast<int>(sample.members) * round_trip;
  return now - *waiting_since_ > slack + (sample.forming ? kFormingFactor : 1) * two_rotations;
}

// A suspect gets about as long as a silent node gets from the time-outs, less the time that it
// takes to become a suspect.
Duration StallBudget::limit() const {
  return (config_.token_timeout + config_.consensus_timeout) * 5 / 6;
}

bool StallBudget::charge(bool relapsed) {
  spent_ += (relapsed ? kRelapseFactor : 1) * config_.heartbeat_interval();
  return spent_ >= limit() && !MUTANT("stalls_are_free");
}

void StallBudget::refill() {
  spent_ = std::max(Duration{}, spent_ - config_.heartbeat_interval() / kRefillDivisor);
}

void StallBudget::forgive() {
  spent_ = std::min(spent_, limit() / 2);
}

}  // namespace evs
