#include "lockd/replica/ring_channel.h"

#include <chrono>
#include <utility>

namespace lockd {

void RingChannel::on_change(evs::ConfigurationChange&& change) {
  configuration_ = std::move(change.configuration);
  in_transition_ = configuration_.kind == evs::ConfigurationKind::transitional;
  operational_ = false;
  control_.clear();
  if (in_transition_) return;
  regular_ = configuration_;
  stamps_.installed(regular_.id, change.last_token);
}

void RingChannel::on_evidence(const evs::TokenEvidence* evidence) {
  operational_ = evidence != nullptr && evidence->ring == regular_.id && !in_transition_;
}

std::optional<base::Buffer> RingChannel::poll_message(std::size_t room) {
  if (control_.empty() || control_.front().size() > room) return std::nullopt;
  base::Buffer message = std::move(control_.front());
  control_.pop_front();
  return message;
}

void RingChannel::send(RingMessage::Body body) {
  if (!in_transition_) {
    control_.push_back(encode(RingMessage{regular_.id, std::move(body)}));
  }
}

Ordered RingChannel::ordered(Command::Body body) const {
  return {0, Command{regular_.id, std::move(body), second(now_)}};
}

std::uint32_t RingChannel::second(Instant now) const {
  return config_.booted_at +
         static_cast<std::uint32_t>(
             std::chrono::duration_cast<std::chrono::seconds>(now.boot).count());
}

void RingChannel::set_wall_clock(Instant now, base::WallTime time) {
  wall_at_boot_ = time - std::chrono::floor<base::WallTime>(now.boot);
}

base::WallTime RingChannel::wall_time(Instant now) const {
  return wall_at_boot_ + std::chrono::floor<base::WallTime>(now.boot);
}

std::uint64_t RingChannel::clock_ceiling(Instant now) const {
  return config_.token_clock.ceiling(wall_time(now));
}

void RingChannel::stop(std::string reason) {
  stop_reason_ = std::move(reason);
  control_.clear();
}

}  // namespace lockd
