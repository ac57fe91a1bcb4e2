#include "tests/bench/flood/floods.h"

#include <string>

namespace bench {

liblock::protocol::HttpOpen flood_session() {
  return {0, 15000, true, "flood", "flood"};
}

std::vector<Flood> all_floods() {
  using namespace liblock::protocol;
  const RequestId lock{1};
  const liblock::operations::OnBarrier barrier{{"default", "flood"}};
  base::BarrierSettings settings;
  settings.parties = 2;
  std::vector<AcquirePart> parts;
  parts.reserve(kPartsMax);
  for (std::size_t i = 0; i < kPartsMax; ++i)
    parts.push_back({"default", std::to_string(i), Mode::pr});
  std::vector<GroupKey> groups(kEvsGroupsMax);
  for (std::size_t i = 0; i < groups.size(); ++i) groups[i].bytes[0] = static_cast<std::byte>(i);
  // Each batch queues behind the other waiters and leaves again, so it never reaches a limit.
  std::vector<HttpOperation> batch;
  while (batch.size() < kHttpOperationsMax) {
    batch.push_back({HttpOperation::Kind::lock, lock, "default", "crowded"});
    batch.push_back({HttpOperation::Kind::release, lock});
  }

  return {
      {"Hello", std::nullopt, Hello{}},
      {"ActFor", std::nullopt, ActFor{"flood"}},
      {"List", HelloKind::query, List{1, "", "no such prefix", 0}},
      {"Show", HelloKind::query, Show{1, "default", "crowded", 1U << 30}},
      {"StatusQuery", HelloKind::query, StatusQuery{}},
      {"MembersQuery", HelloKind::query, MembersQuery{}},
      {"EvsGroupsQuery", HelloKind::query, EvsGroupsQuery{}},
      {"EvsProcessesQuery", HelloKind::query, EvsProcessesQuery{}},
      {"RingStatusQuery", HelloKind::query, RingStatusQuery{}},
      {"RingLogQuery", HelloKind::query, RingLogQuery{}},
      {"WhyQuery", HelloKind::query, WhyQuery{}},
      {"DeadlockQuery", HelloKind::query, DeadlockQuery{}},
      {"LockspacesQuery", HelloKind::query, LockspacesQuery{}},
      {"Watch", HelloKind::query, Watch{}},
      {"BarriersQuery", HelloKind::query, BarriersQuery{1, "", "", "", true}},
      {"LastCallQuery", HelloKind::query, LastCallQuery{}},
      {"ClusterQuery", HelloKind::query, ClusterQuery{}},
      {"MetersQuery", HelloKind::query, MetersQuery{}},
      {"RulesQuery", HelloKind::query, RulesQuery{}},
      {"KeysQuery", HelloKind::query, KeysQuery{}},
      {"NamesQuery", HelloKind::query, NamesQuery{}},
      {"HealthQuery", HelloKind::query, HealthQuery{}},
      {"BansQuery", HelloKind::query, BansQuery{}},
      {"OutsidersQuery", HelloKind::query, OutsidersQuery{}},
      {"LeasesQuery", HelloKind::query, LeasesQuery{1, std::vector<SessionId>(kShowLocksMax)}},
      {"AgesQuery", HelloKind::query, AgesQuery{}},
      {"WaitTimesQuery", HelloKind::query, WaitTimesQuery{}},
      {"EndColdStart", HelloKind::query, EndColdStart{}},
      {"EndSessionWait", HelloKind::query, EndSessionWait{}},
      {"OldClientsQuery", HelloKind::query, OldClientsQuery{}},
      {"LocksQuery", HelloKind::query,
       LocksQuery{1, "default", "crowded", {}, {1U << 30, false, 1U << 30}}},
      {"RangesQuery", HelloKind::query, RangesQuery{1, std::vector<LockId>(kShowLocksMax)}},
      {"RetentionQuery", HelloKind::query, RetentionQuery{}},
      {"RetainedLocksQuery", HelloKind::query, RetainedLocksQuery{}},
      {"SetRetention", HelloKind::query, SetRetention{1, {"flood"}, true, 0, true}},
      {"RaiseTokens", HelloKind::query, RaiseTokens{1, 1, 0, true}},
      {"RestoreSettings", HelloKind::query, RestoreSettings{.query = 1, .from = UINT32_MAX}},
      {"ChangeMember", HelloKind::query, ChangeMember{}},
      {"NameMember", HelloKind::query,
       NameMember{1, NodeId{1}, "flood", false, 1, false, "", "", 0, true}},
      {"ChangeBan", HelloKind::query, ChangeBan{1, {"flood"}, true, 0, true}},
      {"ChangeKey", HelloKind::query, ChangeKey{1, false, {"flood", 11, "value"}}},
      {"StopNode", HelloKind::query, StopNode{1, NodeId{99}, "flood"}},
      {"AdminCall", HelloKind::query, AdminCall{}},
      {"CorosyncCall", HelloKind::query, CorosyncCall{}},
      {"HttpOpen", HelloKind::query, flood_session(), true},
      {"HttpRenew", HelloKind::query, HttpRenew{}, true},
      {"HttpClose", HelloKind::query, HttpClose{}, true},
      {"HttpOperate", HelloKind::query, HttpOperate{{}, {}, batch}, true},
      {"HttpPoll", HelloKind::query, HttpPoll{}, true},
      {"HttpCancel", HelloKind::query, HttpCancel{}, true},
      {"Acquire", HelloKind::open,
       Acquire{{}, {"default", "crowded", Mode::ex, 0, base::Owner{1}}}},
      {"AcquireAll", HelloKind::open, AcquireAll{{}, {0, base::Owner{1}, 0, parts}}},
      {"Convert", HelloKind::open, Convert{{}, {lock, Mode::ex}}},
      {"Release", HelloKind::open, Release{{}, {lock, {}, base::lock_flag::force}}},
      {"Cancel", HelloKind::open, Cancel{{}, {lock}}},
      {"Recover", HelloKind::open, Recover{{}, {"flood"}}},
      {"ConfirmFencing", HelloKind::open, ConfirmFencing{{}, {NodeId{99}}}},
      {"KeepLock", HelloKind::open, KeepLock{{}, {lock, 1}}},
      {"DropOrphans", HelloKind::open, DropOrphans{}},
      {"JoinLockspace", HelloKind::open, JoinLockspace{{}, {JoinKind::open, 0, "flood"}}},
      {"LeaveLockspace", HelloKind::open, LeaveLockspace{{}, {false, "flood"}}},
      {"SetPermissions", HelloKind::open, SetPermissions{{}, {0666, "flood"}}},
      {"Revoke", HelloKind::open, Revoke{}},
      {"LocksLost", HelloKind::open, LocksLost{1, {lock}}},
      {"BarrierCreate", HelloKind::open, BarrierCreate{{}, {barrier, settings}}},
      {"BarrierChange", HelloKind::open,
       BarrierChange{{}, {barrier, BarrierAttribute::patience, 1}}},
      {"BarrierArrive", HelloKind::open, BarrierArrive{{}, {barrier, settings, "value"}}},
      {"BarrierLeave", HelloKind::open, BarrierLeave{}},
      {"BarrierWithdraw", HelloKind::open, BarrierWithdraw{{}, {barrier, lock}}},
      {"BarrierCancel", HelloKind::open, BarrierCancel{{}, {barrier}}},
      {"BarrierDelete", HelloKind::open, BarrierDelete{{}, {barrier, false}}},
      {"BarrierConfirm", HelloKind::open, BarrierConfirm{}},
      {"BarrierMore", HelloKind::open, BarrierMore{}},
      {"Keepalive", HelloKind::open, Keepalive{}},
      {"Capabilities", HelloKind::open, Capabilities{.knows_leases = true}},
      {"ConfirmHold", HelloKind::open, ConfirmHold{lock}},
      {"ProcessId", HelloKind::open, ProcessId{}},
      {"OnlyBackground", HelloKind::open, OnlyBackground{}},
      {"Close", HelloKind::open, Close{}},
      {"EvsJoin", HelloKind::evs, EvsJoin{1, groups}},
      {"EvsLeave", HelloKind::evs, EvsLeave{1, groups}},
      {"EvsMulticast", HelloKind::evs, EvsMulticast{Guarantee::safe, groups, {}}},
      {"EvsEnter", HelloKind::evs, EvsEnter{1, {}, 1, "flood", "flood"}},
      {"EvsExit", HelloKind::evs, EvsExit{}},
      {"EvsFollow", HelloKind::evs, EvsFollow{}},
      {"EvsPosted", HelloKind::evs, EvsPosted{}},
      {"GroupEnter", HelloKind::evs, GroupEnter{1, {}, 1, "flood"}},
      {"GroupSend", HelloKind::evs,
       GroupSend{true, true, std::vector<base::MemberId>(kViewProcessesMax), {}}},
      {"GrantClaim", HelloKind::evs,
       GrantClaim{.view = {},
                  .position = {},
                  .heard = std::vector<base::MemberId>(GrantClaim::kHeardMax)}},
      {"CopyStatus", HelloKind::evs, CopyStatus{}},
      {"CopiesQuery", HelloKind::query, CopiesQuery{}},
      {"GiveUpCopies", HelloKind::query, GiveUpCopies{}},
      {"CallersQuery", HelloKind::query, CallersQuery{1, WebServer{}, "key"}},
      {"ChangeCallers", HelloKind::query, ChangeCallers{}},
  };
}

}  // namespace bench
