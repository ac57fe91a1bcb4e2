// A new ring because the layer above wants one, or lets others into it than before.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "evs/member.h"

namespace evs {

void Member::set_nodes(Instant now, const std::vector<base::NodeId>& nodes) {
  now_ = now;
  if (nodes == config_.nodes || std::holds_alternative<Left>(state_)) return;
  for (Transmit& waiting : transmits_) {
    waiting.to = renumbered(waiting.to, config_.nodes, nodes);
  }
  std::erase_if(transmits_, [](const Transmit& waiting) { return waiting.to == 0; });
  recorder_.renumber(config_.nodes, nodes);
  acquaintances_.set_nodes(nodes);
  alive_at_heartbeat_ = renumbered(alive_at_heartbeat_, config_.nodes, nodes);
  config_.nodes = nodes;
  links_.prune();
  CHECK(config_.validate().has_value());

  const std::vector<Candidate> before = candidates_.sets();
  bool somebody_goes = false;
  for (const Candidate& candidate : before) {
    if (mask_of(candidate.processor.node) == 0)
      somebody_goes |= candidates_.fail(candidate.processor);
  }
  if (somebody_goes) {
    tell_candidates(before, Reason::nodes_changed);
    enter_gather(now, Reason::nodes_changed);
  } else if (auto* state = std::get_if<Operational>(&state_)) {
    state->presence_at = now.boot;  // Who is new need not wait to be called.
  }
  drain_loopback(now);
}

void Member::form_anew(Instant now) {
  now_ = now;
  if (!std::holds_alternative<Operational>(state_)) return;
  enter_gather(now, Reason::asked);
  drain_loopback(now);
}

}  // namespace evs
