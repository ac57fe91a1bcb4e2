// Forms a new ring when the application requests one or changes the set of allowed nodes.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "evs/member.h"

namespace evs {

void Member::set_nodes(Instant now, const std::vector<base::NodeId>& nodes) {
  reporter_.set_time(now);
  if (nodes == config_.nodes || std::holds_alternative<Left>(state_)) return;
  outbox_.renumber(nodes);
  reporter_.renumber(nodes);
  acquaintances_.set_nodes(nodes);
  health_.on_nodes_changed(std::exchange(config_.nodes, nodes));
  CHECK(config_.validate().has_value());

  const std::vector<Candidate> before = candidates_.sets();
  bool somebody_goes = false;
  for (const Candidate& candidate : before) {
    if (config_.mask_of(candidate.processor.node) == 0)
      somebody_goes |= candidates_.fail(candidate.processor);
  }
  if (somebody_goes) {
    reporter_.candidates(ring_->id, before, Reason::nodes_changed);
    health_.announce_removal(now);
    enter_gather(now, Reason::nodes_changed);
  } else if (auto* state = std::get_if<Operational>(&state_)) {
    state->presence_at = now.boot;  // Who is new need not wait to be called.
  }
  drain_loopback(now);
}

void Member::form_anew(Instant now) {
  reporter_.set_time(now);
  if (!std::holds_alternative<Operational>(state_)) return;
  enter_gather(now, Reason::asked);
  drain_loopback(now);
}

}  // namespace evs
