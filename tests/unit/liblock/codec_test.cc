#include "liblock/protocol/codec.h"

#include <doctest/doctest.h>

#include <string>
#include <vector>

using namespace liblock::protocol;

namespace {

constexpr base::Instant kStamp{base::Duration{0x0102030405060708},
                               base::Duration{0x1112131415161718}};

constexpr Processor kProcessor{NodeId{3}, base::Incarnation{44}};

constexpr BarrierConfig kBarrier{4096, BarrierUnit::node, BarrierOnDeath::wait, true, false, 7};

template <std::size_t size>
std::array<std::byte, size> counted(int from) {
  std::array<std::byte, size> bytes{};
  for (std::size_t i = 0; i < size; ++i)
    bytes[i] = static_cast<std::byte>(from + static_cast<int>(i));
  return bytes;
}

// One of each, with every field different from its default and every text at its limit.
constexpr HttpSessionKey kHttpKey{SessionId{6}, {std::byte{1}, std::byte{2}}};

std::vector<Request> requests() {
  const std::string lockspace(kLockspaceBytesMax, 's');
  const std::string resource(kResourceBytesMax, '\0');
  Hello open;
  open.kind = HelloKind::open;
  open.instance = counted<16>(1);
  open.command = std::string(kCommandBytesMax, 'c');
  open.stamp = kStamp;
  Hello resume = open;
  resume.kind = HelloKind::resume;
  resume.resume = {SessionId{9}, counted<16>(40), 3};
  const std::string barrier(kBarrierNameBytesMax, '\0');
  const std::string value(kBarrierValueBytesMax, 'v');
  return {
      open,
      resume,
      Acquire{RequestId{7}, RequestId{5}, kStamp, lockspace, resource, Mode::pr, 0x1000001,
              base::Owner{11}, 12},
      AcquireAll{RequestId{7}, RequestId{5}, kStamp, 0x80, base::Owner{11}, 12,
                 std::vector<AcquirePart>(kPartsMax, {lockspace, resource, Mode::cw})},
      Convert{RequestId{7}, RequestId{5}, kStamp, RequestId{3}, Mode::pw, 0x8, 12, counted<32>(4)},
      Convert{RequestId{7}, RequestId{5}, kStamp, RequestId{3}, Mode::nl, 0, 0, {}},
      Release{RequestId{8}, RequestId{5}, kStamp, RequestId{7}, Token{99}, 0x20008, counted<32>(5)},
      DropOrphans{RequestId{8}, RequestId{5}, kStamp, NodeId{3}, 4},
      DropOrphans{RequestId{8}, RequestId{5}, kStamp, NodeId{3}, 4, "space"},
      JoinLockspace{RequestId{8}, RequestId{5}, kStamp, JoinKind::create_new, 0640, lockspace},
      LeaveLockspace{RequestId{8}, RequestId{5}, kStamp, true, lockspace},
      Cancel{RequestId{9}, RequestId{5}, kStamp, RequestId{7}},
      Keepalive{RequestId{9}, kStamp},
      Close{},
      List{1, "space", "pre", 77},
      Show{2, "space", "name", 64},
      StatusQuery{3},
      MembersQuery{4},
      EvsJoin{5, {GroupKey{counted<32>(3)}, GroupKey{}}},
      EvsLeave{6, {}},
      EvsGroupsQuery{6, GroupKey{counted<32>(4)}},
      RingStatusQuery{7},
      RingLogQuery{8, 99},
      WhyQuery{9, 3},
      HealthQuery{9},
      ChangeBan{9, {"db7"}, false, 3, true},
      BansQuery{9},
      RaiseTokens{9, 77, 3, true},
      RestoreSettings{9, 500, {}, {{NodeId{2}, "db2"}}, {{"db7"}}, {{lockspace, true, false}}, 3},
      OutsidersQuery{9},
      CorosyncCall{9, CorosyncAction::use_settings, 2, {true, false, 7}},
      AdminCall{9, AdminCallKind::close, NodeId{2}, 7, 1, "data"},
      DeadlockQuery{10, 2},
      LastCallQuery{10, SessionId{7}},
      MetersQuery{10},
      Capabilities{RequestId{9}, true, true},
      Capabilities{RequestId{9}, true, true, true, {Duration{7}, true}},
      Revoke{RequestId{8}, RequestId{5}, kStamp, SessionId{6}, RequestId{7}, Token{99}, true},
      LocksLost{20, std::vector<RequestId>(kLostLocksNamedMax, RequestId{7})},
      LeasesQuery{9, std::vector<SessionId>(kShowLocksMax, SessionId{6})},
      AgesQuery{9, 77},
      WaitTimesQuery{9, {SessionId{3}, SessionId{4}}},
      EndColdStart{9, {12, NodeId{2}, 77}},
      EndSessionWait{9, SessionId{3}, true},
      OldClientsQuery{9},
      LocksQuery{9, "space", "name", {10, 20}, {77, true, 5, SessionId{3}, RequestId{4}, 2}},
      HttpOpen{9, 15'000, true, std::string(kHttpLabelBytesMax, 'l'),
               std::string(kHttpAddressBytesMax, 'a')},
      HttpRenew{{9, kHttpKey}},
      HttpClose{{9, kHttpKey}},
      HttpOperate{{9, kHttpKey},
                  RequestId{5},
                  std::vector<HttpOperation>(kHttpOperationsMax,
                                             {HttpOperation::Kind::lock, RequestId{7}, lockspace,
                                              std::string(kResourceBytesMax, 'r'), true, 3,
                                              HttpOperation::Wait::once, true})},
      HttpOperate{{9, kHttpKey},
                  RequestId{5},
                  {{.kind = HttpOperation::Kind::keep, .lock = RequestId{7}, .at_least_ms = 8},
                   {HttpOperation::Kind::release, RequestId{7}}}},
      HttpPoll{{9, kHttpKey}, 4, RequestId{7}},
      HttpPoll{{9, kHttpKey}, 0, RequestId{7}, 192},
      HttpOperate{{9, kHttpKey},
                  RequestId{5},
                  std::vector<HttpOperation>(kHttpOperationsWithValuesMax,
                                             {.kind = HttpOperation::Kind::arrive,
                                              .lockspace = lockspace,
                                              .resource = std::string(kResourceBytesMax, 'r'),
                                              .value = std::string(kBarrierValueBytesMax, 'v'),
                                              .parties = 3})},
      HttpOperate{{9, kHttpKey},
                  RequestId{5},
                  {{.kind = HttpOperation::Kind::campaign,
                    .lockspace = lockspace,
                    .resource = "r",
                    .notify = true,
                    .value = "v"},
                   {HttpOperation::Kind::withdraw, RequestId{7}}}},
      HttpCancel{9},
      SetRetention{9, {lockspace, true, true}, true, 4, true},
      List{9, lockspace, "r", 5, true},
      Watch{9, kAllWatchEvents, lockspace, "r", false, true},
      RetentionQuery{9, lockspace, SessionId{6}},
      RetainedLocksQuery{9, SessionId{6}, RequestId{7}},
      RangesQuery{9, std::vector<LockId>(kShowLocksMax, {SessionId{6}, RequestId{7}})},
      liblock::protocol::Recover{
          {}, {lockspace, SessionId{6}, liblock::protocol::Recover::Step::finish}},
      liblock::protocol::ConfirmFencing{
          {}, {NodeId{2}, std::string(base::kAgentNameBytesMax, 'a'), 77}},
      liblock::protocol::Acquire{
          {},
          {lockspace, "r", Mode::ex, 0, {}, 0, 0, {3, 9}, true, {{SessionId{6}, RequestId{7}}}}},
      liblock::protocol::AcquireAll{
          {}, {0, {}, 0, std::vector<AcquirePart>(2, {lockspace, "r", Mode::pr, {3, 9}})}},
      liblock::protocol::Convert{{}, {RequestId{7}, Mode::pr, 0, 0, {}, base::Range{3, 9}}},
      liblock::protocol::Close{true},
      ProcessId{4711},
      OnlyBackground{},
      SetPermissions{RequestId{8}, RequestId{5}, kStamp, 0640, lockspace},
      ConfirmHold{RequestId{9}},
      ClusterQuery{11},
      ChangeMember{12, MemberChange::set_votes, NodeId{3}, 4, true, std::string(kTextBytesMax, 'a'),
                   5, true, std::string(kTextBytesMax, 'b')},
      ChangeMember{12, MemberChange::set_rules, NodeId{3}, 4, true, "a", 5, true, "b",
                   std::vector<base::AccessRule>(
                       base::kAccessRulesMax, {true, base::AccessRule::Who::user_at_agent, 7, "db7",
                                               base::Access::read, "space", "web/*"})},
      RulesQuery{12},
      EvsEnter{13, GroupKey{counted<32>(4)}, 77, std::string(kProcessNameBytesMax, 'p'),
               std::string(kGroupTitleBytesMax, 't')},
      EvsEnter{13, {}, 77, "p", "t", true},
      GroupEnter{13, GroupKey{counted<32>(4)}, 77, std::string(kProcessNameBytesMax, 'p'),
                 base::MemberRole::rejoiner},
      GroupEnter{13, {}, 77, "p", base::MemberRole::joiner, {5, 6, true}},
      GrantClaim{{{5, NodeId{1}, 6}, 7, 8},
                 GrantClaim::Purpose::create,
                 {9, 10},
                 11,
                 true,
                 true,
                 {{kProcessor, 9}}},
      CopyStatus{9, true},
      CopiesQuery{9, GroupKey{counted<32>(4)}, {kProcessor, 9}},
      GiveUpCopies{9, GroupKey{counted<32>(4)}, 5},
      CallersQuery{9, WebServer{3, true, "https://a:1", "problem"}, "key"},
      ChangeCallers{9,
                    3,
                    {{{"billing", counted<16>(1)}},
                     {{"cron", counted<16>(2)}},
                     base::ApiListener{true, 8443, {{"a.example"}}},
                     base::ApiAuthority{"new", "key"},
                     base::ApiAuthority{"old", "key"}}},
      EvsProcessesQuery{16, {{}, kProcessor, 77, 78}, true},
      EvsExit{14, GroupKey{counted<32>(4)}},
      EvsFollow{15},
      EvsPosted{7},
      EvsProcessesQuery{16, {GroupKey{counted<32>(4)}, kProcessor, 77}},
      StopNode{17, NodeId{3}, std::string(kTextBytesMax, 'r')},
      ChangeKey{
          18, true, {std::string(kKeyNameBytesMax, 'k'), 11, std::string(kKeyValueBytesMax, 'v')}},
      KeysQuery{19, std::string(kKeyNameBytesMax, 'k')},
      NamesQuery{12},
      NameMember{12, NodeId{3}, std::string(base::kNodeNameBytesMax, 'n'), true, 4, true,
                 std::string(kTextBytesMax, 'a'), std::string(kTextBytesMax, 'b'), 5, true},
      Show{2, "space", "name", 64, true},
      LockspacesQuery{11, lockspace},
      Watch{12, 5, lockspace, resource, true},
      BarrierCreate{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier, kBarrier},
      BarrierChange{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier,
                    BarrierAttribute::patience, 3},
      BarrierArrive{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier, kBarrier, value},
      BarrierArrive{RequestId{7}, RequestId{5}, kStamp, "s", "b", {}, ""},
      BarrierLeave{RequestId{7}, RequestId{5}, kStamp, BarrierGeneration{4}, value},
      BarrierWithdraw{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier, RequestId{3}},
      BarrierCancel{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier},
      BarrierDelete{RequestId{7}, RequestId{5}, kStamp, lockspace, barrier, true},
      BarrierConfirm{BarrierGeneration{4}, BarrierStep::leave},
      BarrierMore{BarrierGeneration{4}, BarrierStep::leave, SessionId{9}},
      BarriersQuery{13, lockspace, lockspace, barrier},
      BarriersQuery{13, lockspace, lockspace, barrier, true}};
}

// The same, with lists at their limit or short.
std::vector<Response> responses(bool full) {
  const auto count = [full](std::size_t most) { return full ? most : 2; };
  const LeaseNote note{kStamp, base::Duration{1800000000}};
  const std::string longest(kTextBytesMax, 't');
  const EvsProcess process{kProcessor, 77, std::string(kProcessNameBytesMax, 'p')};
  ListPage list{1, true, true, 78, {}};
  list.items.assign(count(kListItemsMax), ListItem{std::string(kLockspaceBytesMax, 's'),
                                                   std::string(kResourceBytesMax, 'r'), 1, 2,
                                                   Mode::ex, Token{5}, NodeId{3}, true, longest});
  ShowPage show{2, true, true, true, true, counted<32>(1), {}};
  show.locks.assign(count(kShowLocksMax),
                    ShowLock{true, true, Mode::cw, Mode::ex, Token{5}, 0x80, 3, 4, 5, true,
                             SessionId{6}, RequestId{7}, NodeId{3}, true, 100, 200, longest});
  const ShowPage refused{2, true, false, false, false, {}, {}, std::string(kAdviceBytesMax, 'a')};
  const base::AccessRule rule{true,
                              base::AccessRule::Who::user_at_agent,
                              7,
                              std::string(base::AccessRule::kAgentBytesMax, 'a'),
                              base::Access::read,
                              std::string(kLockspaceBytesMax, 's'),
                              std::string(kResourceBytesMax, 'r')};
  const LockRef ref{SessionId{6}, RequestId{7}, NodeId{3}, 100, std::string(kCommandBytesMax, 'c')};
  Deadlock deadlock{RequestId{7}, {}};
  deadlock.steps.assign(
      count(kDeadlockStepsMax),
      DeadlockStep{ref, Mode::ex, ref, Mode::pr, std::string(kLockspaceBytesMax, 's'),
                   std::string(kResourceBytesMax, 'r')});
  const std::vector<LockspaceMember> slots(count(kMembersMax), LockspaceMember{NodeId{3}, 2});
  Status status;
  status.query = 3;
  status.node = NodeId{3};
  status.cluster = status.daemon = status.state = longest;
  status.primary = status.voter = true;
  status.epoch = 4;
  status.ring = {5, NodeId{1}, 6};
  status.votes = 2, status.quorum = 2, status.votes_configured = 3, status.holders = 2;
  status.lease = note.remaining;
  status.sessions = 1, status.resources = 2, status.locks = 3, status.waiting = 4,
  status.orphaned = 5;
  status.counters.assign(count(kCountersMax), Counter{longest, 8});
  Members members{4, {5, NodeId{1}, 6}, {}};
  members.members.assign(count(kMembersMax),
                         Member{NodeId{2}, 77, 1, true, true, MemberState::active, longest});
  RingStatus ring;
  ring.query = 8;
  ring.state = RingState::left;
  ring.ring = {5, NodeId{1}, 6};
  ring.rotation = base::Duration{1}, ring.rotation_average = base::Duration{2},
  ring.rotation_longest = base::Duration{3};
  ring.highest = 4, ring.received = 5, ring.stable = 6, ring.delivered = 7, ring.stored = 8;
  ring.waiting_messages = 9, ring.waiting_bytes = 10, ring.waiting_bytes_max = 11,
  ring.waiting_datagrams = 12;
  ring.personal_window = 13, ring.rotation_window = 14, ring.accelerated_window = 15,
  ring.outstanding_max = 16;
  ring.peers.assign(count(kMembersMax),
                    RingPeer{NodeId{2}, 77, true, true, 4, true, base::Duration{5}, 6});
  RingLogPage log{9, true, {}};
  log.events.assign(count(kRingEventsMax), RingEvent{1,
                                                     base::Duration{2},
                                                     base::Duration{3},
                                                     4,
                                                     longest,
                                                     {5, NodeId{1}, 6},
                                                     NodeId{7},
                                                     longest});
  Why why{10, true, {5, NodeId{1}, 6}, base::Duration{7}, base::Duration{8}, longest, {}, {}};
  why.members.assign(count(kMembersMax), NodeId{4});
  why.changes.assign(count(kMembersMax), WhyMember{kProcessor, true, longest});
  Health health{11, {}, {}, {}};
  health.links.assign(count(kMembersMax),
                      {NodeId{2}, LinkGrade::steady, 3, 4, base::Duration{5}, true});
  health.links.back() = {NodeId{3}, LinkGrade::down, 100, std::nullopt, std::nullopt, false};
  health.probation.assign(count(kMembersMax), {NodeId{3}, longest, longest, 4, base::Duration{5},
                                               base::Duration{6}, NodeId{7}});
  health.counters.assign(count(kHealthCountersMax), Counter{longest, 8});
  const LockspaceState lockspace{std::string(kLockspaceBytesMax, 's'), 5, true, slots, slots};
  const std::vector<NodeId> nodes(count(kMembersMax), NodeId{4});
  BarrierOutcome outcome{RequestId{7},
                         BarrierGeneration{4},
                         BarrierStep::leave,
                         BarrierEnding::deleted,
                         {5, NodeId{1}, 6},
                         8,
                         99,
                         {},
                         4096,
                         {}};
  outcome.lost.assign(count(kBarrierLostMax), {SessionId{6}, kProcessor});
  outcome.members.assign(count(kBarrierMembersMax),
                         {SessionId{6}, kProcessor, std::string(kBarrierValueBytesMax, 'v')});
  const BarrierRound round{BarrierGeneration{4}, 5, 6};
  BarriersPage barriers{14, true, true, {}, false, {}, {}};
  barriers.items.assign(count(kBarriersMax),
                        {std::string(kLockspaceBytesMax, 's'),
                         std::string(kBarrierNameBytesMax, 'b'), kBarrier, round, round});
  barriers.items.back().inside.reset();
  BarriersPage detailed = barriers;
  detailed.detailed = true;
  detailed.details.assign(count(kBarriersMax), {BarrierUser{NodeId{3}, 1000}, 7});
  detailed.details.back().owner.reset();
  detailed.uses.assign(count(kBarrierUsesMax),
                       {BarrierLimit::value_bytes, 8, 7, BarrierUser{NodeId{3}, 1000}, 6});
  return {
      Welcome{kVersion, NodeId{3}, true, SessionId{9}, counted<16>(40), 3, note.remaining, true,
              note},
      protocol::Refused{Refusal::limit, std::string(kAdviceBytesMax, 'a')},
      Reply{RequestId{7}, Answer::not_permitted, Mode::pr, Token{99}, 7, counted<32>(6), note,
            "advice"},
      Reply{RequestId{7}, Answer::full, Mode::nl, Token{}, 0, {}, note, ""},
      Reply{RequestId{7}, Answer::granted, Mode::pr, Token{99}, 0, {}, note, ""},
      Blocks{RequestId{7}, Token{99}, Mode::ex},
      deadlock,
      lockspace,
      LastCall{6, true, note.remaining},
      HoldSettled{RequestId{7}, true},
      Margin{std::chrono::milliseconds(205)},
      Meters{6, note.remaining,
             std::vector<Meter>(count(kMetersMax),
                                {std::string(kTextBytesMax, 'm'), 7,
                                 std::vector<std::uint64_t>(count(kMeterStepsMax), 5),
                                 std::vector<std::uint64_t>(count(kMeterStepsMax) + 1, 6)})},
      EvsGroups{6, std::vector<GroupKey>(count(kEvsGroupsMax), GroupKey{counted<32>(5)})},
      ChangeAnswer{6, ChangeOutcome::possible, 7, std::string(kAdviceBytesMax, 'a')},
      ClusterView{
          6, 7, 2, true, std::string(kAdviceBytesMax, 'c'), std::string(kAdviceBytesMax, 'w'),
          std::vector<ClusterNode>(count(kClusterNodesMax),
                                   {NodeId{3}, true, true, true, std::string(kProgramBytesMax, 'p'),
                                    true, note.remaining, longest, longest, 2})},
      DeadlockAnswer{6, true, SessionId{6}, RequestId{7}, deadlock.steps},
      LockspacesPage{7, true, true,
                     std::vector<LockspaceItem>(count(kLockspacesMax), {lockspace, 1, 2, 0640})},
      WatchGap{8, true, 9},
      LockWatched{8, WatchedEvent::released, 9, std::string(kLockspaceBytesMax, 's'),
                  std::string(kResourceBytesMax, 'r'), Mode::pr, Mode::ex, Token{5},
                  Answer::deadlock, SessionId{6}, RequestId{7}, NodeId{3}, 100, 200, longest},
      DeadlockWatched{8, 9, SessionId{6}, RequestId{7}, deadlock.steps},
      SessionWatched{8, 9, SessionChange::expired, SessionId{6}, NodeId{3}, 100, 200, longest},
      LockspaceWatched{8, 9, lockspace},
      ConfigurationWatched{8, 9, true, {5, NodeId{1}, 6}, nodes, nodes, nodes},
      QuorumWatched{8, 9, true, longest, 4, 2, 3},
      State{true, 3, note},
      Lost{LostReason::table_lost},
      list,
      show,
      refused,
      Rules{6, 7, std::vector<base::AccessRule>(count(base::kAccessRulesMax), rule)},
      Names{6, 7,
            std::vector<NodeName>(count(kMembersMax),
                                  {NodeId{3}, std::string(base::kNodeNameBytesMax, 'n')})},
      status,
      members,
      EvsWelcome{kVersion, kProcessor, 77},
      EvsDone{5},
      EvsDenied{5, EvsDenial::too_old},
      EvsView{GroupKey{counted<32>(4)},
              {5, NodeId{1}, 6},
              EvsCause::ended,
              std::vector<EvsProcess>(count(kViewProcessesMax), process),
              {process},
              std::vector<EvsProcess>(count(kViewProcessesMax), process)},
      EvsView{{}, {}, EvsCause::left, {}, {{kProcessor, 77, "p", 78}}, {}, true},
      EvsProcesses{6, {{{{}, kProcessor, 77, 78}, "p", "t"}}, true},
      GroupView{
          {{5, NodeId{1}, 6}, 7},
          true,
          8,
          9,
          std::vector<GroupPeer>(count(kViewProcessesMax),
                                 {{kProcessor, 9}, 77, process.name, base::MemberRole::joiner, 3})},
      GroupChange{
          {{5, NodeId{1}, 6}, 7}, true, GroupChange::Cause::ended, {{kProcessor, 9}, 77, "p"}},
      GroupView{{}, false, 8, 9, {}, true},
      GroupChange{{}, false, GroupChange::Cause::left, {}, true},
      GrantVerdict{{{5, NodeId{1}, 6}, 7, 8},
                   GrantVerdict::Outcome::granted,
                   9,
                   true,
                   std::string(GrantVerdict::kAdviceBytesMax, 'a')},
      CallerList{
          9,
          3,
          true,
          true,
          Duration{5},
          Duration{6},
          {{true, 8443, {{"a.example"}}}, {{"certificate", "key"}}, {{"billing", counted<16>(1)}}},
          true,
          {{"10.0.0.1"}},
          "certificate",
          "why"},
      Copies{9, true,
             std::vector<ListedCopy>(kCopiesPerPage, {GroupKey{counted<32>(4)},
                                                      {kProcessor, 9},
                                                      5,
                                                      77,
                                                      std::string(kProcessNameBytesMax, 'p'),
                                                      CopyState::running,
                                                      true,
                                                      8})},
      GroupReceipt{true},
      EvsSettled{{5, NodeId{1}, 6}},
      EvsQuorum{{5, NodeId{1}, 6}, true},
      EvsProcesses{6, std::vector<EvsProcesses::Process>(
                          count(kProcessesMax), {{GroupKey{counted<32>(4)}, kProcessor, 77},
                                                 process.name,
                                                 std::string(kGroupTitleBytesMax, 't')})},
      NodeAnswer{7, NodeOutcome::too_old},
      Keys{8, std::vector<Key>(count(kKeysMax), {std::string(kKeyNameBytesMax, 'k'), 11,
                                                 std::string(kKeyValueBytesMax, 'v')})},
      EvsCredit{99},
      EvsConfiguration{EvsKind::transitional,
                       {5, NodeId{1}, 6},
                       std::vector<Processor>(count(kMembersMax), kProcessor),
                       std::vector<Processor>(count(kMembersMax), kProcessor),
                       {kProcessor}},
      ring,
      log,
      why,
      health,
      Bans{9, {{"db7"}, {"db8"}}},
      VoteState{{5, NodeId{1}, 6}, true, false, true, 3, 2, 2, {NodeId{3}}},
      CorosyncInfo{9, {}, {true, true, 7}, Duration{3}, Duration{4}, 1184, "/etc/lockd"},
      KeyChanged{std::nullopt, Key{"my.key", 2, "x"}},
      AdminAnswer{9, AdminOutcome::busy, "data"},
      LeaseGranted{Duration{7}, Duration{5}, note},
      liblock::protocol::Revoked{std::string(kAdviceBytesMax, 'a')},
      Leases{9, true, Duration{1}, Duration{2}, Duration{3}, Duration{4}, Duration{5},
             std::vector<SessionLease>(
                 count(kShowLocksMax),
                 {Duration{6}, true, 7, HttpClient{std::string(kHttpAddressBytesMax, 'a'), 8}})},
      Leases{9, true, {}, {}, {}, {}, {}, {{Duration{6}, true, 7, {}, Duration{8}}}},
      HttpAnswer{9, HttpError::unsupported, std::string(kAdviceBytesMax, 'a'), kHttpKey,
                 Duration{7}, Duration{5}, 4,
                 std::vector<HttpResult>(
                     count(kHttpEventsMax),
                     {RequestId{7}, HttpResult::State::kept, Token{99}, true, true, 3,
                      HttpError::limit, std::string(HttpResult::kShortAdviceBytesMax, 'a')})},
      HttpAnswer{
          .call = 9,
          .outcome = HttpOutcomePage{BarrierEnding::deleted, 200, 7,
                                     std::vector<HttpOutcomePage::Value>(
                                         count(kHttpValuesMax), {std::string(kBarrierValueBytesMax,
                                                                             'v')})}},
      Ages{9, true, 77, 3, 4},
      WaitTimes{9,
                ColdStart{{12, NodeId{2}, 77}, Duration(5), Duration(3), {NodeId{3}}},
                {{Duration(4)}, {}}},
      OldClients{9, 17, {{4711, "web1"}}},
      LocksPage{9,
                true,
                show,
                {{true, {1, 2}, {3, 4}}},
                {77, true, 5, SessionId{3}, RequestId{4}, 2},
                "rule"},
      liblock::protocol::Blocks{RequestId{7}, Token{99}, Mode::pr, {3, 9}},
      ListPage{9, false, false, 0, {{"s", "r", 1, 0, Mode::ex, {}, {}, false, "c", {3, 9}, true}}},
      LockWatched{8, {}, 9, "s", "r", {}, {}, {}, Answer::granted, {}, {}, {}, 0, 0, "c", {}, true},
      Ranges{9, std::vector<LockRanges>(count(kShowLocksMax), {true, {3, 9}, {1, 2}})},
      Retention{
          9, true, 77,
          std::vector<RetentionMark>(count(base::kRetainingLockspacesMax),
                                     {{std::string(kLockspaceBytesMax, 'l'), true, true}, true}),
          std::vector<FailureInfo>(
              count(kFailuresPerPage),
              {SessionId{6}, std::string(kLockspaceBytesMax, 'l'), base::FailureCause::died,
               base::FailureStage::repair, true, 1, 2, SessionId{3}, NodeId{4},
               std::string(base::kAgentNameBytesMax, 'a'), Presence::stopped, 5, 6,
               std::string(kTextBytesMax, 't')}),
          SessionId{6}},
      RetainedLocks{9, true, true,
                    std::vector<RetainedLock>(
                        count(kRetainedLocksPerPage),
                        {RequestId{7}, std::string(kResourceBytesMax, 'r'), Mode::pw, {3, 9}}),
                    RequestId{7}},
      Outsiders{9, {{NodeId{2}, Duration{5}, OutsiderState::quorum, true}}, "advice"},
      outcome,
      barriers,
      detailed};
}

template <typename Message>
base::Buffer frame_of(const Message& message) {
  base::Buffer frame;
  encode(message, frame);
  return frame;
}

base::Bytes content_of(const base::Buffer& frame) {
  return base::Bytes(frame).subspan(kFrameHeaderBytes);
}

// Of such a Hello nothing else is read.
bool of_another_version(const Request& request) {
  const auto* hello = std::get_if<Hello>(&request);
  return hello != nullptr && hello->version != kVersion;
}
bool of_another_version(const Response&) {
  return false;
}

std::string hex(base::Bytes bytes) {
  std::string text;
  for (std::byte b : bytes) {
    text += "0123456789abcdef"[std::to_integer<unsigned>(b) >> 4];
    text += "0123456789abcdef"[std::to_integer<unsigned>(b) & 15];
  }
  return text;
}

TEST_CASE("retired requests are unknown, and Capabilities and GroupEnter keep their types") {
  for (const std::byte type : {std::byte{42}, std::byte{57}, std::byte{156}})
    CHECK(decode_request(base::Bytes(&type, 1)).error() == DecodeError::unknown_type);
  const auto content_of = [](const Request& request) {
    base::Buffer frame;
    encode(request, frame);
    return base::Buffer(frame.begin() + kFrameHeaderBytes, frame.end());
  };
  CHECK(content_of(Capabilities{}).front() == std::byte{134});
  CHECK(content_of(GroupEnter{}).front() == std::byte{169});
  CHECK(decode_request(content_of(Capabilities{.knows_leases = false})).error() ==
        DecodeError::malformed);
}

}  // namespace

