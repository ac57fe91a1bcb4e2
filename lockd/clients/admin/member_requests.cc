#include "lockd/clients/admin/member_requests.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/admin/wait_ends.h"
#include "lockd/replica/member_advice.h"
#include "lockd/state/members_only.h"

namespace lockd {

namespace protocol = liblock::protocol;
using protocol::ChangeOutcome;

namespace {

// Who was not heard for so long does not ask to be let in any more.
constexpr base::Duration kKnocksFor = std::chrono::minutes(1);

constexpr const char* kReservedCannotRetain =
    "the lockspace \"lockd\" coordinates restarts and cannot retain locks; name another one";

// The last notice of a removed node may date from its time as a member, or from before it joined.
bool asks_to_join(Instant now, const Neighbours::Heard& heard, const MemberSet& set) {
  if (std::ranges::count(set.settings.former_members, heard.notice.sender.node) == 0)
    return now.boot - heard.at.boot <= kKnocksFor;
  const bool was_member = heard.met || (heard.has_quorum && heard.notice.founded == set.founded);
  return heard.is_recent(now) && !was_member;
}

std::string user_of(std::uint32_t uid) {
  return uid == 0 ? "root" : "user " + std::to_string(uid);
}

bool is_in(const std::vector<base::Processor>& members, base::NodeId node) {
  return std::any_of(members.begin(), members.end(),
                     [node](const base::Processor& one) { return one.node == node; });
}

template <typename Request>
MemberWish wish_of(MemberWish::Kind kind, const Request& request) {
  MemberWish wish;
  wish.kind = kind;
  wish.node = request.node;
  wish.votes = static_cast<std::uint8_t>(std::min<std::uint32_t>(request.votes, 255));
  wish.witness = request.witness;
  wish.address = request.address;
  wish.second_address = request.second_address;
  if (request.from != 0) wish.from = request.from;
  return wish;
}

}  // namespace

// Only the node itself can tell whether an address is its own, and others would look for it in vain
// at a wrong one. A node that is away may have moved.
std::optional<protocol::ChangeAnswer> MemberRequests::wrong_addresses(
    Instant now, const MemberWish& wish) const {
  using Kind = MemberWish::Kind;
  if (wish.kind != Kind::add && wish.kind != Kind::set_addresses) return std::nullopt;
  protocol::ChangeAnswer answer;
  const bool is_here = is_in(replica_.status(now).configuration.members, wish.node);
  if (wish.kind == Kind::set_addresses && wish.node != self_.node && is_here) {
    const std::string node = "node " + base::to_string(wish.node);
    answer.text = node + " is online, and only it can verify its addresses: run this on " + node;
    return answer;
  }
  const std::string* const wanted[] = {&wish.address, &wish.second_address};
  for (std::size_t link = 0; link < 2 && config_.wrong_address; ++link) {
    if (link > 0 && wanted[link]->empty()) break;
    const auto wrong = config_.wrong_address(wish.node, *wanted[link], link);
    if (wrong && wrong->empty()) continue;
    answer.outcome = wrong ? ChangeOutcome::refused : ChangeOutcome::under_way;
    answer.text = wrong ? *wrong : "looking up " + *wanted[link];
    return answer;
  }
  return std::nullopt;
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::ChangeMember& request) {
  MemberWish wish = wish_of(static_cast<MemberWish::Kind>(request.change), request);
  wish.sessions = request.votes;
  wish.rules = request.rules;
  return carry_out(now, peer, std::move(wish), request.query, request.only_try);
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::NameMember& request) {
  using Kind = MemberWish::Kind;
  MemberWish wish = wish_of(request.add ? Kind::add : Kind::set_name, request);
  wish.name = request.name;
  return carry_out(now, peer, std::move(wish), request.query, request.only_try);
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::ChangeBan& request) {
  MemberWish wish;
  wish.kind = request.banned ? MemberWish::Kind::ban : MemberWish::Kind::unban;
  wish.name = request.agent.name;
  if (request.from != 0) wish.from = request.from;
  return carry_out(now, peer, std::move(wish), request.query, request.only_try);
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::RaiseTokens& request) {
  MemberWish wish;
  wish.kind = MemberWish::Kind::raise_tokens;
  wish.token_floor = request.above;
  if (request.from != 0) wish.from = request.from;
  return carry_out(now, peer, std::move(wish), request.query, request.only_try);
}

namespace {

// Returns null unless the change would free locks that are retained, or are about to be.
const char* why_mark_must_stay(const State& table, const protocol::SetRetention& request) {
  const std::string& name = request.lockspace.name;
  const base::RetainingLockspace* mark = table.find_retaining(base::bytes_of(name));
  if (mark == nullptr) return nullptr;
  const bool has_failures = std::ranges::any_of(
      table.failures().all(), [&](const auto& one) { return one.second.lockspace == name; });
  if (request.retains) {
    return has_failures && mark->repair && !request.lockspace.repair
               ? "the lockspace has failures that wait for a repair; repeat --repair, or recover "
                 "them first"
               : nullptr;
  }
  if (has_failures)
    return "the lockspace has failures that are not recovered; see lockctl failures";
  const auto holds_lock = [&](SessionId id) {
    return table.locks().holds_in(id, base::bytes_of(name));
  };
  return std::ranges::any_of(table.session_table().orphans(), holds_lock)
             ? "a holder in the lockspace is unreachable; wait until it has returned or its "
               "failure has been recovered"
             : nullptr;
}

}  // namespace

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::SetRetention& request) {
  const std::string& name = request.lockspace.name;
  const State* table = replica_.table();
  const auto refuse = [&](const char* why) {
    return protocol::ChangeAnswer{request.query, ChangeOutcome::refused, 0, why};
  };
  if (!is_administrator(peer))
    return refuse(
        "only root and the user that runs lockd may change which lockspaces retain locks; use sudo "
        "on a node");
  if (name == kReservedLockspace) return refuse(kReservedCannotRetain);
  if (const char* why = table != nullptr ? why_mark_must_stay(*table, request) : nullptr)
    return refuse(why);

  MemberWish wish;
  wish.kind = request.retains ? MemberWish::Kind::retain : MemberWish::Kind::stop_retaining;
  wish.lockspace = request.lockspace;
  if (request.from != 0) wish.from = request.from;
  protocol::ChangeAnswer answer =
      carry_out(now, peer, std::move(wish), request.query, request.only_try);
  if (request.retains) await_mark(name, answer);
  return answer;
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::RestoreSettings& request) {
  for (const base::RetainingLockspace& mark : request.retaining) {
    if (mark.name == kReservedLockspace)
      return {request.query, ChangeOutcome::refused, 0, kReservedCannotRetain};
  }
  MemberWish wish;
  wish.kind = MemberWish::Kind::restore;
  wish.sessions = request.sessions_per_user;
  wish.rules = request.rules;
  for (const protocol::NodeName& one : request.names) wish.names[one.node] = one.name;
  wish.bans = request.bans;
  wish.retaining = request.retaining;
  if (request.from != 0) wish.from = request.from;
  protocol::ChangeAnswer answer = carry_out(now, peer, std::move(wish), request.query, false);
  for (const base::RetainingLockspace& mark : request.retaining) await_mark(mark.name, answer);
  return answer;
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::ChangeCallers& request) {
  MemberWish wish;
  wish.kind = MemberWish::Kind::change_callers;
  wish.callers = request.change;
  if (!MUTANT("caller_change_names_no_version")) wish.from = request.from;
  return carry_out(now, peer, std::move(wish), request.query, false);
}

