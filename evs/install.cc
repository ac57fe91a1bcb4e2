// The install: one step from the old regular configuration through the transitional one to the new
// [rule 14; Totem95 section 6.2].
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

void Member::install(Instant now, TokenMessage token) {
  Recovery state = std::move(std::get<Recovery>(state_));
  // (a) As far as the old regular configuration goes.
  deliveries_.deliver_regular(
      *ring_, MUTANT("safe_above_stable_in_regular") ? ring_->store.highest() : state.stable);
  std::vector<Processor> together;
  together.reserve(state.transitional.size());
  for (const std::size_t i : state.transitional) together.push_back(state.ring.members[i]);
  announce_transitional(now, state.ring.id, std::move(together));  // (b)
  deliver_transitional(state.deliver);                             // (c')
  if (!MUTANT("message_goes_on_in_next_ring")) send_queue_.restart_message();
  health_.on_install(now.boot, state.ring);
  ring_ = std::move(state.ring);
  ring_->delivered = state.install_sequence;
  agreed_.clear();
  forwarded_ = 0;
  retries_ = 0;
  start_round(ring_->members);
  announce_regular(now);  // (d)
  enter_operational(now, std::move(state.pass), std::move(token));
}

// These are the first three steps of the install of a ring that has no other member.
void Member::finish(Instant now) {
  CHECK(std::holds_alternative<Left>(state_));
  reporter_.set_time(now);
  const bool delivers = !MUTANT("stop_without_finish");
  if (delivers) deliveries_.deliver_regular(*ring_, ring_->stable());
  announce_transitional(now, {ring_sequence_ + 2, self_.node, random_.u64()}, {self_});
  if (delivers) deliver_transitional(ring_->obligation | bit(ring_->self_index));
}

// In order: up to the first gap whoever sent it; beyond, what the members of D sent. A gap has a
// sender outside D, and nothing that a member of D sent depends on what is missing.
void Member::deliver_transitional(MemberMask deliver) {
  bool gap = false;
  for (Sequence s = ring_->delivered + 1; s <= ring_->store.highest(); ++s) {
    const Packet* packet = ring_->store.find(s);
    if (packet == nullptr) {
      gap = true;
      if (MUTANT("nothing_beyond_gap")) return;
      continue;
    }
    const bool in_deliver = (deliver & bit(packet->sender)) != 0;
    const bool ordinary = !gap && !MUTANT("before_gap_only_from_deliver");
    if (!ordinary && !in_deliver && !MUTANT("gap_ignored")) continue;
    if (gap) ++statistics_.delivered_beyond_gap;
    deliveries_.deliver_packet(*ring_, s, *packet, true);
    ring_->delivered = s;
  }
}

void Member::announce_transitional(Instant now, const RingId& next,
                                   std::vector<Processor> members) {
  ConfigurationChange change;
  change.configuration.kind = ConfigurationKind::transitional;
  change.configuration.members = members;
  // Unique because the old ring's nonce is in it, and the members that share it are the same for
  // all of them.
  change.configuration.id = RingId{next.sequence - 1, members.front().node,
                                   next.nonce ^ (ring_->id.nonce * 0x9e3779b97f4a7c15u)};
  std::set_difference(ring_->members.begin(), ring_->members.end(), members.begin(), members.end(),
                      std::back_inserter(change.departed));
  change.last_token = evidence_.last_receipt;
  reporter_.departed(*ring_, status(now), change.departed);
  reporter_.members(TraceEvent::install_transitional, change.configuration.id, members);
  // Until the regular configuration is announced, for its list of the joined.
  regular_.members = std::move(members);
  deliveries_.add(std::move(change), {});
}

void Member::announce_regular(Instant now) {
  ++statistics_.installs;
  ConfigurationChange change;
  change.configuration.kind = ConfigurationKind::regular;
  change.configuration.id = ring_->id;
  change.configuration.members = ring_->members;
  std::set_difference(ring_->members.begin(), ring_->members.end(), regular_.members.begin(),
                      regular_.members.end(), std::back_inserter(change.joined));
  change.last_token = now;
  regular_ = change.configuration;
  evidence_ = TokenEvidence{ring_->id, now, {}, false};
  reporter_.joined(*ring_, change.joined);
  reporter_.members(TraceEvent::install_regular, ring_->id, ring_->members);
  deliveries_.add(std::move(change), {});
}

}  // namespace evs
