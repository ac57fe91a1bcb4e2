// The users that simulated clients run as, and the access rules that apply to them.
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/world.h"

namespace sim {

namespace {

using base::AccessRule;

constexpr std::uint32_t kFreeUser = 1000;
constexpr std::uint32_t kRestrictedUser = 1001;

// Every set of rules in a run denies the locks whose names begin with this to the restricted user.
std::string forbidden_prefix(const RunOptions& options) {
  return options.seed / 8 % 2 == 0 ? "of 0" : "b";
}

}  // namespace

std::string agent_name(std::size_t agent) {
  return "agent" + std::to_string(agent);
}

void World::choose_user(Client& client) {
  if (!options_.users || client.is_gateway()) return;
  client.uid = random_.chance(1, 2) ? kFreeUser : kRestrictedUser;
  if (founded_with_rules_ && client.uid == kRestrictedUser) {
    client.forbidden = forbidden_prefix(options_);
  }
}

lockd::Peer World::peer_of(const Client& client) const {
  if (options_.users && client.agent && !client.is_gateway()) {
    const std::string host = host_of_agent(*client.agent);
    const std::size_t slash = host.find('/');
    lockd::Peer peer = lockd::peer_behind(host.substr(0, slash), client.uid, 1);
    if (slash != std::string::npos) peer.instance = host.substr(slash + 1);
    return peer;
  }
  return {client.uid, client.uid, 1};
}

// The last rule lets all users join and leave lockspaces, which only root could do otherwise.
std::vector<AccessRule> World::standing_rules() const {
  std::vector<AccessRule> rules;
  if (options_.rules) {
    const std::string names = forbidden_prefix(options_) + "*";
    rules.push_back(
        {false, AccessRule::Who::user, kRestrictedUser, "", base::Access::lock, "", names});
    for (std::size_t i = 0; i < options_.agents; ++i) {
      rules.push_back({false, AccessRule::Who::user_at_agent, kRestrictedUser, agent_name(i),
                       base::Access::lock, "", names});
    }
  }
  rules.push_back({true, AccessRule::Who::everyone, 0, "", base::Access::administer, "", "*"});
  return rules;
}

// One more rule replaces the last one that was added, while clients hold and wait for its locks.
void World::change_rules() {
  if (healed_) return;
  schedule(Happening::rule_change, options_.rule_change_every);
  const auto at = where_members_can_change();
  if (!at) return;
  constexpr AccessRule::Who kWho[] = {AccessRule::Who::everyone, AccessRule::Who::user,
                                      AccessRule::Who::group};
  constexpr const char* kNames[] = {"a", "c", "of *", "of 1*", "x", "*"};
  AccessRule rule;
  rule.who = kWho[random_.below(std::size(kWho))];
  rule.id = rule.who == AccessRule::Who::everyone ? 0 : kFreeUser;
  rule.what = base::Access::lock;
  rule.name = kNames[random_.below(std::size(kNames))];
  lockd::MemberWish change;
  change.kind = lockd::MemberWish::Kind::set_rules;
  change.rules = standing_rules();
  if (random_.chance(2, 3)) change.rules.push_back(std::move(rule));
  static_cast<void>(wish(*at, std::move(change)));
}

}  // namespace sim
