#include "tools/lockctl/admin/may_stop.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "liblock/reports/name.h"
#include "tools/lockctl/admin/inspect.h"
#include "tools/lockctl/common/polling.h"

namespace tools::lockctl {
namespace {

using Verdict = base::Result<void, Failure>;

// Saving and loading a larger table takes more than half of the default lease.
constexpr std::uint64_t kSavedEntriesMax = 200'000;

constexpr std::chrono::seconds kInspectionTimeout{10};

Verdict must_stay(const char* reason, const std::string& why, int exit_code = kBusy) {
  return base::error(Failure{exit_code, "this node must not stop: " + why, 0, reason});
}

struct Votes {
  std::uint32_t all = 0;
  std::uint32_t others = 0;  // Those that remain without this node.
  bool has_other_holders = false;
  std::string lacking;  // The other nodes that cannot vote, and why.

  explicit Votes(const MemberList& list) {
    for (const protocol::Member& member : list.members) {
      const protocol::ClusterNode* node = find_node(list, value(member.node));
      const bool is_present = member.state != protocol::MemberState::absent;
      has_other_holders |= is_present && !member.self;
      if (node != nullptr && node->joining) continue;
      all += member.votes;
      if (member.self || member.votes == 0) continue;
      if (is_present && (node == nullptr || node->has_disk)) {
        others += member.votes;
      } else {
        lacking += std::format("{}node {} {}", lacking.empty() ? "" : ", ", value(member.node),
                               is_present ? "has a new disk and no vote" : "is absent");
      }
    }
  }

  bool others_have_majority() const { return 2 * others > all; }
};

// Other copies that are still loading or returning need the last complete one.
std::string only_complete_copy(const std::vector<protocol::ListedCopy>& copies, base::NodeId node) {
  using enum protocol::CopyState;
  struct Copies {
    bool is_here = false;
    bool is_elsewhere = false;
    bool is_needed = false;
  };
  std::map<protocol::GroupKey, Copies> groups;
  for (const protocol::ListedCopy& one : copies) {
    Copies& group = groups[one.group];
    if (one.state == complete)
      (one.member.node.node == node ? group.is_here : group.is_elsewhere) = true;
    if (one.state == incomplete || one.state == running) group.is_needed = true;
  }
  for (const auto& [key, group] : groups) {
    if (group.is_here && !group.is_elsewhere && group.is_needed)
      return "it has the only complete copy of the group " + printable(group_name(key)) +
             ", and another copy is not complete yet; see \"lockctl groups\"";
  }
  return "";
}

// The checks run in the order of their declarations, on one view of the cluster.
class StopCheck {
 public:
  StopCheck(Query& query, const MayStopOptions& options, const FullStatus& full,
            const MemberList& list)
      : query_(query),
        options_(options),
        full_(full),
        status_(full.status),
        list_(list),
        votes_(list) {}

  Verdict run() {
    for (const auto check : {&StopCheck::check_groups, &StopCheck::check_members,
                             &StopCheck::check_table, &StopCheck::check_start}) {
      if (auto verdict = (this->*check)(); !verdict) return verdict;
    }
    return {};
  }

 private:
  using Process = protocol::EvsProcesses::Process;

  // Only a member of a group has a number, and only a member can rejoin.
  Verdict check_groups() const {
    auto exposed = query_.processes();
    if (!exposed) return base::error(exposed.error());
    const auto is_here = [this](const Process& one) { return one.place.node.node == status_.node; };
    const bool stops_others = options_.restart && votes_.has_other_holders &&
                              !votes_.others_have_majority() &&
                              !(full_.corosync && full_.corosync->two_node);
    if (!stops_others) std::erase_if(*exposed, std::not_fn(is_here));
    std::vector<protocol::ListedCopy> copies;
    if (std::ranges::any_of(*exposed, [](const Process& one) { return one.place.number != 0; })) {
      auto listed = query_.copies("");
      if (!listed && listed.error().error == LOCK_ERROR_NOT_QUORATE)
        return must_stay("groups", listed.error().message);
      if (!listed) return base::error(listed.error());
      copies = std::move(*listed);
    }
    std::set<base::MemberId> rejoining;
    for (const protocol::ListedCopy& one : copies) {
      if (one.rejoins && one.state != protocol::CopyState::unprotected)
        rejoining.insert(one.member);
    }
    std::erase_if(*exposed, [&](const Process& one) {
      return rejoining.contains({one.place.node, one.place.number});
    });
    std::set<std::string> names;
    for (const Process& one : *exposed | std::views::filter(is_here))
      names.insert(printable(one.name));
    if (!names.empty()) {
      return must_stay(
          "fencing",
          std::format(
              "that could get this node fenced. It is in use by: {}. Stop those programs first",
              std::string(std::from_range, names | std::views::join_with(' '))));
    }
    if (!exposed->empty() && status_.primary)
      return must_stay("groups",
                       "the programs in process groups on the other nodes would lose their quorum");
    const std::string only = only_complete_copy(copies, status_.node);
    return only.empty() ? Verdict() : must_stay("groups", only);
  }

