#include "liblock/group/history.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock::group {

void History::record_view(const View& view) {
  // In a merge, the sides disagree on who has left.
  const auto is_first_side = [](const Peer& peer) { return peer.side == 0; };
  if (!view.left.empty() && std::ranges::all_of(view.members, is_first_side)) is_idle = false;
  if (!is_idle || MUTANT("state_idle_gains_quorum")) record_quorum(view);
}

void History::record_message(const View& view) {
  ++messages;
  is_idle = false;
  record_quorum(view);
}

void History::record_quorum(const View& view) {
  if (!view.quorate || doubts(view)) return;
  quorate_epoch = view.epoch;
  quorate_messages = messages;
  if (!view.transitional) quorate_view = view.id;
}

}  // namespace liblock::group