// Every node logs the statement with its author.
template <typename Request>
protocol::ChangeAnswer MemberRequests::accept_statement(Instant now, const Peer& peer,
                                                        const Request& request) {
  if (!is_administrator(peer)) {
    return {request.query, ChangeOutcome::refused, 0,
            "only root and the user that runs lockd may end a wait; use sudo on a node"};
  }
  protocol::ChangeAnswer answer = end_wait(now, replica_, request);
  if (answer.outcome == ChangeOutcome::done && config_.forward)
    config_.forward({0, protocol::AdminCallKind::announce, {}, 0, 0, answer.text}, describe(peer));
  return answer;
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::EndColdStart& request) {
  return accept_statement(now, peer, request);
}

protocol::ChangeAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                              const protocol::EndSessionWait& request) {
  return accept_statement(now, peer, request);
}

// A mark is in effect only when its lockspace has no cached locks [safety rule 100].
void MemberRequests::await_mark(const std::string& lockspace,
                                protocol::ChangeAnswer& answer) const {
  if (answer.outcome != ChangeOutcome::done ||
      !replica_.last_table()->has_cached_locks_in(lockspace))
    return;
  answer.outcome = ChangeOutcome::under_way;
  answer.text = "the nodes are giving up their cached locks";
}

protocol::AdminAnswer MemberRequests::answer(Instant now, const Peer& peer,
                                             const protocol::AdminCall& call) const {
  const auto refuse = [&](std::string why) {
    return protocol::AdminAnswer{call.query, protocol::AdminOutcome::refused, std::move(why)};
  };
  if (!is_administrator(peer) || !config_.forward)
    return refuse(
        "only root and the user that runs lockd may do this, and only on a cluster member; use "
        "sudo there");
  if (replica_.member_set() == nullptr)
    return refuse("this node has not joined a cluster yet; run the command on a member");
  if (call.kind == protocol::AdminCallKind::exchange &&
      !is_in(replica_.status(now).configuration.members, call.node)) {
    return refuse(
        "node " + base::to_string(call.node) +
        " is unreachable; start it or remove it from the cluster, and run the command again");
  }
  return config_.forward(call, describe(peer));
}

