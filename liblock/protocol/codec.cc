#include "liblock/protocol/codec.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/fields.h"

namespace liblock::protocol {
namespace {

using base::ByteReader;
using base::Bytes;

// The first byte of a frame's content. Responses have 64 to 127 and 192 to 255, and requests
// have the rest. The types 42, 57 and 156 are retired, and must not be used again.
// clang-format off
template <typename Message> constexpr std::uint8_t kType = 0;
template <> constexpr std::uint8_t kType<Hello> = 1;
template <> constexpr std::uint8_t kType<Acquire> = 2;
template <> constexpr std::uint8_t kType<Release> = 3;
template <> constexpr std::uint8_t kType<Cancel> = 4;
template <> constexpr std::uint8_t kType<Keepalive> = 5;
template <> constexpr std::uint8_t kType<Close> = 6;
template <> constexpr std::uint8_t kType<List> = 7;
template <> constexpr std::uint8_t kType<Show> = 8;
template <> constexpr std::uint8_t kType<StatusQuery> = 9;
template <> constexpr std::uint8_t kType<MembersQuery> = 10;
template <> constexpr std::uint8_t kType<EvsJoin> = 11;
template <> constexpr std::uint8_t kType<EvsLeave> = 12;
template <> constexpr std::uint8_t kType<EvsMulticast> = 13;
template <> constexpr std::uint8_t kType<EvsMulticastView> = 13;
template <> constexpr std::uint8_t kType<EvsGroupsQuery> = 41;
template <> constexpr std::uint8_t kType<RingStatusQuery> = 14;
template <> constexpr std::uint8_t kType<RingLogQuery> = 15;
template <> constexpr std::uint8_t kType<WhyQuery> = 16;
template <> constexpr std::uint8_t kType<AcquireAll> = 17;
template <> constexpr std::uint8_t kType<Convert> = 18;
template <> constexpr std::uint8_t kType<DropOrphans> = 19;
template <> constexpr std::uint8_t kType<JoinLockspace> = 20;
template <> constexpr std::uint8_t kType<LeaveLockspace> = 21;
template <> constexpr std::uint8_t kType<DeadlockQuery> = 22;
template <> constexpr std::uint8_t kType<LockspacesQuery> = 23;
template <> constexpr std::uint8_t kType<Watch> = 24;
template <> constexpr std::uint8_t kType<BarrierCreate> = 25;
template <> constexpr std::uint8_t kType<BarrierChange> = 26;
template <> constexpr std::uint8_t kType<BarrierArrive> = 27;
template <> constexpr std::uint8_t kType<BarrierLeave> = 28;
template <> constexpr std::uint8_t kType<BarrierWithdraw> = 29;
template <> constexpr std::uint8_t kType<BarrierCancel> = 30;
template <> constexpr std::uint8_t kType<BarrierDelete> = 31;
template <> constexpr std::uint8_t kType<BarrierConfirm> = 32;
template <> constexpr std::uint8_t kType<BarrierMore> = 33;
template <> constexpr std::uint8_t kType<BarriersQuery> = 34;
template <> constexpr std::uint8_t kType<LastCallQuery> = 35;
template <> constexpr std::uint8_t kType<ClusterQuery> = 36;
template <> constexpr std::uint8_t kType<ChangeMember> = 37;
template <> constexpr std::uint8_t kType<MetersQuery> = 40;
template <> constexpr std::uint8_t kType<RulesQuery> = 46;
template <> constexpr std::uint8_t kType<EvsEnter> = 47;
template <> constexpr std::uint8_t kType<EvsExit> = 48;
template <> constexpr std::uint8_t kType<EvsFollow> = 49;
template <> constexpr std::uint8_t kType<EvsProcessesQuery> = 50;
template <> constexpr std::uint8_t kType<StopNode> = 51;
template <> constexpr std::uint8_t kType<ChangeKey> = 52;
template <> constexpr std::uint8_t kType<KeysQuery> = 53;
template <> constexpr std::uint8_t kType<NamesQuery> = 54;
template <> constexpr std::uint8_t kType<NameMember> = 55;
template <> constexpr std::uint8_t kType<EvsPosted> = 56;
template <> constexpr std::uint8_t kType<Capabilities> = 134;
template <> constexpr std::uint8_t kType<ConfirmHold> = 58;
template <> constexpr std::uint8_t kType<HealthQuery> = 59;
template <> constexpr std::uint8_t kType<ChangeBan> = 60;
template <> constexpr std::uint8_t kType<BansQuery> = 61;
template <> constexpr std::uint8_t kType<AdminCall> = 62;
template <> constexpr std::uint8_t kType<CorosyncCall> = 63;
template <> constexpr std::uint8_t kType<Welcome> = 65;
template <> constexpr std::uint8_t kType<Refused> = 66;
template <> constexpr std::uint8_t kType<Reply> = 67;
template <> constexpr std::uint8_t kType<State> = 68;
template <> constexpr std::uint8_t kType<Lost> = 69;
template <> constexpr std::uint8_t kType<ListPage> = 70;
template <> constexpr std::uint8_t kType<ShowPage> = 71;
template <> constexpr std::uint8_t kType<Status> = 72;
template <> constexpr std::uint8_t kType<Members> = 73;
template <> constexpr std::uint8_t kType<EvsWelcome> = 74;
template <> constexpr std::uint8_t kType<EvsDone> = 75;
template <> constexpr std::uint8_t kType<EvsCredit> = 76;
template <> constexpr std::uint8_t kType<EvsDelivery> = 77;
template <> constexpr std::uint8_t kType<EvsDeliveryView> = 77;
template <> constexpr std::uint8_t kType<EvsConfiguration> = 78;
template <> constexpr std::uint8_t kType<EvsGroups> = 101;
template <> constexpr std::uint8_t kType<RingStatus> = 79;
template <> constexpr std::uint8_t kType<RingLogPage> = 80;
template <> constexpr std::uint8_t kType<Why> = 81;
template <> constexpr std::uint8_t kType<Blocks> = 82;
template <> constexpr std::uint8_t kType<Deadlock> = 83;
template <> constexpr std::uint8_t kType<LockspaceState> = 84;
template <> constexpr std::uint8_t kType<DeadlockAnswer> = 85;
template <> constexpr std::uint8_t kType<LockspacesPage> = 86;
template <> constexpr std::uint8_t kType<WatchGap> = 87;
template <> constexpr std::uint8_t kType<LockWatched> = 88;
template <> constexpr std::uint8_t kType<DeadlockWatched> = 89;
template <> constexpr std::uint8_t kType<SessionWatched> = 90;
template <> constexpr std::uint8_t kType<LockspaceWatched> = 91;
template <> constexpr std::uint8_t kType<ConfigurationWatched> = 92;
template <> constexpr std::uint8_t kType<QuorumWatched> = 93;
template <> constexpr std::uint8_t kType<BarrierOutcome> = 94;
template <> constexpr std::uint8_t kType<BarriersPage> = 95;
template <> constexpr std::uint8_t kType<LastCall> = 96;
template <> constexpr std::uint8_t kType<ClusterView> = 97;
template <> constexpr std::uint8_t kType<ChangeAnswer> = 98;
template <> constexpr std::uint8_t kType<Meters> = 100;
template <> constexpr std::uint8_t kType<HoldSettled> = 102;
template <> constexpr std::uint8_t kType<Lent> = 103;
template <> constexpr std::uint8_t kType<Rules> = 105;
template <> constexpr std::uint8_t kType<EvsDenied> = 106;
template <> constexpr std::uint8_t kType<EvsView> = 107;
template <> constexpr std::uint8_t kType<EvsSettled> = 108;
template <> constexpr std::uint8_t kType<EvsQuorum> = 109;
template <> constexpr std::uint8_t kType<EvsProcesses> = 110;
template <> constexpr std::uint8_t kType<NodeAnswer> = 111;
template <> constexpr std::uint8_t kType<Keys> = 112;
template <> constexpr std::uint8_t kType<Names> = 113;
template <> constexpr std::uint8_t kType<Margin> = 114;
template <> constexpr std::uint8_t kType<Health> = 115;
template <> constexpr std::uint8_t kType<Bans> = 116;
template <> constexpr std::uint8_t kType<AdminAnswer> = 117;
template <> constexpr std::uint8_t kType<VoteState> = 118;
template <> constexpr std::uint8_t kType<CorosyncInfo> = 119;
template <> constexpr std::uint8_t kType<KeyChanged> = 120;
template <> constexpr std::uint8_t kType<Outsiders> = 121;
template <> constexpr std::uint8_t kType<LeaseGranted> = 122;
template <> constexpr std::uint8_t kType<Revoked> = 123;
template <> constexpr std::uint8_t kType<Leases> = 124;
template <> constexpr std::uint8_t kType<Ages> = 125;
template <> constexpr std::uint8_t kType<HttpAnswer> = 126;
template <> constexpr std::uint8_t kType<KeepLock> = 128;
template <> constexpr std::uint8_t kType<ActFor> = 129;
template <> constexpr std::uint8_t kType<ProcessId> = 130;
template <> constexpr std::uint8_t kType<SetPermissions> = 131;
template <> constexpr std::uint8_t kType<RaiseTokens> = 132;
template <> constexpr std::uint8_t kType<OutsidersQuery> = 133;
template <> constexpr std::uint8_t kType<Revoke> = 135;
template <> constexpr std::uint8_t kType<LocksLost> = 136;
template <> constexpr std::uint8_t kType<LeasesQuery> = 137;
template <> constexpr std::uint8_t kType<AgesQuery> = 138;
template <> constexpr std::uint8_t kType<HttpOpen> = 139;
template <> constexpr std::uint8_t kType<HttpRenew> = 140;
template <> constexpr std::uint8_t kType<HttpClose> = 141;
template <> constexpr std::uint8_t kType<HttpOperate> = 142;
template <> constexpr std::uint8_t kType<HttpPoll> = 143;
template <> constexpr std::uint8_t kType<HttpCancel> = 144;
template <> constexpr std::uint8_t kType<SetRetention> = 145;
template <> constexpr std::uint8_t kType<RetentionQuery> = 146;
template <> constexpr std::uint8_t kType<RetainedLocksQuery> = 147;
template <> constexpr std::uint8_t kType<Recover> = 148;
template <> constexpr std::uint8_t kType<ConfirmFencing> = 149;
template <> constexpr std::uint8_t kType<RangesQuery> = 150;
template <> constexpr std::uint8_t kType<GroupEnter> = 169;
template <> constexpr std::uint8_t kType<GroupSend> = 157;
template <> constexpr std::uint8_t kType<RestoreSettings> = 160;
template <> constexpr std::uint8_t kType<WaitTimesQuery> = 161;
template <> constexpr std::uint8_t kType<EndColdStart> = 162;
template <> constexpr std::uint8_t kType<EndSessionWait> = 163;
template <> constexpr std::uint8_t kType<OldClientsQuery> = 164;
template <> constexpr std::uint8_t kType<LocksQuery> = 165;
template <> constexpr std::uint8_t kType<GrantClaim> = 170;
template <> constexpr std::uint8_t kType<CopyStatus> = 171;
template <> constexpr std::uint8_t kType<CopiesQuery> = 172;
template <> constexpr std::uint8_t kType<GiveUpCopies> = 173;
template <> constexpr std::uint8_t kType<CallersQuery> = 174;
template <> constexpr std::uint8_t kType<ChangeCallers> = 175;
template <> constexpr std::uint8_t kType<OnlyBackground> = 177;
template <> constexpr std::uint8_t kType<Retention> = 192;
template <> constexpr std::uint8_t kType<RetainedLocks> = 193;
template <> constexpr std::uint8_t kType<Ranges> = 194;
template <> constexpr std::uint8_t kType<GroupView> = 198;
template <> constexpr std::uint8_t kType<GroupChange> = 199;
template <> constexpr std::uint8_t kType<GroupDelivery> = 200;
template <> constexpr std::uint8_t kType<GroupDeliveryView> = 200;
template <> constexpr std::uint8_t kType<GroupReceipt> = 201;
template <> constexpr std::uint8_t kType<WaitTimes> = 204;
template <> constexpr std::uint8_t kType<OldClients> = 205;
template <> constexpr std::uint8_t kType<LocksPage> = 206;
template <> constexpr std::uint8_t kType<GrantVerdict> = 210;
template <> constexpr std::uint8_t kType<Copies> = 211;
template <> constexpr std::uint8_t kType<CallerList> = 212;

// These messages have a second type for a form with more fields.
template <typename Message> constexpr std::uint8_t kGrownType = 0;
template <> constexpr std::uint8_t kGrownType<BarriersQuery> = 38;
template <> constexpr std::uint8_t kGrownType<DropOrphans> = 39;
template <> constexpr std::uint8_t kGrownType<BarriersPage> = 99;
template <> constexpr std::uint8_t kGrownType<Acquire> = 43;
template <> constexpr std::uint8_t kGrownType<Show> = 44;
template <> constexpr std::uint8_t kGrownType<ChangeMember> = 45;
template <> constexpr std::uint8_t kGrownType<ShowPage> = 104;
template <> constexpr std::uint8_t kGrownType<AcquireAll> = 151;
template <> constexpr std::uint8_t kGrownType<Convert> = 152;
template <> constexpr std::uint8_t kGrownType<Close> = 153;
template <> constexpr std::uint8_t kGrownType<List> = 154;
template <> constexpr std::uint8_t kGrownType<Watch> = 155;
template <> constexpr std::uint8_t kGrownType<EvsEnter> = 158;
template <> constexpr std::uint8_t kGrownType<EvsProcessesQuery> = 159;
template <> constexpr std::uint8_t kGrownType<SetRetention> = 166;
template <> constexpr std::uint8_t kGrownType<RetentionQuery> = 167;
template <> constexpr std::uint8_t kGrownType<RestoreSettings> = 168;
template <> constexpr std::uint8_t kGrownType<HttpPoll> = 176;
template <> constexpr std::uint8_t kGrownType<Blocks> = 195;
template <> constexpr std::uint8_t kGrownType<ListPage> = 196;
template <> constexpr std::uint8_t kGrownType<LockWatched> = 197;
template <> constexpr std::uint8_t kGrownType<EvsView> = 202;
template <> constexpr std::uint8_t kGrownType<EvsProcesses> = 203;
template <> constexpr std::uint8_t kGrownType<Retention> = 207;
template <> constexpr std::uint8_t kGrownType<GroupView> = 208;
template <> constexpr std::uint8_t kGrownType<GroupChange> = 209;
template <> constexpr std::uint8_t kGrownType<HttpAnswer> = 213;
// clang-format on

template <typename Message>
bool is_grown(const Message& message) {
  if constexpr (kGrownType<Message> != 0) return message.grown();
  return false;
}

// The longest content of a frame, by what is in it.
template <typename Message>
constexpr std::size_t content_max_of(std::size_t others) {
  constexpr bool long_one =
      std::is_same_v<Message, EvsJoin> || std::is_same_v<Message, EvsLeave> ||
      std::is_same_v<Message, EvsMulticast> || std::is_same_v<Message, EvsMulticastView> ||
      std::is_same_v<Message, EvsDelivery> || std::is_same_v<Message, EvsDeliveryView> ||
      std::is_same_v<Message, EvsView> || std::is_same_v<Message, GroupSend> ||
      std::is_same_v<Message, GroupView> || std::is_same_v<Message, GroupDelivery> ||
      std::is_same_v<Message, GrantClaim>;
  return long_one ? kEvsFrameBytesMax : others;
}

// Every text and list is within what a frame can hold, whatever it is filled with.
static_assert(64 + 2 * kCommandBytesMax < kRequestBytesMax);
static_assert(64 + kPartsMax * (24 + kLockspaceBytesMax + kResourceBytesMax) < kRequestBytesMax);
static_assert(base::AccessRule::kLockspaceBytesMax == kLockspaceBytesMax);
static_assert(base::AccessRule::kNameBytesMax == kResourceBytesMax);
static_assert(64 + 2 * kTextBytesMax + base::kAccessRulesMax + base::kAccessRulesBytesMax <
              kRequestBytesMax);
static_assert(64 + kAdviceBytesMax < kResponseBytesMax);
static_assert(64 + kHttpOperationsMax * (24 + kLockspaceBytesMax + kResourceBytesMax) <
              kRequestBytesMax);
static_assert(64 + kHttpOperationsWithValuesMax *
                       (24 + kLockspaceBytesMax + kResourceBytesMax + kBarrierValueBytesMax) <
              kRequestBytesMax);
static_assert(128 + kAdviceBytesMax + kHttpValuesMax * (2 + kBarrierValueBytesMax) <
              kResponseBytesMax);
static_assert(64 + kAdviceBytesMax + kHttpEventsMax * (32 + HttpResult::kShortAdviceBytesMax) <
              kResponseBytesMax);
static_assert(64 + base::kRetainingLockspacesMax * (8 + kLockspaceBytesMax) +
                  kFailuresPerPage *
                      (64 + kLockspaceBytesMax + base::kAgentNameBytesMax + kTextBytesMax) <
              kResponseBytesMax);
static_assert(64 + kRetainedLocksPerPage * (32 + kResourceBytesMax) < kResponseBytesMax);
static_assert(64 + kAdminBytesMax < kRequestBytesMax);
static_assert(kListItemsMax * (64 + kLockspaceBytesMax + kResourceBytesMax + kCommandBytesMax) <
              kResponseBytesMax);
static_assert(128 + kBarrierLostMax * 20 + kBarrierMembersMax * (22 + kBarrierValueBytesMax) <
              kResponseBytesMax);
static_assert(kBarrierUsesMax * 64 +
                  kBarriersMax * (96 + kLockspaceBytesMax + kBarrierNameBytesMax) <
              kResponseBytesMax);
static_assert(64 + 2 * kAdviceBytesMax + kClusterNodesMax * (32 + 2 * kTextBytesMax) <
              kResponseBytesMax);
static_assert(128 + kAdviceBytesMax + kShowLocksMax * (136 + kCommandBytesMax) < kResponseBytesMax);
static_assert(kDeadlockStepsMax *
                  (2 * (32 + kCommandBytesMax) + 16 + kLockspaceBytesMax + kResourceBytesMax) <
              kResponseBytesMax);
static_assert(kLockspacesMax * (64 + kLockspaceBytesMax + 2 * kMembersMax * 8) < kResponseBytesMax);
static_assert(kMembersMax * (64 + kTextBytesMax) < kResponseBytesMax);
static_assert(64 + kMembersMax * (8 + base::kNodeNameBytesMax) < kResponseBytesMax);
static_assert(64 + kTextBytesMax + kMembersMax * (12 + 16 + kTextBytesMax) < kResponseBytesMax);
static_assert(64 + kMetersMax * (64 + kTextBytesMax + 2 * kMeterStepsMax * 8) < kResponseBytesMax);
static_assert(64 + kMembersMax * (64 + 2 * kTextBytesMax) +
                  kHealthCountersMax * (16 + kTextBytesMax) <
              kResponseBytesMax);
static_assert(kRingEventsMax * (80 + 2 * kTextBytesMax) < kResponseBytesMax);
static_assert(64 + 3 * kMembersMax * 12 < kResponseBytesMax);
static_assert(128 + 2 * kViewProcessesMax * (26 + kProcessNameBytesMax) < kEvsFrameBytesMax);
static_assert(64 + kProcessesMax * (60 + kProcessNameBytesMax + kGroupTitleBytesMax) <
              kResponseBytesMax);
static_assert(64 + kCopiesPerPage * (80 + kProcessNameBytesMax) < kResponseBytesMax);
static_assert(GrantClaim::kHeardMax == kViewProcessesMax);
static_assert(64 + kEvsGroupsMax * sizeof(GroupKey) < kResponseBytesMax);
static_assert(128 + kEvsGroupsMax * sizeof(GroupKey) + kEvsPayloadBytesMax < kEvsFrameBytesMax);
static_assert(256 + 3 * kTextBytesMax + kCountersMax * (16 + kTextBytesMax) < kResponseBytesMax);

// ---- Frames ----

template <typename Message>
void encode_frame(const Message& message, std::size_t content_max, base::Buffer& out) {
  const std::size_t begin = out.size();
  const bool grown = is_grown(message);
  base::FieldWriter writer(out, base::Counts::two_bytes, grown);
  writer.bytes().u32(0);  // For the length.
  writer.bytes().u8(grown ? kGrownType<Message> : kType<Message>);
  writer("", message);
  const std::size_t content = out.size() - begin - kFrameHeaderBytes;
  CHECK(content <= content_max_of<Message>(content_max));
  for (std::size_t i = 0; i < kFrameHeaderBytes; ++i) {
    out[begin + i] = static_cast<std::byte>(content >> (8 * i));
  }
}

// Tries the alternatives of a variant in turn: the first whose type fits is decoded.
template <typename Messages, std::size_t index = 0>
base::Result<Messages, DecodeError> decode_content(Bytes content, std::size_t content_max) {
  if constexpr (index == std::variant_size_v<typename Messages::variant>) {
    return base::error(DecodeError::unknown_type);
  } else {
    using Message = std::variant_alternative_t<index, typename Messages::variant>;
    if (content.empty()) return base::error(DecodeError::malformed);
    const auto type = std::to_integer<std::uint8_t>(content.front());
    const bool grown = kGrownType<Message> != 0 && type == kGrownType<Message>;
    if (type != kType<Message> && !grown) {
      return decode_content<Messages, index + 1>(content, content_max);
    }
    if (content.size() > content_max_of<Message>(content_max)) {
      return base::error(DecodeError::too_long);
    }
    base::FieldReader in(content.subspan(1), base::Counts::two_bytes, grown);
    Message message;
    if constexpr (requires { message.detailed; }) message.detailed = grown;
    in("", message);
    if (!in.finish()) return base::error(DecodeError::malformed);
    if constexpr (std::is_same_v<Message, Capabilities>) {
      if (!message.knows_leases) return base::error(DecodeError::malformed);
    }
    // These longer forms must use their further fields.
    if constexpr (kGrownType<Message> >= kGrownType<AcquireAll> ||
                  std::is_same_v<Message, Acquire>) {
      if (message.grown() != grown) return base::error(DecodeError::malformed);
    }
    return Messages{std::move(message)};
  }
}

template <typename View>
[[gnu::flatten]] std::optional<View> decode_view(Bytes content) {
  std::optional<View> view;
  if (content.empty() || content.front() != std::byte{kType<View>}) return view;
  base::FieldReader in(content.subspan(1), base::Counts::two_bytes);
  in("", view.emplace());
  if (!in.finish()) view.reset();
  return view;
}

}  // namespace

void encode(const Request& request, base::Buffer& out) {
  std::visit([&](const auto& one) { encode_frame(one, kRequestBytesMax, out); }, request);
}

void encode(const EvsMulticastView& message, base::Buffer& out) {
  encode_frame(message, kRequestBytesMax, out);
}

void encode(const Response& response, base::Buffer& out) {
  std::visit([&](const auto& one) { encode_frame(one, kResponseBytesMax, out); }, response);
}

// The same bytes as encode_frame() would write. This is the daemon's most frequent message.
void encode(const EvsDeliveryView& delivery, base::Buffer& out) {
  constexpr std::size_t kHeadBytes = 48;
  const Bytes groups = std::as_bytes(delivery.groups);
  CHECK(!groups.empty() && delivery.groups.size() <= kEvsGroupsMax &&
        delivery.payload.size() <= kEvsPayloadBytesMax);
  CHECK(delivery.guarantee <= Guarantee::safe);
  const auto& [node, incarnation] = delivery.sender;
  const RingId& ring = delivery.ring;
  base::append_little_endian<4, 1, 4, 8, 8, 4, 8, 8, 4, 1, 2>(
      out,
      {kHeadBytes + groups.size() + delivery.payload.size(), kType<EvsDelivery>, base::value(node),
       base::value(incarnation), ring.sequence, base::value(ring.representative), ring.nonce,
       delivery.sequence, delivery.index, base::value(delivery.guarantee), delivery.groups.size()});
  out.insert(out.end(), groups.begin(), groups.end());
  out.insert(out.end(), delivery.payload.begin(), delivery.payload.end());
}

void encode(const GroupDeliveryView& delivery, base::Buffer& out) {
  constexpr std::size_t kHeadBytes = 25;
  CHECK(delivery.payload.size() <= kEvsPayloadBytesMax);
  const auto& [node, incarnation] = delivery.sender.node;
  base::append_little_endian<4, 1, 4, 8, 8, 1, 1, 1, 1>(
      out, {kHeadBytes + delivery.payload.size(), kType<GroupDeliveryView>, base::value(node),
            base::value(incarnation), delivery.sender.number, delivery.safe, delivery.transitional,
            delivery.direct, delivery.control});
  out.insert(out.end(), delivery.payload.begin(), delivery.payload.end());
}

std::optional<GroupDelivery> decode_group_delivery(Bytes content) {
  return decode_view<GroupDelivery>(content);
}

std::optional<EvsDeliveryView> decode_evs_delivery(Bytes content) {
  return decode_view<EvsDeliveryView>(content);
}

std::optional<EvsMulticastView> decode_evs_multicast(Bytes content) {
  return decode_view<EvsMulticastView>(content);
}

base::Result<Request, DecodeError> decode_request(Bytes content) {
  return decode_content<Request>(content, kRequestBytesMax);
}

base::Result<Response, DecodeError> decode_response(Bytes content) {
  return decode_content<Response>(content, kResponseBytesMax);
}

void FrameCutter::append(Bytes bytes) {
  lend(bytes);
  keep(lent_.size());
}

void FrameCutter::lend(Bytes bytes) {
  CHECK(lent_.empty());
  buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(begin_));
  begin_ = 0;
  lent_ = bytes;
}