TEST_CASE("every message survives the wire, at the limits of all its fields") {
  for (const Request& request : requests()) {
    const base::Buffer frame = frame_of(request);
    CHECK(frame.size() <= kFrameHeaderBytes + kRequestBytesMax);
    const auto decoded = decode_request(content_of(frame));
    REQUIRE(decoded.has_value());
    CHECK(*decoded == request);
  }
  for (const Response& response : responses(true)) {
    const base::Buffer frame = frame_of(response);
    const bool long_one =
        std::holds_alternative<EvsView>(response) || std::holds_alternative<GroupView>(response);
    CHECK(frame.size() <= kFrameHeaderBytes + (long_one ? kEvsFrameBytesMax : kResponseBytesMax));
    const auto decoded = decode_response(content_of(frame));
    REQUIRE(decoded.has_value());
    CHECK(*decoded == response);
  }
}

TEST_CASE("the largest messages of a group member survive the wire") {
  const base::MemberId member{kProcessor, 9};
  const Request send = GroupSend{true, true, std::vector(kViewProcessesMax, member),
                                 base::Buffer(kGroupControlBytesMax)};
  CHECK(*decode_request(content_of(frame_of(send))) == send);
  const GroupDelivery delivery{member, true, false, true, false, base::Buffer(kEvsPayloadBytesMax)};
  base::Buffer frame =
      frame_of(GroupDeliveryView{member, true, false, true, false, delivery.payload});
  CHECK(frame == frame_of(Response(delivery)));
  CHECK(decode_group_delivery(content_of(frame)) == delivery);
  frame.emplace_back();
  CHECK_FALSE(decode_group_delivery(content_of(frame)));
}

