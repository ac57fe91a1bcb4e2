#include "liblock/group/claimant.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock::group {
namespace {

// This many members claim at once. The others step in over several ticks.
constexpr std::size_t kPromptClaims = 3;
constexpr std::size_t kClaimTicks = 8;

}  // namespace

void Claimant::on_key_view(const View& view) {
  const bool is_departure = view.cause == ViewCause::left || view.cause == ViewCause::ended;
  const bool keeps_grant = MUTANT("departure_needs_no_claim") && is_departure && round_.is_granted;
  round_ = {view.id, view.quorate && view.uses_grants && !view.transitional, keeps_grant};
  claim_.reset();
  if (!view.quorate) refused_since_.reset();
}

void Claimant::on_verdict(base::Duration now, const GrantVerdict& verdict) {
  using Outcome = GrantVerdict::Outcome;
  if (verdict.outcome <= Outcome::listed) {
    record_ = verdict.outcome;
    replica_.set_listed(is_listed());
    if (!is_listed()) refused_since_.reset();
  }
  if (verdict.view != round_.view || !std::exchange(round_.awaits_verdict, false)) return;
  const bool is_eager = round_.is_prompt && verdict.outcome != Outcome::granted;
  round_.claim_at = now + (is_eager ? config_.keep_alive() : config_.short_timeout() / 2);
  if (round_.is_granted) return;
  round_.misses_nobody = verdict.outcome == Outcome::listed;
  if (verdict.outcome == Outcome::granted) {
    outbox_.add_control(Granted{verdict.view, verdict.generation, verdict.is_gap}, {},
                        !MUTANT("granted_is_not_safe"));
  } else if (verdict.outcome == Outcome::postponed || round_.misses_nobody) {
    refused_since_.reset();
  } else if (verdict.outcome == Outcome::refused) {
    refusal_ = verdict.advice;
    refused_since_ = refused_since_.value_or(now);
    if (replica_.copy() == Copy::current && !std::exchange(round_.is_refused, true))
      outbox_.add_control(Refused{verdict.view});
  }
}

bool Claimant::on_granted(const Granted& granted) {
  // Others may have repeated the view for a request that was transitional here, and used the grant.
  if (granted.view > round_.view && !MUTANT("grant_of_unknown_view_unnoticed"))
    last_seen_ = granted.generation;
  if (granted.view != round_.view || granted.generation == 0) return false;
  if (granted.generation == std::exchange(last_seen_, granted.generation)) return false;
  round_.is_granted = true;
  refused_since_.reset();
  return true;
}

bool Claimant::on_refused(const Refused& refused) {
  if (refused.view != round_.view || round_.is_granted) return false;
  round_.is_refused = true;
  return true;
}

void Claimant::reset() {
  round_ = {};
  record_.reset();
  last_seen_ = 0;
  claim_.reset();
  refused_since_.reset();
}

bool Claimant::must_create_record() const {
  return (replica_.lineage().was_granted() && !MUTANT("only_safe_message_creates_record")) ||
         replica_.has_waiting_write() || outbox_.has_safe_message_next();
}

// A member without a state cannot tell whether its messages are confirmed until the daemon knows.
bool Claimant::holds_messages() const {
  if (!round_.can_be_granted) return false;
  if (!config_.has_state) return is_record_unknown();
  return !replica_.has_grant() && (is_listed() || must_create_record());
}

void Claimant::advance(base::Duration now, bool lacks_state) {
  if (!round_.can_be_granted || round_.is_granted || round_.awaits_verdict) return;
  const bool is_current = replica_.copy() == Copy::current;
  if (is_current ? !is_listed() && !must_create_record() : !lacks_state || !is_listed())
    return round_.claim_at.reset();
  if (!round_.claim_at) schedule(now);
  if (now < *round_.claim_at) return;
  using Purpose = GrantClaim::Purpose;
  if (!is_current) return claim(now, Purpose::ask);
  // Members that have not been heard yet usually answer within a round trip.
  const bool needs_others = !is_listed() || !replica_.lineage().effective().is_whole();
  if (needs_others && !roster_.has_heard_all() && now - round_.due_since < config_.keep_alive())
    return;
  claim(now, must_create_record() ? Purpose::create : Purpose::renew);
}

// The others do not know that this member has a safe message waiting.
void Claimant::schedule(base::Duration now) {
  const std::size_t place = roster_.own_place();
  round_.is_prompt = round_.is_prompt || place < kPromptClaims ||
                     (!is_listed() && outbox_.has_safe_message_next());
  const auto ticks = static_cast<int>(round_.is_prompt ? 0 : 1 + place % kClaimTicks);
  round_.due_since = now;
  round_.claim_at = now + ticks * config_.tick();
}

void Claimant::claim(base::Duration now, GrantClaim::Purpose purpose) {
  round_.awaits_verdict = true;
  GrantClaim& claim = claim_.emplace(GrantClaim{round_.view, purpose, {}, last_seen_});
  claim.gives_up =
      config_.give_up_after && refused_since_ && now - *refused_since_ >= *config_.give_up_after;
  if (purpose == GrantClaim::Purpose::ask) return;
  claim.position = replica_.lineage().effective();
  claim.knows_higher = replica_.highest() > claim.position;
  claim.heard = roster_.heard();
}

bool Claimant::has_timed_out(base::Duration now) const {
  return refused_since_ && now - *refused_since_ >=
                               config_.timeout + config_.give_up_after.value_or(base::Duration());
}

}  // namespace liblock::group
