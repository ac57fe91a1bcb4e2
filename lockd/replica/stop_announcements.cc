#include "lockd/replica/stop_announcements.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/mutant.h"

namespace lockd {

void StopAnnouncements::announce() {
  if (!std::exchange(announces_, true)) send();
}

// In an active epoch, the delivery may spare this daemon saving the table [safety rule 112].
bool StopAnnouncements::is_announcing() const {
  const MemberSetPtr set = members_.member_set();
  return announces_ && !delivered_ && set != nullptr &&
         (epoch_.active || !set->settings.retaining.empty());
}

void StopAnnouncements::send() {
  delivered_ = false;
  if (members_.member_set() != nullptr) ring_.send_command(NodeStopping{});
}

// A daemon that is in the ring speaks for its node itself.
void StopAnnouncements::begin_ring() {
  stopping_.clear();
  if (!MUTANT("skipped_save_outlives_ring")) others_keep_table_ = false;
  const MemberSetPtr set = members_.member_set();
  std::erase_if(unrecorded_, [&](const Processor& daemon) {
    return set == nullptr || set->find(daemon.node) == nullptr ||
           std::ranges::count(ring_.regular().members, daemon.node, &Processor::node) > 0;
  });
  if (announces_ && !MUTANT("stop_announced_once")) send();
}

void StopAnnouncements::on_epoch_confirmed() {
  if (announces_ && !MUTANT("stop_announced_once")) send();
  if (MUTANT("stop_without_quorum_forgotten")) return;
  for (const Processor& daemon : unrecorded_) {
    if (!std::ranges::binary_search(ring_.regular().members, daemon))
      ring_.send_command(NodeStopped{daemon});
  }
}

void StopAnnouncements::on_command(const Processor& sender, const Command::Body& command) {
  const auto* stopped = std::get_if<NodeStopped>(&command);
  if (stopped != nullptr && !ring_.in_transition()) unrecorded_.erase(stopped->daemon);
  if (!std::holds_alternative<NodeStopping>(command)) return;
  if (epoch_.active) {
    stopping_.insert(sender);
  } else if (sender != self_) {
    unrecorded_.insert(sender);
  }
  if (sender != self_) return;
  delivered_ = !ring_.in_transition();
  if (delivered_ && epoch_.active) others_keep_table_ = enough_holders_stay();
}

bool StopAnnouncements::enough_holders_stay() const {
  std::set<Processor> staying = epoch_.active->holders;
  if (MUTANT("stop_relies_on_loaders"))
    staying.insert(ring_.regular().members.begin(), ring_.regular().members.end());
  std::erase_if(staying, [&](const Processor& one) {
    return MUTANT("stops_rely_on_each_other") ? one == self_ : stopping_.contains(one);
  });
  return MUTANT("half_of_the_votes_saves") ? activation_.round()->is_majority(staying)
                                           : activation_.round()->meets_every_majority(staying);
}

}  // namespace lockd