TEST_CASE("the bytes are those of wire.md") {
  CHECK(hex(frame_of(Request{Acquire{RequestId{7}, RequestId{5}, kStamp, "s", "ab", Mode::pr, 1,
                                     base::Owner{11}, 12}})) ==
        "39000000"          // 57 bytes follow.
        "02"                // acquire
        "0700000000000000"  // request
        "0500000000000000"  // acknowledged
        "0807060504030201"  // stamp: boot,
        "1817161514131211"  // raw
        "03"                // PR
        "01000000"          // flags: no_queue
        "0b00000000000000"  // owner
        "0c000000"          // patience
        "010073"            // lockspace
        "02006162");        // resource
  CHECK(hex(frame_of(Response{Lost{LostReason::expired}})) == "020000004501");
}

TEST_CASE("a message cut anywhere, or with a byte too many, is refused") {
  const auto check = [](const base::Buffer& frame, auto decode) {
    const base::Bytes content = content_of(frame);
    for (std::size_t size = 0; size < content.size(); ++size) {
      REQUIRE_FALSE(decode(content.first(size)).has_value());
    }
    base::Buffer longer(content.begin(), content.end());
    longer.push_back(std::byte{0});
    CHECK_FALSE(decode(longer).has_value());
  };
  for (const Request& request : requests()) check(frame_of(request), decode_request);
  for (const Response& response : responses(false)) check(frame_of(response), decode_response);
}

