// The part of lockd/state/state.h that tracks which locks are cached at each node
// [safety rules 62 to 66].
#include <utility>

#include "base/mutant.h"
#include "lockd/state/rules.h"
#include "lockd/state/state.h"

namespace lockd {

// In front of its first right.
std::optional<SessionId> State::ensure_house(const Processor& daemon) {
  if (const auto known = sessions_.house_of(daemon)) return known;
  if (sessions_.houses().size() >= kHousesMax) return std::nullopt;
  Session house;
  house.at = house.opened_by = daemon;
  house.number = kNumberOfCaches;
  house.generation = kFirstGeneration;
  house.program = "lockd";
  house.lease_state = Rules(*this).leases().first_lease_state(daemon.node);
  return add_session(std::move(house));
}

void State::on(const Step& step, const Publish& publish) {
  const Session* house = sessions_.find(publish.house);
  if (!house || house->kind() != SessionKind::cache || house->ended() ||
      house->opened_by != step.origin)
    return;
  for (const Publish::Right& right : publish.rights) {
    std::vector<dlm::Hold> holds;
    for (const Publish::Hold& hold : right.holds) {
      // A client that has resumed its session may have released the lock there already. If the
      // table gave it the lock now, nobody would release it again.
      const bool absent = sessions_.living(hold.session, hold.generation) == nullptr &&
                          !MUTANT("publish_follows_resumed");
      holds.push_back({{hold.session, hold.lock}, hold.token, hold.mode, hold.owner, absent});
    }
    locks_.publish({publish.house, right.right}, holds, changes_);
  }
  settle(0, step.effects);
}

// Their daemon has departed: its rights are like the locks of its clients, and end with their wait.
void State::strand_rights(SessionId house, Effects& effects) {
  const std::size_t before = changes_.size();
  locks_.strand_rights(house, changes_);
  settle(before, effects);
}

bool State::lets_hold(SessionId id, const std::string& lockspace, std::size_t more) const {
  const Session* session = sessions_.find(id);
  return session && session->attached() && !refusal(*session, lockspace) &&
         lets_lock(*session, more);
}

}  // namespace lockd
