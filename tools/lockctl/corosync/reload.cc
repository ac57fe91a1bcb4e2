#include "tools/lockctl/corosync/reload.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/key_set.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/ask/changes.h"
#include "tools/lockctl/corosync/linked_files.h"
#include "tools/lockctl/corosync/reload_plan.h"

namespace tools::lockctl {
namespace {

class Reload {
 public:
  using Done = base::Result<void, Failure>;
  using Change = ChangeMembersOptions::Change;

  Reload(const LinkedFiles& files, const LocalNode& node, Query& query)
      : files_(files), node_(node), query_(query) {}

  // The plan is made again after each step, because other nodes may reload at the same time.
  AdminResult run() {
    constexpr std::chrono::milliseconds kInterval{50};
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(50);
    while (std::chrono::steady_clock::now() < deadline) {
      const auto is_finished = step();
      if (!is_finished) return base::error(with_progress(is_finished.error()));
      if (*is_finished) return report_;
      std::this_thread::sleep_for(kInterval);
    }
    return base::error(with_progress(
        {kBusy, "timed out waiting for the cluster to apply the changes; reload again"}));
  }

 private:
  base::Result<bool, Failure> step() {
    if (Done supported = query_.check_format(); !supported) return base::error(supported.error());
    const auto info = query_.corosync_info();
    if (!info) return base::error(info.error());
    const auto members = query_.members();
    if (!members) return base::error(members.error());
    if (Done fits = check_file(*info, *members); !fits) return base::error(fits.error());
    note_members(*members->cluster);
    if (!members->cluster->settled) return false;

    std::set<std::uint32_t> running;
    for (const protocol::Member& member : members->members) {
      if (member.state != protocol::MemberState::absent) running.insert(value(member.node));
    }
    auto plan = plan_reload(files_.cluster.nodes, nodes_of(*members), running);
    if (!plan) return refuse(kBusy, plan.error());
    // A node that is still to join is shown without its votes.
    std::erase_if(*plan, [&](const ChangeMembersOptions& change) {
      const protocol::ClusterNode* node = find_node(*members, change.node);
      return change.change == Change::set_votes && node != nullptr && node->joining;
    });
    if (plan->empty()) return use_options(*info);
    if (Done done = begin_first(*plan); !done) return base::error(done.error());
    return false;
  }

  Done check_file(const protocol::CorosyncInfo& info, const MemberList& members) const {
    if (files_.cluster.name != node_.cluster.name) {
      return refuse(kConfig, "it describes the cluster " + files_.cluster.name +
                                 ", but this node belongs to " + node_.cluster.name);
    }
    if (!members.cluster || members.cluster->version == 0)
      return refuse(kUnavailable,
                    "this node does not belong to a cluster yet; see \"lockctl status\"");
    if (settings().config_version < info.settings.config_version) {
      return refuse(kConfig, "its config_version is " + std::to_string(settings().config_version) +
                                 ", but the cluster has " +
                                 std::to_string(info.settings.config_version) +
                                 "; copy the current file from another node");
    }
    if (!is_created_from_files(node_)) return {};
    const auto key = files_.key();
    if (!key) return base::error(key.error());
    const std::string in_use = read_file(node_.own.key_file).value_or("");
    if (in_use.size() != base::kSecretBytes || in_use == *key) return {};
    return refuse(kConfig,
                  "a reload cannot change the authkey. Put the old one back, or stop the whole "
                  "cluster and start it again");
  }

  // All changes that do not depend on a removal are tried before the first one is made.
  Done begin_first(const std::vector<ChangeMembersOptions>& plan) {
    for (ChangeMembersOptions change : plan) {
      if (change.change == Change::add && !can_join_with_files()) {
        return refuse(
            kConfig,
            "a new node cannot join with corosync's files alone, because this cluster has "
            "a key or a uuid of its own. Add the node with \"lockctl invite --id " +
                std::to_string(change.node) + "\", and reload again");
      }
      if (plan.front().change == Change::remove) continue;
      change.dry_run = true;
      const auto tried = propose(change);
      if (!tried) return base::error(tried.error());
      if (*tried == protocol::ChangeOutcome::under_way) return {};
    }
    return propose(plan.front()).transform([](protocol::ChangeOutcome) {});
  }

  base::Result<protocol::ChangeOutcome, Failure> propose(const ChangeMembersOptions& change) {
    const auto answer = propose_change(query_, change);
    if (!answer) return base::error(answer.error());
    if (answer->outcome != protocol::ChangeOutcome::refused) return answer->outcome;
    const char* const remedy = change.change == Change::remove
                                   ? ". If they are gone for good, see \"lockctl recover --help\""
                                   : "";
    return refuse(kBusy, "node " + std::to_string(change.node) + ": " + answer->text + remedy);
  }

  bool can_join_with_files() const {
    const auto key = files_.key();
    return key && read_file(node_.own.key_file) == *key && node_.cluster.uuid == files_.uuid();
  }

  protocol::CorosyncSettings settings() const {
    const CorosyncOptions& options = files_.cluster.options;
    return {options.two_node, options.wait_for_all,
            static_cast<std::uint64_t>(options.config_version)};
  }

  // They are sent even if this node has them, because other nodes may not.
  base::Result<bool, Failure> use_options(const protocol::CorosyncInfo& info) {
    if (std::exchange(has_sent_options_, true)) return info.settings == settings();
    if (Done sent = query_.use_settings(settings()); !sent) return base::error(sent.error());
    report_.changed |= info.settings != settings();
    if (info.token_timeout != std::chrono::milliseconds(files_.cluster.options.token) ||
        info.consensus_timeout != std::chrono::milliseconds(files_.cluster.options.consensus)) {
      report_.lines.emplace_back("the new time-outs take effect on each node at its next start");
    }
    return false;
  }

  void note_members(const protocol::ClusterView& cluster) {
    const std::uint32_t before = std::exchange(version_, cluster.version);
    if (before == 0 || before == version_) return;
    report_.changed = true;
    report_.lines.push_back(cluster.change);
  }

  Failure with_progress(Failure failure) const {
    std::string text =
        files_.path + (report_.changed ? " was applied only in part: " : " was not applied: ");
    for (const std::string& done : report_.lines) text += done + "; ";
    failure.message.insert(0, text);
    return failure;
  }

  const LinkedFiles& files_;
  const LocalNode& node_;
  Query& query_;
  AdminReport report_;
  std::uint32_t version_ = 0;
  bool has_sent_options_ = false;
};

}  // namespace

AdminResult reload_corosync(const CorosyncReloadOptions& options) {
  const auto files = LinkedFiles::read(options.folder);
  if (!files) return base::error(files.error());
  const auto node = LocalNode::read(options.folder);
  if (!node) return base::error(node.error());
  auto query = Query::connect(node->own.socket);
  if (!query) return base::error(query.error());
  return Reload(*files, *node, *query).run();
}

}  // namespace tools::lockctl
