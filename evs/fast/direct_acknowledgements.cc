#include "evs/fast/direct_acknowledgements.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace evs {

bool DirectAcknowledgements::ask(const TokenMessage& token) {
  const bool quiet = token.rotation_packets <= config_.acknowledge_packets_max;
  const bool asks =
      (quiet || token.sequence < first_packets_end_) && ring_.store.received() == token.sequence;
  if (asks) asking_ = token.sequence + 1;
  if (asks && collects() && !announce_at_) announce_at_ = asking_;
  return asks;
}

void DirectAcknowledgements::answer_first_packets() {
  constexpr Sequence kPacketsPerMember = 4;
  if (config_.acknowledge_packets_max > 0)
    first_packets_end_ = ring_.delivered + kPacketsPerMember * ring_.size();
}

void DirectAcknowledgements::on_asked(std::size_t sender, Sequence sequence) {
  ring_.merge_acknowledged(sender, sequence);
  asked_ = std::max(asked_, sequence);
  askers_ |= bit(sender);
}

// As at a visit, a member acknowledges only what it has received without a gap [rule 3].
std::optional<DirectAcknowledgements::Answer> DirectAcknowledgements::answer() {
  if (ring_.is_congested(config_)) return std::nullopt;
  Sequence& own = ring_.acknowledged[ring_.self_index];
  Sequence received = ring_.store.received();
  if (MUTANT("acknowledges_asked_with_gaps")) received = std::max(received, asked_);
  const bool unasked = own < received && received <= first_packets_end_;
  if (!unasked && (asked_ <= own || received < asked_)) return std::nullopt;
  own = received;
  const MemberMask askers = std::exchange(askers_, 0);
  return Answer{received, collects() && !unasked ? askers : all_of(ring_.size()), askers};
}

void DirectAcknowledgements::on_acknowledgement(Duration now, std::size_t member,
                                                Sequence received) {
  ring_.merge_acknowledged(member, received);
  own_.answered(now, ring_.stable());
  others_.answered(now, ring_.stable());
}

std::optional<Sequence> DirectAcknowledgements::poll_announcement() {
  const Sequence stable = MUTANT("announced_before_all_answered") ? asking_ : ring_.stable();
  if (!announce_at_ || stable < *announce_at_) return std::nullopt;
  announce_at_ = stable < asking_ ? std::optional(stable + 1) : std::nullopt;
  return stable;
}

// It repeats entries that their owners have written, as a token does. Nobody else speaks for this
// member [rule 3].
bool DirectAcknowledgements::on_announcement(Duration now, Sequence stable) {
  if (stable > ring_.acknowledged[ring_.self_index]) return false;
  for (std::size_t i = 0; i < ring_.size(); ++i) ring_.merge_acknowledged(i, stable);
  own_.answered(now, ring_.stable());
  others_.answered(now, ring_.stable());
  return true;
}

void DirectAcknowledgements::on_token() {
  own_.answered_by_token(ring_.stable());
  others_.answered_by_token(ring_.stable());
}

}  // namespace evs
