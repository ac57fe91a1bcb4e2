#include "evs/fast/token_hold.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace evs {

void TokenHold::take(Duration now, TokenMessage token, std::size_t origin) {
  holder_ = origin;
  stop_asking();
  requests_seen_ = !token.requests.empty();
  token_ = std::move(token);
  until_ = now + (MUTANT("token_rests_too_long") ? 5 : 1) * config_.token_hold_max;
}

TokenMessage TokenHold::give_up() {
  CHECK(token_.has_value());
  until_.reset();
  woken_ = false;
  return *std::exchange(token_, std::nullopt);
}

void TokenHold::keep_until(Duration end) {
  idle_at_.reset();
  until_ = MUTANT("solo_without_end") ? end : std::min(*until_, end);
}

// Every member must have had the chance to see that nothing is missing: in a whole rotation, or
// through direct acknowledgements.
bool TokenHold::may_rest(Sequence asked_for) const {
  const Sequence sequence = token_->sequence;
  const bool seen = idle_at_ == sequence || (sequence != 0 && asked_for == sequence);
  return token_->origin == ring_.self_index && !token_->floor && !is_wanted() &&
         (seen || MUTANT("rests_unseen")) && ring_.stable() == sequence;
}

void TokenHold::on_passing(const TokenMessage& token, bool has_work) {
  idle_at_.reset();
  if (!has_work && token.requests.empty() && ring_.stable() == token.sequence)
    idle_at_ = token.sequence;
}

bool TokenHold::may_rest_elsewhere() const {
  return idle_at_ || ring_.stable() == ring_.store.highest();
}

void TokenHold::on_new_packet() {
  idle_at_.reset();
  stop_asking();
}

void TokenHold::ask_by(Duration time) {
  if (!ask_at_) ask_at_ = time;
}

void TokenHold::on_asked(Duration again_at) {
  has_asked_ = true;
  ask_at_ = again_at;
}

void TokenHold::stop_asking() {
  ask_at_.reset();
  has_asked_ = false;
}

}  // namespace evs
