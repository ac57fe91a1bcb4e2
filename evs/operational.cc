// The state Operational: how it begins, and what ends the ring. evs/ordering.h orders its messages.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/member.h"

namespace evs {

void Member::enter_operational(Instant now, TokenPass pass, TokenMessage token) {
  const Ordering::Parts parts{config_,     *ring_,  send_queue_, tokens_,
                              deliveries_, outbox_, reporter_,   statistics_};
  Operational& state = state_.emplace<Operational>(parts, std::move(pass));
  // A start looks for others at once; a ring that has just formed first lets all its members
  // install.
  state.presence_at = ring_->size() == 1 ? now.boot : now.boot + config_.presence_interval;
  state.progress.assign(ring_->size(), {0, now.boot});
  reporter_.trace(TraceEvent::enter_operational, ring_->id);
  if (health_.is_distant() && !MUTANT("distant_ring_starts_slowly"))
    return state.ordering.start_distant_ring(now, std::move(token));
  state.ordering.visit(now, std::move(token));
}

void Member::on_token(Instant now, base::NodeId from, TokenMessage token, Operational& state) {
  const Sequence sequence = token.sequence;
  if (state.ordering.on_token(now, from, std::move(token), evidence_))
    watch_progress(now, *ring_, state.progress, sequence);
}

void Member::set_passive(bool passive) {
  config_.passive = passive;
  if (auto* state = std::get_if<Operational>(&state_); state != nullptr && !passive)
    state->ordering.on_active();
}

bool Member::is_behind() const {
  const auto* state = std::get_if<Operational>(&state_);
  return state != nullptr && state->ordering.is_behind();
}

// A member whose acknowledgement stands still while the ring moves on does not receive; the others
// name it [Totem95 section 4, hole (a)].
void Member::watch_progress(Instant now, const Ring& ring, std::vector<Progress>& progress_of,
                            Sequence sequence) {
  for (std::size_t i = 0; i < ring.size(); ++i) {
    Progress& progress = progress_of[i];
    const Sequence acknowledged = ring.acknowledged[i];
    const Duration stood = now.boot - progress.since;
    if (acknowledged >= sequence || acknowledged != progress.acknowledged) {
      if (progress.told) {
        reporter_.acknowledgement(TraceEvent::acknowledgement_moves, ring, i, stood);
      }
      progress = {acknowledged, now.boot, false};
    } else if (i != ring.self_index && stood > config_.fail_to_receive_timeout) {
      ++statistics_.failures_to_receive;
      const Processor member = ring.members[i];
      if (!health_.redirect_blame(now.boot, {member}).empty()) {
        reporter_.acknowledgement(TraceEvent::candidate_failed, ring, i, stood);
        candidates_.fail(member);
      }
      enter_gather(now, Reason::fails_to_receive, member);
      return;
    } else if (!progress.told && stood > config_.fail_to_receive_timeout / 4) {
      // Long before it is taken to have failed.
      progress.told = true;
      reporter_.acknowledgement(TraceEvent::acknowledgement_stands, ring, i, stood);
    }
  }
}

void Member::send_presence(Instant now, Operational& state) {
  state.presence_at.reset();
  const bool is_representative = ring_->self_index == 0;
  const bool seeks_core = config_.uses_heartbeats() && !health_.has_majority() &&
                          !MUTANT("only_representative_sends_presence");
  if ((!is_representative && !seeks_core) || ring_->size() == config_.nodes.size()) return;
  state.presence_at = now.boot + config_.presence_interval;
  NodeMask outside = all_of(config_.nodes.size());
  if (!is_representative) {
    // A representative that is not in this node's core may be unable to reach the rest of it.
    outside = health_.find_core(now.boot).nodes();
    if ((outside & config_.mask_of(ring_->members.front().node)) != 0) return;
  }
  for (const Processor& member : ring_->members) outside &= ~config_.mask_of(member.node);
  // Whom I would not hear I do not call.
  for (base::NodeId node : config_.nodes) {
    if (health_.ignores(now.boot, node)) outside &= ~config_.mask_of(node);
  }
  if (outside == 0) return;
  outbox_.send_to_nodes(outside, encode(PresenceMessage{self_, ring_->id, heard(now)}));
}

void Member::on_presence(Instant now, const PresenceMessage& presence, Operational&) {
  if (ring_->contains(presence.sender) || !listens(now, presence.sender, presence.heard)) return;
  const std::vector<Candidate> before = candidates_.sets();
  candidates_.merge(presence.sender, {});
  reporter_.candidates(ring_->id, before, Reason::started_anew);
  enter_gather(now, Reason::ring_present, presence.sender);
}

// A ring that stands is not left for a stranger who has ended it too often, nor for one who does
// not hear me: that one gets an answer, and will say so once he has heard it.
bool Member::listens(Instant now, const Processor& stranger,
                     const std::vector<base::NodeId>& heard_by_stranger) {
  if (health_.ignores(now.boot, stranger.node)) {
    ++statistics_.strangers_barred;
    TraceRecord record{TraceEvent::stranger_barred, ring_->id};
    record.processor = stranger;
    reporter_.trace(record);
    return false;
  }
  const bool mutual =
      std::binary_search(heard_by_stranger.begin(), heard_by_stranger.end(), self_.node);
  if (MUTANT("deaf_stranger_taken")) return true;
  if (mutual) return health_.hears_members(now.boot, stranger.node, heard_by_stranger);
  outbox_.send_to(stranger, encode(PresenceMessage{self_, ring_->id, heard(now)}));
  return false;
}

void Member::on_join(Instant now, const JoinMessage& join, Operational& state) {
  const bool member = ring_->contains(join.sender);
  if (member && stale(join)) return;
  // Who takes me to have failed forms a ring without me; my own token will tell me.
  for (const Candidate& candidate : join.candidates) {
    if (candidate.failed && candidate.processor == self_) return;
  }
  if (health_.outsider_accuses_member(join)) return;
  if (!member && (join.leaving || !listens(now, join.sender, join.heard))) return;
  reporter_.missing_token(TraceEvent::token_awaited, now, *ring_, state.ordering.pass());
  enter_gather(now, join.leaving ? Reason::member_leaves : Reason::join_came, join.sender, &join);
}

}  // namespace evs
