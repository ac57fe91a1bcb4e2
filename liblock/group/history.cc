#include "liblock/group/history.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock::group {

void History::record_view(const View& view, bool follows_marked_view) {
  // In a merge, the sides disagree on who has left.
  const auto is_first_side = [](const Peer& peer) { return peer.side == 0; };
  const bool has_shrunk = !view.left.empty() && std::ranges::all_of(view.members, is_first_side);
  // After a marked view, the departed members may never have had this state, but a better one.
  const bool is_split = view.cause == ViewCause::ring && !follows_marked_view;
  if (has_shrunk && (is_split || MUTANT("state_any_departure_counts"))) is_idle = false;
  if (!is_idle || MUTANT("state_idle_gains_quorum")) record_quorum(view);
}

void History::record_message(const View& view) {
  ++messages;
  is_idle = false;
  record_quorum(view);
}

void History::record_quorum(const View& view) {
  if (!view.quorate || is_tentative || doubts(view)) return;
  quorate_messages = messages;
  // Epochs can repeat after a crash of all daemons, but a state must outrank its own past.
  const bool is_earlier = std::tie(view.epoch, view.id) < std::tie(quorate_epoch, quorate_view);
  if (is_earlier && !MUTANT("state_quorum_goes_back")) return;
  quorate_epoch = view.epoch;
  if (!view.transitional) quorate_view = view.id;
}

}  // namespace liblock::group
