#include "tools/lockctl/admin/format.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <thread>

#include "liblock/reports/name.h"
#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/tunnel.h"

namespace tools::lockctl {

namespace {

class FormatHolds {
 public:
  using Step = base::Result<void, Failure>;
  using Kind = lockd::AdminOperation::Kind;

  explicit FormatHolds(Query& query) : query_(query) {}

  Step connect() {
    if (Step read = read_members(); !read) return read;
    for (const protocol::Member& member : members_.members) {
      if (member.state == protocol::MemberState::absent) continue;
      Tunnel& tunnel = tunnels_.try_emplace(member.node, query_, member.node).first->second;
      if (Step opened = tunnel.open(true); !opened) return opened;
    }
    return {};
  }

  Step hold() {
    if (Step supported = query_.check_format(); !supported) return supported;
    for (auto& [node, tunnel] : tunnels_) {
      if (Step done = set_hold(tunnel, true); !done) return done;
    }
    return await([this] { return has_shared_hold() == true; },
                 "the running members hold the format, but the cluster has not stored the hold "
                 "yet; see \"lockctl status\"");
  }

  Step confirm() {
    const auto target = common_format();
    if (!target) return base::error(target.error());
    // This also removes a file that its daemon has not read yet.
    for (auto& [node, tunnel] : tunnels_) {
      if (Step done = set_hold(tunnel, false); !done) return done;
    }
    return await([&] { return format() >= *target && has_shared_hold() == false; },
                 "the update is confirmed on all members, but the format has not risen yet; see "
                 "\"lockctl members\", and run the command again");
  }

  AdminReport report() const {
    AdminReport report{
        changed_,
        {"the cluster uses format " + std::to_string(format()) +
         (is_held() ? ", which is held until you run \"lockctl format confirm\"" : "")},
        {{"format", format()}, {"held", is_held()}, {"nodes", Json::array()}}};
    for (const protocol::Member& member : members_.members) add_member(member.node, report);
    return report;
  }

 private:
  std::uint32_t format() const { return members_.cluster->format; }

  bool is_held() const {
    return std::ranges::any_of(tunnels_,
                               [](const auto& one) { return one.second.state().holds_format; });
  }

  std::optional<bool> has_shared_hold() const {
    const auto status = query_.status();
    if (!status) return std::nullopt;
    return find_counter(status->counters, "format_held_by_cluster").has_value();
  }

  Step await(const std::function<bool()>& is_done, const std::string& otherwise) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (std::chrono::steady_clock::now() < deadline) {
      if (Step read = read_members(); !read || is_done()) return read;
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    return refuse(kBusy, otherwise);
  }

  std::string describe(protocol::NodeId node) const {
    const std::string name = members_.names ? name_in(*members_.names, node) : "";
    return "node " + base::to_string(node) + (name.empty() ? "" : " (" + printable(name) + ")");
  }

  Step read_members() {
    auto members = settled_members(query_);
    if (!members) return base::error(members.error());
    members_ = std::move(*members);
    return {};
  }

  Step set_hold(Tunnel& tunnel, bool held) {
    changed_ = changed_ || tunnel.state().holds_format != held;
    const Step done = tunnel.execute({held ? Kind::hold_format : Kind::confirm_format});
    if (done) return {};
    return refuse(done.error().exit_code,
                  done.error().message + ". To finish the change, run the command again");
  }

  // A member that is absent or not updated would keep its hold, or could no longer start.
  base::Result<base::Format, Failure> common_format() const {
    base::Format newest = base::kOldestFormat;
    for (const auto& [node, tunnel] : tunnels_)
      newest = std::max(newest, tunnel.state().newest_format);
    for (const protocol::Member& member : members_.members) {
      const auto found = tunnels_.find(member.node);
      if (found == tunnels_.end())
        return refuse(kBusy,
                      "refused: " + describe(member.node) + " is absent; start it or remove it");
      if (found->second.state().newest_format < newest) {
        return refuse(
            kBusy, "refused: " + describe(member.node) + " runs an older version; update it first");
      }
    }
    return newest;
  }

  void add_member(protocol::NodeId node, AdminReport& report) const {
    const auto found = tunnels_.find(node);
    const bool present = found != tunnels_.end();
    const lockd::AdminReply state = present ? found->second.state() : lockd::AdminReply();
    std::string standing = " is absent";
    if (present) {
      standing = " runs version " + printable(state.version) + ", supports format " +
                 std::to_string(state.newest_format) +
                 (state.holds_format ? ", and has a hold" : ", and has no hold");
    }
    report.lines.push_back(describe(node) + standing);
    report.details["nodes"].push_back({{"node", value(node)},
                                       {"present", present},
                                       {"version", or_null(present, printable(state.version))},
                                       {"newest_format", or_null(present, state.newest_format)},
                                       {"held", or_null(present, state.holds_format)}});
  }

  Query& query_;
  MemberList members_;
  std::map<protocol::NodeId, Tunnel> tunnels_;  // It has the members that are present.
  bool changed_ = false;
};

}  // namespace

AdminResult manage_format(Query& query, const FormatOptions& options) {
  FormatHolds holds(query);
  auto done = holds.connect();
  // The oldest formats have no tunnels.
  if (!done && !query.check_format()) {
    done.error().message +=
        ". If the cluster's format is too old for this command, remove /var/lib/lockd/format-hold "
        "and run \"systemctl reload lockd\" on each node to confirm the update";
  }
  if (done && options.action == FormatOptions::Action::hold) done = holds.hold();
  if (done && options.action == FormatOptions::Action::confirm) done = holds.confirm();
  if (!done) return base::error(done.error());
  return holds.report();
}

}  // namespace tools::lockctl