  Verdict check_members() const {
    if (!status_.primary) return must_stay("quorum", why_not_granting(full_));
    const auto is_loading = [](const protocol::Member& member) {
      return member.state != protocol::MemberState::absent &&
             member.state != protocol::MemberState::active;
    };
    if (std::ranges::any_of(list_.members, is_loading))
      return must_stay("table", "not every node has the lock table yet");
    if (list_.cluster && !list_.cluster->settled)
      return must_stay("members", "the members are being changed");
    if (votes_.others_have_majority()) return {};
    if (!votes_.lacking.empty()) {
      return must_stay(
          "members",
          std::format(
              "{}, so the others would have no majority without this node. Restore that vote first",
              votes_.lacking));
    }
    if (options_.restart) return {};
    return must_stay(
        "members",
        "the other nodes would have no majority without it. Nothing is granted while it is "
        "down, so add nodes or accept the outage");
  }

  // The lock that lockd-restart holds for its turn does not count.
  Verdict check_table() const {
    if (!options_.restart) return {};
    std::uint64_t locks = status_.locks;
    std::uint64_t programs = find_counter(status_.counters, "sessions_here").value_or(0);
    if (const auto turn = query_.locks_on("lockd", "restart")) {
      for (const ShownLock& lock : turn->locks) {
        locks -= locks > 0 ? 1 : 0;
        programs -= programs > 0 && lock.node == status_.node ? 1 : 0;
      }
    }
    const bool saves = find_counter(status_.counters, "saves_table").has_value();
    if (!votes_.has_other_holders && locks > 0 && !saves)
      return must_stay("table", "no other node has the lock table, and this one cannot save it");

    // The previous release also saves the table if exactly half of the votes remain.
    const bool must_save = saves && (is_same_version() ? 2 * votes_.others < votes_.all
                                                       : !votes_.others_have_majority());
    if (const std::uint64_t entries = locks + status_.sessions;
        must_save && entries > kSavedEntriesMax) {
      return must_stay(
          "table",
          std::format("the table has {} locks and sessions, and programs would lose their locks "
                      "before lockd has saved and loaded it",
                      entries));
    }
    if (options_.locks_max && locks > *options_.locks_max && programs > 0) {
      return must_stay(
          "table",
          std::format("there are {} locks, and programs here would lose theirs before lockd has "
                      "reloaded the table",
                      locks));
    }
    return {};
  }

  Verdict check_start() const {
    if (!may_open_tunnels(query_)) return check_start_by_counters();
    Tunnel tunnel(query_, status_.node, kInspectionTimeout);
    const auto facts = tunnel.open(true).and_then([&] { return inspect_node(tunnel); });
    if (!facts)
      return must_stay("start", "its files could not be checked: " + facts.error().message);
    for (const lockd::StartObstacle& obstacle : facts->obstacles) {
      using Kind = lockd::StartObstacle::Kind;
      const Kind kind = obstacle.kind;

      // After an update, the running daemon cannot judge a configuration for its successor.
      if (kind == Kind::vote || (kind == Kind::rejoin && list_.members.size() == 1) ||
          (kind == Kind::configuration && !is_same_version()))
        continue;
      return must_stay("start",
                       std::format("lockd could not {}: {}",
                                   kind == Kind::rejoin ? "rejoin the cluster" : "restart safely",
                                   printable(obstacle.text)),
                       kConfig);
    }
    return {};
  }

  // Other users than root see only what the daemon has noticed by itself.
  Verdict check_start_by_counters() const {
    if (!find_counter(status_.counters, "disk_probe_failing") &&
        !find_counter(status_.counters, "reload_failed"))
      return {};
    return must_stay(
        "start", "its disk or its files have a problem; run \"lockctl doctor\" as root", kConfig);
  }

  bool is_same_version() const { return status_.daemon == RINGLOCK_VERSION; }

  Query& query_;
  const MayStopOptions& options_;
  const FullStatus& full_;
  const protocol::Status& status_;
  const MemberList& list_;
  const Votes votes_;
};

Verdict check_once(Query& query, const MayStopOptions& options) {
  const auto full = query.full_status();
  if (!full) return base::error(full.error());
  const auto list = query.members();
  if (!list) return base::error(list.error());
  if (list->through_agent)
    return base::error(
        Failure{kUsage, "this machine is an agent, and the cluster does not need it"});
  return StopCheck(query, options, *full, *list).run();
}

}  // namespace

AdminResult check_may_stop(Query& query, const MayStopOptions& options) {
  for (const Polling polling(options.wait);;) {
    const Verdict verdict = check_once(query, options);
    if (verdict) {
      return AdminReport{
          false,
          {options.restart ? "lockd may restart: no program loses its locks."
                           : "This node may stop: the others have the lock table and a majority."},
          {{"may_stop", true}}};
    }
    if (verdict.error().exit_code != kBusy || !polling.pause()) return base::error(verdict.error());
  }
}

}  // namespace tools::lockctl
