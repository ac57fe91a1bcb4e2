#include "tools/lockctl/admin/recover.h"

#include <unistd.h>

#include <algorithm>

#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/admin/callers.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/join_token.h"
#include "tools/lockctl/admin/survivor_view.h"
#include "tools/lockctl/ask/lease_query.h"
#include "tools/lockctl/setup/local_node.h"

namespace tools::lockctl {

namespace {

std::string uuid_text(const std::array<std::uint8_t, 16>& uuid) {
  std::string text = to_hex(std::string(uuid.begin(), uuid.end()));
  for (const std::size_t at : {8U, 13U, 18U, 23U}) text.insert(at, 1, '-');
  return text;
}

class Recovery {
 public:
  Recovery(const RecoverOptions& options, LocalNode node)
      : options_(options),
        node_(std::move(node)),
        old_config_(node_.config + ".before-recovery"),
        new_config_(node_.config + ".recovering") {}

  AdminResult run(const Progress& progress) {
    if (Step done = read_old_cluster(); !done) return base::error(done.error());
    if (Step done = choose_survivors(); !done) return base::error(done.error());
    if (repeats_last_recovery()) {
      if (survivors_.size() > 1 || !record_full_) return already_recovered();
      old_ = node_.cluster;  // The recovered cluster cannot resume either, so it gets a successor.
    }
    const std::string uuid = uuid_text(check().successor_of(old_.uuid));
    const base::Duration limit = assumed_lease_limit();
    const std::string assumption = "no lease is longer than " + format_duration(limit);
    progress("Assuming that " + assumption +
             ". If the lost nodes had a higher lease_max_ms, interrupt this command and raise the "
             "key in " +
             node_.config + ". Listening for the lost nodes");
    if (Step done = check_majority_is_lost(uuid); !done) return base::error(done.error());

    const auto callers = query_ ? stored_callers(*query_) : protocol::CallerList();

    // The survivors may disagree on the old votes, and a founding needs equal lists.
    for (ClusterNode& survivor : survivors_) survivor.votes = 1;
    const auto switched =
        switch_to(with_cluster(node_.text, {old_.name, uuid, old_.generation + 1}, survivors_));
    if (!switched) return base::error(switched.error());
    const SetupReport start = start_daemon();
    AdminReport report{true, {*switched}, {{"uuid", uuid}, {"started", start.started}}};
    report.lines.insert(report.lines.end(), start.said.begin(), start.said.end());
    report.lines.emplace_back(
        "Locks will be granted once all survivors have run this command and the longest lease has "
        "expired.");
    report.lines.push_back("This node assumes that " + assumption +
                           ". If the lost nodes had a higher lease_max_ms, stop lockd until that "
                           "time has passed.");
    report.details["lease_limit_ms"] = limit / std::chrono::milliseconds(1);
    if (callers && !callers->api.tokens.empty()) {
      report.lines.push_back("This node passes on the tokens of " +
                             describe_tokens(callers->api.tokens) +
                             ". The survivors may have missed a removal, so check \"lockctl "
                             "callers list\" afterwards.");
    }
    const std::string warning =
        "The lost nodes could still restart the old cluster, and grant the same locks. Wipe them "
        "before they run again.";
    report.lines.push_back("WARNING: " + warning);
    report.details["warning"] = warning;
    return report;
  }

 private:
  using Step = base::Result<void, Failure>;

  SetupReport start_daemon() const {
    SetupOptions setup;
    setup.folder = options_.folder;
    return start_node(setup);
  }

  // The daemon knows the old members, unless an earlier run has already replaced its record.
  Step read_old_cluster() {
    auto query = Query::connect(node_.own.socket);
    const auto members = query ? query->members() : base::error(query.error());
    if (members) query_.emplace(std::move(*query));
    record_full_ = members && has_full_record(*members);
    if (members && members->cluster && members->cluster->version != 0) {
      const auto status = query_->status();
      if (!status) return base::error(status.error());
      node_.own.id = value(status->node);
      runs_old_cluster_ = true;
      old_ = node_.cluster;
      old_nodes_ = nodes_of(*members);
      return {};
    }
    const bool is_unfounded = members || (file_exists(node_.own.state_dir + "/record") &&
                                          !has_seen_members(node_.own.state_dir));
    const bool is_unfinished =
        (is_unfounded && node_.cluster.generation > 0) || (!members && file_exists(new_config_));
    const auto saved = read_file(old_config_);
    const auto nodes = saved.and_then(nodes_in);
    if (is_unfinished && nodes) {
      old_ = identity_in(*saved);
      old_nodes_ = *nodes;
      return {};
    }
    if (!members) return base::error(members.error());
    return refuse(
        kConfig,
        "this node does not know the members, so it cannot be a survivor; recover with the "
        "other nodes, and add this one afterwards");
  }

  // The new cluster waits for the larger of the record's limit and the file's [safety rule 73].
  base::Duration assumed_lease_limit() {
    constexpr base::Duration kUsualLease = std::chrono::seconds(2);
    const base::Duration of_file = lease_limit_in(node_.text);
    if (query_) {
      if (const auto leases = ask_leases(*query_))
        return std::max({of_file, leases->node_lease, leases->cold_start_wait});
    }
    return of_file > base::Duration(0) ? of_file : kUsualLease;
  }

