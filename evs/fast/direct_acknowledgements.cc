#include "evs/fast/direct_acknowledgements.h"

#include <algorithm>

#include "base/mutant.h"

namespace evs {

bool DirectAcknowledgements::ask(const TokenMessage& token) {
  const bool asks = token.rotation_packets <= config_.acknowledge_packets_max &&
                    ring_.store.received() == token.sequence;
  if (asks) asking_ = token.sequence + 1;
  return asks;
}

void DirectAcknowledgements::on_asked(std::size_t sender, Sequence sequence) {
  ring_.merge_acknowledged(sender, sequence);
  asked_ = std::max(asked_, sequence);
}

// As at a visit, a member acknowledges only what it has received without a gap [rule 3].
std::optional<Sequence> DirectAcknowledgements::answer() {
  Sequence& own = ring_.acknowledged[ring_.self_index];
  Sequence received = ring_.store.received();
  if (MUTANT("acknowledges_asked_with_gaps")) received = std::max(received, asked_);
  if (asked_ <= own || received < asked_) return std::nullopt;
  return own = received;
}

void DirectAcknowledgements::on_acknowledgement(Duration now, std::size_t member,
                                                Sequence received) {
  ring_.merge_acknowledged(member, received);
  own_.answered(now, ring_.stable());
  others_.answered(now, ring_.stable());
}

void DirectAcknowledgements::on_token() {
  own_.answered_by_token(ring_.stable());
  others_.answered_by_token(ring_.stable());
}

}  // namespace evs