std::string MemberRequests::describe(const Peer& peer) const {
  return user_of(peer.uid) + " on node " + base::to_string(self_.node);
}

protocol::ChangeAnswer MemberRequests::carry_out(Instant now, const Peer& peer, MemberWish wish,
                                                 std::uint32_t query, bool only_try) {
  using Kind = MemberWish::Kind;
  protocol::ChangeAnswer answer;
  answer.query = query;
  const auto say = [&](ChangeOutcome outcome, const std::string& text) {
    answer.outcome = outcome;
    answer.text = text.substr(0, protocol::kAdviceBytesMax);
    return answer;
  };
  if (!is_administrator(peer)) {
    return say(ChangeOutcome::refused,
               "only root and the user that runs lockd may change the members or the cluster's "
               "settings; use sudo on a node");
  }
  const MembersStatus members = replica_.members();
  if (members.in_force) answer.version = members.in_force->version;
  const State* table = replica_.table();
  if (!members.in_epoch || table == nullptr) {
    const ReplicaStatus status = replica_.status(now);
    if (status.removed && wish.kind == Kind::remove && wish.node == self_.node) {
      return say(ChangeOutcome::done, "this node is not a member");
    }
    if (std::string advice = advice_on_members(now, replica_, config_.listed); !advice.empty()) {
      return say(ChangeOutcome::refused, advice);
    }
    if (status.no_quorum) {
      return say(ChangeOutcome::refused,
                 "no majority here (votes present: " + std::to_string(status.votes_present) + ", " +
                     std::to_string(status.votes_needed) +
                     " needed). Start more members first, or ask a node that has a majority. If "
                     "the majority is lost for good, see \"lockctl recover --help\"");
    }
    return say(ChangeOutcome::under_way, "a new ring is forming");
  }
  const Membership& membership = *table->membership();
  if (replica_.awaits_change()) {
    return say(ChangeOutcome::under_way, "the change has been submitted");
  }
  if (table->next_members() != membership.wanted) {
    return say(ChangeOutcome::under_way,
               "a majority of the new members has yet to store the minimum holds; if this lasts, "
               "\"lockctl doctor\" names the disks that fail");
  }

  if (wish.kind == Kind::add) {
    std::string why = what_keeps_out(now, replica_, wish.node);
    if (!why.empty()) return say(ChangeOutcome::refused, why);
  }
  wish.by = describe(peer);
  ChangePlan plan = plan_change(wish, membership, members.disks, members.done);
  const bool is_new = plan.outcome == ChangePlan::Outcome::possible;
  if (is_new) {
    if (const auto wrong = wrong_addresses(now, wish)) return say(wrong->outcome, wrong->text);
  }
  if (is_new && (wish.kind == Kind::add || wish.kind == Kind::set_addresses)) {
    const std::string clash = address_clash(wish, *membership.in_force);
    if (!clash.empty()) return say(ChangeOutcome::refused, clash);
  }
  switch (plan.outcome) {
    case ChangePlan::Outcome::refused:
      return say(ChangeOutcome::refused, plan.text);
    case ChangePlan::Outcome::fulfilled:
      return say(ChangeOutcome::done,
                 plan.text + ". " + outlook(*membership.in_force, members.disks));
    case ChangePlan::Outcome::under_way:
      return say(ChangeOutcome::under_way, plan.text);
    case ChangePlan::Outcome::possible:
      break;
  }
  lockd::record_machines(*table, *plan.set);
  if (const std::string why = why_change_hides_holders(*table, *plan.set); !why.empty()) {
    if (table->cold()) return say(ChangeOutcome::under_way, "the cluster is starting cold");
    return say(ChangeOutcome::refused, why);
  }
  if (only_try) return say(ChangeOutcome::possible, plan.text);
  plan.set->id = draw_();
  if (!replica_.submit(now, ChangeMembers{*plan.set})) {
    return say(ChangeOutcome::under_way, "this node is busy");
  }
  return say(ChangeOutcome::under_way, plan.set->change);
}