TEST_CASE(
    "a message with any bit flipped is refused, or is a message that encodes to those bytes") {
  const auto check = [](const base::Buffer& frame, auto decode) {
    base::Buffer content(frame.begin() + kFrameHeaderBytes, frame.end());
    for (std::size_t bit = 0; bit < 8 * std::min<std::size_t>(content.size(), 600); ++bit) {
      content[bit / 8] ^= std::byte{1} << (bit % 8);
      const auto decoded = decode(content);
      if (decoded && !of_another_version(*decoded)) {
        base::Buffer again;
        encode(*decoded, again);
        REQUIRE(content == base::Buffer(again.begin() + kFrameHeaderBytes, again.end()));
      }
      content[bit / 8] ^= std::byte{1} << (bit % 8);
    }
  };
  for (const Request& request : requests()) check(frame_of(request), decode_request);
  for (const Response& response : responses(false)) check(frame_of(response), decode_response);
}

TEST_CASE("of a hello of another version the version is read, whatever follows") {
  const base::Buffer content = {std::byte{1}, std::byte{2}, std::byte{0}, std::byte{0xff}};
  const auto decoded = decode_request(content);
  REQUIRE(decoded.has_value());
  CHECK(std::get<Hello>(*decoded).version == 2);
}

TEST_CASE("values that there are not are refused") {
  const auto refused = [](Request request, std::size_t at, int value) {
    base::Buffer frame = frame_of(request);
    frame[kFrameHeaderBytes + at] = static_cast<std::byte>(value);
    return !decode_request(content_of(frame)).has_value();
  };
  const Acquire acquire{
      RequestId{7}, RequestId{5}, kStamp, "s", "ab", Mode::pr, 1, base::Owner{11}, 12};
  CHECK(refused(acquire, 33, 6));  // Mode.
  CHECK(refused(acquire, 0, 0));   // Type.
  CHECK(refused(acquire, 0, 65));  // The type of a response.
  CHECK(refused(acquire, 50, 0));  // An empty lockspace leaves a byte over.
  const LeaveLockspace leave{RequestId{7}, RequestId{5}, kStamp, true, "s"};
  CHECK(refused(leave, 33, 2));       // A flag is 0 or 1.
  CHECK(refused(acquire, 24, 0x80));  // A clock beyond all years.

  const BarrierArrive arrive{RequestId{7}, RequestId{5}, kStamp, "s", "b", kBarrier, ""};
  CHECK(refused(arrive, 39, 2));  // Whether a barrier is described is 0 or 1,
  CHECK(refused(arrive, 44, 2));  // a unit, too,
  CHECK(refused(arrive, 45, 3));  // what a death does 0 to 2.
  const BarrierChange change{RequestId{7}, RequestId{5}, kStamp, "s", "b", {}, 0};
  CHECK(refused(change, 39, 3));  // An attribute.
  CHECK(refused(BarrierConfirm{BarrierGeneration{4}, BarrierStep::enter}, 9, 2));

  const auto refused_response = [](Response response, std::size_t at, int value) {
    base::Buffer frame = frame_of(response);
    frame[kFrameHeaderBytes + at] = static_cast<std::byte>(value);
    return !decode_response(content_of(frame)).has_value();
  };
  CHECK(refused_response(BarrierOutcome{}, 17, 2));  // A step.
  CHECK(refused_response(BarrierOutcome{}, 18, 5));  // How it ended.
  CHECK_FALSE(refused_response(BarrierOutcome{}, 18, 4));
  Reply full;
  full.answer = Answer::full;
  CHECK_FALSE(refused_response(full, 9, 27));
  CHECK(refused_response(full, 9, 28));

  // A name over its limit, well-formed otherwise.
  base::Buffer content;
  base::ByteWriter writer(content);
  writer.u8(8);
  writer.u32(1);
  writer.bytes16(base::bytes_of(std::string(kLockspaceBytesMax + 1, 's')));
  writer.bytes16(base::bytes_of("r"));
  writer.u32(0);
  CHECK_FALSE(decode_request(content).has_value());
}

