#include "evs/windows.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/mutant.h"

namespace evs {

namespace {

// Enough packets for a share of loss to stand out from chance.
constexpr std::uint64_t kSamplePackets = 512;

// Windows grow while packets add less than this to a rotation, and shrink from twice as much on.
constexpr Duration kShortRotation = std::chrono::milliseconds(10);

constexpr std::uint64_t kWhole = 1024;

// From so much loss on a token is worth a second copy, and a third.
constexpr std::uint64_t kTwoCopies = kWhole / 20;
constexpr std::uint64_t kThreeCopies = kWhole / 5;

// More loss than before by this much is a change and no chance.
constexpr std::uint64_t kMargin = kWhole / 8;

}  // namespace

Windows::Windows(const Config& config)
    : personal_begin_(config.personal_window),
      rotation_begin_(config.rotation_window),
      accelerated_begin_(config.accelerated_window),
      personal_min_(std::min(config.personal_window_min, config.personal_window)),
      personal_max_(config.personal_window * config.window_growth),
      token_copies_max_(config.token_copies_max),
      rotation_max_(config.token_timeout / 2),
      queueing_max_(config.heartbeat_interval() * 3 / 4),
      personal_(config.personal_window) {}

void Windows::begin_ring() {
  undo_growth();
  doubles_ = true;
  shortest_rotation_ = Duration::max();
}

void Windows::undo_growth() {
  if (MUTANT("large_windows_outlast_a_slow_link")) return;
  personal_ = std::min(personal_, personal_begin_);
  probed_at_ = std::min(probed_at_, personal_begin_);
}

// On a slow link, heartbeats wait behind the packets of a visit, so a busy sender would look
// unhealthy. A single long rotation can be a pause, and is ignored.
void Windows::limit_queueing(std::uint64_t numbered, Duration took) {
  shortest_rotation_ = std::min(shortest_rotation_, took);
  const Duration queueing = took - shortest_rotation_;
  if (queueing <= queueing_max_ || MUTANT("packets_hold_up_heartbeats")) {
    was_queueing_ = false;
  } else if (personal_ == personal_min_) {
    // Smaller windows have not helped, so the path itself has become longer.
    if (busy(numbered) && !MUTANT("longer_path_keeps_windows_small")) shortest_rotation_ = took;
  } else if (numbered > personal_min_ && std::exchange(was_queueing_, !was_queueing_)) {
    const auto fitting = static_cast<std::uint32_t>(personal_ * queueing_max_ / queueing);
    personal_ = std::max(std::min(fitting, personal_ / 2), personal_min_);
    doubles_ = false;
  }
}

void Windows::after_visit(std::uint64_t numbered, std::uint64_t repeated, Duration took,
                          Duration distance) {
  is_distant_ = distance > kShortRotation / 2 && !MUTANT("distant_ring_keeps_small_windows");
  // The token waits behind the packets on a slow link, and could time out before the sample ends.
  if (numbered > personal_begin_ && took > rotation_max_) {
    undo_growth();
    doubles_ = false;
  }
  limit_queueing(numbered, took);
  if (busy(numbered)) {
    ++busy_rotations_;
    busy_ += is_distant_ ? took - std::min(took, distance) : took;
  }
  numbered_ += numbered;
  repeated_ += repeated;
  if (numbered_ < kSamplePackets) return;
  const Share loss = std::min(kWhole, repeated_ * kWhole / numbered_);
  loss_ = (3 * loss_ + loss) / 4;
  after_sample(loss);
  numbered_ = 0;
  repeated_ = 0;
  busy_rotations_ = 0;
  busy_ = {};
}

std::uint32_t Windows::token_copies() const {
  const std::uint32_t worth = loss_ < kTwoCopies ? 1 : loss_ < kThreeCopies ? 2 : 3;
  return std::min(worth, token_copies_max_);
}

// Up to the configured size a window grows whatever a rotation takes, and whatever little is lost.
// Beyond it only while next to nothing is lost and the others need not wait long for the token.
void Windows::grow(Share loss) {
  const std::uint32_t larger = personal_ + 1 + personal_ / 16;
  if (personal_ < personal_begin_) {
    personal_ = std::min(larger, personal_begin_);
    return;
  }
  const Duration took = busy_rotations_ == 0 ? Duration{} : busy_ / busy_rotations_;
  const bool lossy = loss > borne_ + kMargin / 8;
  if (lossy || took > 2 * kShortRotation) {
    personal_ = std::max(personal_ / 2, personal_begin_);
    doubles_ = false;
  } else if (busy_rotations_ > 0 && took < kShortRotation) {
    personal_ = std::min(is_distant_ && doubles_ ? 2 * personal_ : larger, personal_max_);
  }
}

// Additive increase, multiplicative decrease; but first a sample at the smallest window tells
// whether the loss comes of sending much. Loss that stays does not, and a smaller window would only
// add slowness to it.
void Windows::after_sample(Share loss) {
  if (probed_at_ != 0) {
    const bool of_sending = loss + kMargin < probed_loss_;
    personal_ = of_sending ? std::max(probed_at_ / 2, personal_min_) : probed_at_;
    if (!of_sending) borne_ = probed_loss_;
    probed_at_ = 0;
  } else if (loss <= borne_ + kMargin) {
    borne_ = std::min(borne_, (15 * borne_ + loss) / 16);
    grow(loss);
  } else if (personal_ > personal_min_) {
    doubles_ = false;
    probed_at_ = personal_;
    probed_loss_ = loss;
    personal_ = personal_min_;
  } else {
    borne_ = loss;
  }
}

}  // namespace evs