// It waits until all daemons have named their machines, so that one change is enough.
void MemberRequests::record_machines(Instant now) {
  const State& table = *replica_.table();
  const Membership& membership = *table.membership();
  const auto differs = [&](const Member& member) {
    return table.machines().of(member.id).announced.machine != member.machine;
  };
  if (table.retaining().empty() || std::ranges::none_of(membership.in_force->members, differs))
    return;
  const MembersStatus members = replica_.members();
  const auto is_known = [&](const Disk& disk) {
    return membership.in_force->find(disk.node) == nullptr ||
           table.machines().of(disk.node).announced.machine != 0;
  };
  if (!members.done || membership.wanted != nullptr || replica_.awaits_change() ||
      !std::ranges::all_of(members.disks, is_known) ||
      replica_.status(now).configuration.members.front() != self_)
    return;
  MemberSet next = successor_of(*membership.in_force);
  if (!lockd::record_machines(table, next)) return;
  next.change = "the machines of the members were recorded";
  next.id = draw_();
  static_cast<void>(replica_.submit(now, ChangeMembers{next}));
}

protocol::Rules MemberRequests::answer(const protocol::RulesQuery& query) const {
  protocol::Rules rules{query.query, 0, {}};
  if (const MemberSetPtr set = replica_.member_set()) {
    rules.version = set->version;
    rules.rules = set->settings.rules;
  }
  return rules;
}

protocol::Bans MemberRequests::answer(const protocol::BansQuery& query) const {
  const MemberSetPtr set = replica_.member_set();
  return {query.query, set ? set->settings.bans : std::vector<base::AgentBan>()};
}

protocol::Names MemberRequests::answer(const protocol::NamesQuery& query) const {
  protocol::Names names{query.query, 0, {}};
  const MemberSetPtr set = replica_.member_set();
  if (set == nullptr) return names;
  names.version = set->version;
  for (const Member& member : set->members) {
    std::string name = name_of(*set, member.id);
    if (!name.empty()) names.names.push_back({member.id, std::move(name)});
  }
  return names;
}

protocol::ClusterView MemberRequests::answer(Instant now,
                                             const protocol::ClusterQuery& query) const {
  const MembersStatus members = replica_.members();
  const std::vector<base::Processor> ring = replica_.status(now).configuration.members;
  protocol::ClusterView view;
  view.query = query.query;
  view.format = replica_.own_cluster().in_use;
  std::string advice = advice_on_other_cluster(now, replica_);
  if (advice.empty()) advice = advice_on_members(now, replica_, config_.listed);
  view.waits = advice.substr(0, protocol::kAdviceBytesMax);
  view.settled = members.wanted == nullptr && (members.done || !members.in_epoch);
  std::map<base::NodeId, protocol::ClusterNode> nodes;
  if (members.in_force) {
    view.version = members.in_force->version;
    view.change = (members.wanted ? members.wanted : members.in_force)->change;
    for (const Member& member : members.in_force->members) {
      protocol::ClusterNode& node = nodes[member.id];
      node.member = true;
      node.joining = member.joining;
      node.has_disk = std::find(members.disks.begin(), members.disks.end(),
                                Disk{member.id, member.store}) != members.disks.end();
      const std::vector<std::string> addresses =
          config_.addresses_of ? config_.addresses_of(member.id) : member.addresses;
      if (!addresses.empty()) node.address = addresses.front();
      if (addresses.size() > 1) node.second_address = addresses[1];
      if (config_.broken_link) {
        node.broken_link = static_cast<std::uint8_t>(config_.broken_link(member.id));
      }
    }
  }
  for (const auto& [id, heard] : replica_.neighbours().heard()) {
    const base::Duration ago = now.boot - heard.at.boot;
    if (nodes.count(id) == 0 && !(members.in_force && asks_to_join(now, heard, *members.in_force)))
      continue;
    protocol::ClusterNode& node = nodes[id];
    node.program = heard.notice.program;
    node.heard = true;
    node.heard_ago = ago;
    for (const Notice::Contact& contact : heard.notice.members) {
      if (contact.node == id && node.address.empty()) node.address = contact.address;
    }
  }
  for (const auto& [id, program] : members.programs) {
    if (nodes.count(id) != 0) nodes[id].program = program;
  }
  if (ring_.node != nullptr) {
    for (const evs::PeerStatus& peer : ring_.node->status(now).peers) {
      const auto found = nodes.find(peer.node);
      if (found == nodes.end() || !peer.heard) continue;
      const base::Duration ago = std::max(base::Duration::zero(), *peer.heard);
      found->second.heard_ago = found->second.heard ? std::min(found->second.heard_ago, ago) : ago;
      found->second.heard = true;
    }
  }
  for (auto& [id, node] : nodes) {
    node.node = id;
    if (is_in(ring, id)) {
      node.heard = true;
      node.heard_ago = base::Duration::zero();
    }
    node.program.resize(std::min(node.program.size(), protocol::kProgramBytesMax));
    for (std::string* address : {&node.address, &node.second_address}) {
      address->resize(std::min(address->size(), protocol::kTextBytesMax));
    }
    if (view.nodes.size() < protocol::kClusterNodesMax) view.nodes.push_back(std::move(node));
  }
  return view;
}

}  // namespace lockd
