#include "tools/lockctl/admin/survivor_view.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/fixed_phrases.h"
#include "tools/lockctl/admin/cluster_nodes.h"

namespace tools::lockctl {

namespace {

base::Result<lockd::SurvivorView, Failure> read_view(Query& query, const protocol::Status& status) {
  const auto list = query.members();
  if (!list) return base::error(list.error());
  const auto outsiders = query.outsiders();
  if (!outsiders) return base::error(outsiders.error());
  lockd::SurvivorView view{status.primary, {}, outsiders->nodes};
  view.is_blocked = has_full_record(*list) ||
                    outsiders->advice.starts_with(base::fixed_phrase::kChangeInterrupted);
  const bool knows_votes =
      list->cluster && list->cluster->version != 0 && status.state != "exchanging";
  for (const protocol::Member& member : list->members) {
    const std::uint32_t id = value(member.node);
    if (member.state != protocol::MemberState::absent) {
      if (!knows_votes || has_its_vote(*list, id)) view.voters_in_ring.insert(member.node);
      continue;
    }
    // Any datagram of the ring counts too.
    const protocol::ClusterNode* known = find_node(*list, id);
    if (known == nullptr || !known->heard) continue;
    const bool is_wiped = std::ranges::any_of(view.outsiders, [&](const protocol::Outsider& one) {
      return one.node == member.node && one.state == protocol::OutsiderState::no_cluster;
    });
    if (!is_wiped)
      view.outsiders.push_back({member.node, known->heard_ago, protocol::OutsiderState::no_quorum});
  }
  return view;
}

}  // namespace

bool has_full_record(const MemberList& list) {
  return list.cluster && list.cluster->waits.starts_with(base::fixed_phrase::kRecordFull);
}

base::Result<void, Failure> listen_for_lost_nodes(Query& query, const lockd::RecoveryCheck& check) {
  constexpr base::Duration kListenMin = std::chrono::seconds(5);
  constexpr std::chrono::milliseconds kInterval{100};
  const auto began = std::chrono::steady_clock::now();
  for (;;) {
    const base::Duration listened = std::chrono::steady_clock::now() - began;
    const auto status = query.status();
    const auto view = status ? read_view(query, *status) : base::error(status.error());
    if (!view) return base::error(view.error());
    if (const std::string why = check.objection(*view, listened); !why.empty())
      return refuse(kBusy, why);
    if (listened >= std::max(kListenMin, status->lease)) return {};
    std::this_thread::sleep_for(kInterval);
  }
}

}  // namespace tools::lockctl