void FrameCutter::keep(std::size_t most) {
  const Bytes kept = lent_.first(std::min(most, lent_.size()));
  if (begin_ == buffer_.size()) {
    buffer_.clear();
    begin_ = 0;
  }
  buffer_.insert(buffer_.end(), kept.begin(), kept.end());
  lent_ = lent_.subspan(kept.size());
}

// A frame that is whole among the lent bytes is not copied.
base::Result<std::optional<Bytes>, DecodeError> FrameCutter::next() {
  for (;;) {
    const bool own = begin_ < buffer_.size();
    const Bytes all = own ? Bytes(buffer_).subspan(begin_) : lent_;
    std::size_t frame = kFrameHeaderBytes;
    if (all.size() >= kFrameHeaderBytes) {
      const std::size_t content = ByteReader(all).u32();
      if (content == 0 || content > content_max_) {
        keep(lent_.size());
        return base::error(content == 0 ? DecodeError::malformed : DecodeError::too_long);
      }
      frame += content;
    }
    if (all.size() >= frame) {
      if (own) {
        begin_ += frame;
      } else {
        lent_ = lent_.subspan(frame);
      }
      return std::optional<Bytes>{all.first(frame).subspan(kFrameHeaderBytes)};
    }
    if (lent_.empty()) return std::optional<Bytes>{};
    keep(own ? frame - all.size() : frame);
  }
}

}  // namespace liblock::protocol