TEST_CASE("a list longer than its limit is refused before anything is reserved for it") {
  base::Buffer content;
  base::ByteWriter writer(content);
  writer.u8(70);
  writer.u32(1);
  writer.u8(0);
  writer.u8(0);
  writer.u64(0);
  writer.u16(0xffff);
  CHECK_FALSE(decode_response(content).has_value());
}

TEST_CASE("an outcome with too many deaths or members is refused") {
  const auto refused = [](std::size_t lost, std::size_t members) {
    base::Buffer content;
    base::ByteWriter writer(content);
    const auto processor = [&writer] {
      writer.u32(3);
      writer.u64(44);
    };
    writer.u8(94);
    writer.u64(7);  // Request, generation.
    writer.u64(4);
    writer.u8(0);  // Step, ending.
    writer.u8(1);
    writer.u64(5);  // Ring.
    writer.u32(1);
    writer.u64(6);
    writer.u64(8);  // Membership, losses.
    writer.u64(lost);
    writer.u16(static_cast<std::uint16_t>(lost));
    for (std::size_t i = 0; i < lost; ++i) {
      writer.u64(i);
      processor();
    }
    writer.u32(4096);
    writer.u16(static_cast<std::uint16_t>(members));
    for (std::size_t i = 0; i < members; ++i) {
      writer.u64(i);
      processor();
      writer.u16(0);
    }
    return !decode_response(content).has_value();
  };
  CHECK_FALSE(refused(kBarrierLostMax, kBarrierMembersMax));
  CHECK(refused(kBarrierLostMax + 1, 0));
  CHECK(refused(0, kBarrierMembersMax + 1));
}

