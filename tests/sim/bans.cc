// An administrator bans agents while their clients hold locks, and lifts the bans again.
#include <algorithm>

#include "lockd/agent_link/bans.h"
#include "tests/sim/world.h"

namespace sim {

void World::change_ban() {
  if (healed_) return;
  schedule(Happening::ban, options_.ban_every);
  const auto at = where_members_can_change();
  if (!at || (random_.chance(2, 3) && lift_a_ban(*at))) return;
  lockd::MemberWish ban;
  ban.kind = lockd::MemberWish::Kind::ban;
  ban.name = agent_name(random_.below(agents_.size()));
  static_cast<void>(wish(*at, ban));
}

// Returns false if no agent is banned.
bool World::lift_a_ban(std::size_t at) {
  const lockd::MemberSetPtr set = machines_[at]->daemon().replica().member_set();
  if (set->settings.bans.empty()) return false;
  lockd::MemberWish unban;
  unban.kind = lockd::MemberWish::Kind::unban;
  unban.name = set->settings.bans.front().name;
  static_cast<void>(wish(at, unban));
  return true;
}

std::string World::why_refused(std::size_t node, std::size_t agent) const {
  const lockd::MemberSetPtr set = machines_[node]->daemon().replica().member_set();
  return set ? lockd::AgentBans{{}, set->settings.bans}.why_refused(agent_name(agent), "01") : "";
}

// As AgentListener::dismiss_refused().
void World::dismiss_banned(std::size_t node) {
  if (options_.ban_every == Duration(0)) return;
  for (auto& [number, link] : links_) {
    if (link.node != node || !link.node_end || link.node_end->over()) continue;
    const std::string why = why_refused(node, link.agent);
    if (why.empty()) continue;
    if (link.open) coverage_.add("agents.dismissed");
    link.node_end->refuse(why);
    carry(number);
    queue_.push(now_, Happening::link_ends, node, number);
  }
}

void World::check_not_banned(std::size_t node, std::size_t agent) {
  const lockd::MemberSetPtr set = machines_[node]->daemon().replica().member_set();
  if (set && std::ranges::count(set->settings.bans, agent_name(agent), &base::AgentBan::name) != 0)
    violations_.push_back({"BAN", "a node serves an agent that it knows to be banned"});
}

}  // namespace sim
