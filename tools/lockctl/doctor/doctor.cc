#include "tools/lockctl/doctor/doctor.h"

#include <sys/timex.h>

#include <ctime>

#include "base/os/wall_clock.h"
#include "liblock/reports/releases.h"
#include "liblock/reports/waiting_features.h"
#include "tools/lockctl/admin/callers.h"
#include "tools/lockctl/admin/inspect.h"
#include "tools/lockctl/admin/tunnel.h"
#include "tools/lockctl/ask/lease_query.h"
#include "tools/lockctl/doctor/web_secrets.h"

namespace tools::lockctl {
namespace {

base::Result<Examination, Failure> examine_local_daemon(Query& query) {
  auto status = query.full_status();
  if (!status) return base::error(status.error());
  auto members = query.members();
  if (!members) return base::error(members.error());
  auto lockspaces = query.lockspaces();
  if (!lockspaces) return base::error(lockspaces.error());
  Examination seen;
  seen.status = std::move(*status);
  seen.members = std::move(*members);
  seen.lockspaces = std::move(lockspaces->lockspaces);
  seen.retention = std::move(lockspaces->retention);
  seen.leases = ask_leases(query).value_or(protocol::Leases{});
  seen.has_lock_api =
      stored_callers(query).value_or(protocol::CallerList{}).api.listener.is_enabled;
  seen.outsiders = query.outsiders().value_or(protocol::Outsiders{}).nodes;
  if (const auto info = query.corosync_info()) seen.folder = info->folder;
  seen.now = std::time(nullptr);
  timex clock{};  // Without modes, adjtimex() only reads.
  seen.clock_is_synchronised = adjtimex(&clock) < 0 || (clock.status & STA_UNSYNC) == 0;
  return seen;
}

// Inspects the members one at a time, so that other commands find each tunnel busy only briefly.
class InspectionRound {
 public:
  InspectionRound(Query& query, Examination& seen) : query_(query), seen_(seen) {}

  void run() {
    const std::optional<UncheckedNode> general = prepare();
    for (const protocol::Member& member : seen_.members.members) {
      const protocol::ClusterNode* known = find_node(seen_.members, value(member.node));
      if (member.state == protocol::MemberState::absent) {
        skip(member.node, Reason::absent, "absent nodes cannot be inspected");
      } else if (known != nullptr && is_unsupported_release(known->program)) {
        skip(member.node, Reason::old_version,
             "version " + known->program + " is too old to be inspected");
      } else if (general) {
        skip(member.node, general->reason, general->text);
      } else if (auto node = inspect(member.node, member.witness ? Accounts() : seen_.accounts)) {
        seen_.inspected.push_back(std::move(*node));
      }
    }
    look_up_missing_names();
  }

 private:
  using Reason = UncheckedNode::Reason;
  using Accounts = std::vector<lockd::SystemAccount>;

  static constexpr std::chrono::seconds kReplyTimeout{5};

  // Reads the accounts in the rules. If no node can be inspected, it returns the reason.
  std::optional<UncheckedNode> prepare() {
    const auto& cluster = seen_.members.cluster;
    if (cluster && cluster->version == 0 && !seen_.status.status.primary)
      return UncheckedNode{{}, Reason::no_cluster, "this node does not belong to a cluster yet"};
    if (!unsupported_format(seen_.status.status).empty())
      return UncheckedNode{
          {}, Reason::old_version, "the cluster format is too old for inspections"};
    if (!may_open_tunnels(query_)) {
      return UncheckedNode{
          {},
          Reason::permission,
          "only root and the user that runs lockd can inspect nodes, and only on a member"};
    }
    const auto rules = query_.rules();
    if (!rules) return UncheckedNode{{}, Reason::no_answer, rules.error().message};
    for (const base::AccessRule& rule : rules->rules) {
      using Who = base::AccessRule::Who;
      if (rule.who == Who::user || rule.who == Who::group)
        add_once(seen_.accounts, {rule.who == Who::group, rule.id});
    }
    return std::nullopt;
  }

  // A user that has a rule's number on one node may have another number elsewhere.
  void look_up_missing_names() {
    Accounts all;
    for (const InspectedNode& node : seen_.inspected) {
      for (const lockd::SystemAccount& account : node.facts.accounts) {
        if (!has_number(all, account)) all.push_back(account);
      }
    }
    all.resize(std::min(all.size(), base::kAccessRulesMax));
    for (InspectedNode& node : seen_.inspected) {
      Accounts missing = all;
      std::erase_if(missing, [&](const auto& one) { return has_number(node.facts.accounts, one); });
      const auto member =
          std::ranges::find(seen_.members.members, node.id, &protocol::Member::node);
      if (missing.empty() || member->witness) continue;
      if (const auto again = inspect(node.id, missing)) {
        for (const auto& account : again->facts.accounts) add_once(node.facts.accounts, account);
      }
    }
  }

  // If it fails, it lists the node as unchecked.
  std::optional<InspectedNode> inspect(protocol::NodeId id, const Accounts& accounts) {
    Tunnel tunnel(query_, id, kReplyTimeout);
    const auto opened = tunnel.open(true);
    const base::WallTime before = base::read_wall_clock();
    auto facts = opened.and_then([&] { return inspect_node(tunnel, accounts); });
    const base::WallTime after = base::read_wall_clock();
    if (!facts) {
      skip(id, Reason::no_answer, facts.error().message);
      return std::nullopt;
    }
    // The node has read its clock at some time between the two local readings.
    const base::WallTime theirs(facts->wall_clock_ms);
    return InspectedNode{id, std::move(*facts), tunnel.state(),
                         theirs - std::min(std::max(theirs, before), after)};
  }

  void skip(protocol::NodeId id, Reason reason, std::string why) {
    seen_.unchecked.push_back({id, reason, std::move(why)});
  }

  static bool has_number(const Accounts& accounts, const lockd::SystemAccount& wanted) {
    return std::ranges::any_of(accounts, [&](const auto& one) {
      return one.is_group == wanted.is_group && one.id == wanted.id;
    });
  }

  static void add_once(Accounts& accounts, const lockd::SystemAccount& account) {
    if (!has_number(accounts, account)) accounts.push_back(account);
  }

  Query& query_;
  Examination& seen_;
};

}  // namespace

Diagnosis check_cluster(const std::string& socket) {
  auto query = Query::connect(socket);
  auto seen = query ? examine_local_daemon(*query) : base::error(query.error());
  if (!seen) {
    return {{{Severity::critical, "daemon", seen.error().message,
              "no node was checked, so try another member. If lockd does not start, \"lockd "
              "--check-config\" shows why"}}};
  }
  seen->exposed_web_secrets = find_exposed_web_secrets(socket_in_use(socket), seen->folder);
  InspectionRound(*query, *seen).run();
  return diagnose(*seen);
}

}  // namespace tools::lockctl