  Step choose_survivors() {
    const auto is_called = [](const ClusterNode& node, const std::string& word) {
      return word == std::to_string(node.id) ||
             (!node.name.empty() && base::is_same_node_name(word, node.name));
    };
    for (const std::string& word : options_.survivors) {
      const auto found = std::ranges::find_if(
          old_nodes_, [&](const ClusterNode& node) { return is_called(node, word); });
      if (found == old_nodes_.end()) return refuse(kUsage, not_a_member(word));
      if (!survives(found->id)) survivors_.push_back(*found);
    }
    std::ranges::sort(survivors_, {}, &ClusterNode::id);
    if (node_.own.id != 0 && !survives(node_.own.id))
      return refuse(
          kUsage, "this is node " + std::to_string(node_.own.id) + "; name it among the survivors");
    if (std::ranges::all_of(survivors_, &ClusterNode::witness))
      return refuse(
          kUsage,
          "witnesses alone cannot form a cluster; run \"lockctl export\", and set up a new one");
    return {};
  }

  std::string not_a_member(const std::string& word) const {
    std::string text = printable(word) + " is not a member; see \"lockctl members\"";
    if (runs_old_cluster_ && old_.generation > 0) {
      text +=
          ". To add a survivor that an earlier recovery has left out, run \"lockctl invite\" here "
          "and \"lockctl join --force\" there";
    }
    return text;
  }

  bool survives(std::uint32_t id) const {
    return std::ranges::count(survivors_, id, &ClusterNode::id) > 0;
  }

  lockd::RecoveryCheck check() const {
    lockd::RecoveryCheck check;
    for (const ClusterNode& node : old_nodes_) check.votes[base::NodeId{node.id}] = node.votes;
    for (const ClusterNode& node : survivors_) check.survivors.insert(base::NodeId{node.id});
    return check;
  }

  bool repeats_last_recovery() const {
    const bool all_survive = survivors_.size() == old_nodes_.size();
    return uuid_text(check().successor_of(old_.uuid)) == node_.cluster.uuid ||
           (all_survive && old_.uuid == node_.cluster.uuid && old_.generation > 0);
  }

  AdminReport already_recovered() {
    AdminReport report{false,
                       {"this node already belongs to the cluster recovered from these survivors"}};
    if (query_) {
      const auto status = query_->full_status();
      if (status && !status->advice.empty()) report.lines.push_back(printable(status->advice));
    } else {
      const SetupReport start = start_daemon();
      report.changed = start.started;
      report.lines.insert(report.lines.end(), start.said.begin(), start.said.end());
    }
    if (options_.above != 0)
      report.lines.emplace_back("--above was not applied; use \"lockctl raise-tokens\"");
    return report;
  }

  // Without a daemon, only a recovery that has passed this check before can be finished.
  Step check_majority_is_lost(const std::string& uuid) {
    if (query_) return listen_for_lost_nodes(*query_, check());
    const auto begun = read_file(new_config_);
    if (begun && nodes_in(*begun) && identity_in(*begun).uuid == uuid) return {};
    return refuse(kBusy,
                  "an interrupted recovery named other survivors; start lockd, or repeat the "
                  "command with the nodes in " +
                      (begun ? new_config_ : node_.config));
  }

  // The new configuration gets its name last. Until then it marks the recovery as unfinished.
  base::Result<std::string, Failure> switch_to(const std::string& text) const {
    Step done = node_.write_checked(new_config_, text);
    if (done && runs_old_cluster_)
      done = node_.write_like_config(node_.config + ".old", node_.text);
    if (done)
      done = node_.write_like_config(old_config_, with_cluster(node_.text, old_, old_nodes_));
    // Once the daemon has stopped, a second run depends on these files.
    if (done) done = node_.stop_daemon();
    if (!done && query_) unlink(new_config_.c_str());
    if (!done) return base::error(done.error());
    const Ended made =
        run_program({find_daemon("lockd"), "init", "--config", new_config_, "--recover",
                     node_.config, "--above", std::to_string(options_.above)},
                    {});
    if (made.exit_code != 0) return refuse(made.exit_code, made.said);
    if (done = node_.adopt(new_config_); !done) return base::error(done.error());
    return made.said;
  }

  const RecoverOptions& options_;
  LocalNode node_;
  std::string old_config_;
  std::string new_config_;
  ClusterIdentity old_;
  std::vector<ClusterNode> old_nodes_;
  std::optional<Query> query_;  // It is empty if no daemon answers.
  bool runs_old_cluster_ = false;
  bool record_full_ = false;
  std::vector<ClusterNode> survivors_;
};

}  // namespace

AdminResult recover(const RecoverOptions& options, const Progress& progress) {
  auto node = LocalNode::read(options.folder);
  if (!node) return base::error(node.error());
  return Recovery(options, std::move(*node)).run(progress);
}

}  // namespace tools::lockctl