TEST_CASE("a stream is cut into frames wherever its pieces end") {
  base::Buffer stream;
  std::vector<Request> sent = requests();
  for (const Request& request : sent) encode(request, stream);
  for (std::size_t piece : {std::size_t{1}, std::size_t{3}, std::size_t{100}, stream.size()}) {
    FrameCutter cutter(kRequestBytesMax);
    std::vector<Request> received;
    for (std::size_t at = 0; at < stream.size(); at += piece) {
      cutter.append(base::Bytes(stream).subspan(at, std::min(piece, stream.size() - at)));
      for (;;) {
        const auto content = cutter.next();
        REQUIRE(content.has_value());
        if (!*content) break;
        received.push_back(*decode_request(**content));
      }
    }
    CHECK(received == sent);
    CHECK(cutter.buffered() == 0);
  }
}

TEST_CASE("a cutter needs lent bytes only until it has no frame") {
  base::Buffer stream;
  const std::vector<Request> sent = requests();
  for (const Request& request : sent) encode(request, stream);
  for (const std::size_t piece : {1U, 2U, 3U, 4U, 5U, 7U, 100U, 5000U, 1'000'000U}) {
    FrameCutter cutter(kRequestBytesMax);
    std::vector<Request> received;
    for (std::size_t at = 0; at < stream.size(); at += piece) {
      const base::Bytes part = base::Bytes(stream).subspan(at, std::min(piece, stream.size() - at));
      base::Buffer lent(part.begin(), part.end());
      cutter.lend(lent);
      while (const auto content = cutter.next().value()) {
        received.push_back(decode_request(*content).value());
      }
      base::wipe(lent);
    }
    CHECK(received == sent);
    CHECK(cutter.buffered() == 0);
  }
}

TEST_CASE("a frame without content, or over the limit, is refused by its length alone") {
  FrameCutter empty(kRequestBytesMax);
  empty.append(base::Buffer(4));
  CHECK(empty.next().error() == DecodeError::malformed);

  base::Buffer length;
  base::ByteWriter(length).u32(kRequestBytesMax + 1);
  FrameCutter longest(kRequestBytesMax);
  longest.append(length);
  CHECK(longest.next().error() == DecodeError::too_long);
  CHECK(longest.next().error() == DecodeError::too_long);
}
