// A message to groups, as it travels on a ring: which groups it is for, then its bytes. Who
// receives it is evs/groups.h; the grammar is docs/internals/wire.md, "Group messages".
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/group_ids.h"
#include "base/ids.h"
#include "evs/config.h"

namespace evs {

using base::GroupKey;

constexpr std::size_t kGroupPayloadBytesMax = 1024 * 1024;

// That one message can be for, and that one receiver can join.
constexpr std::size_t kGroupsMax = 256;

// A daemon counts its members from here. Lower numbers are process ids from before format 12.
constexpr std::uint64_t kFirstMemberNumber = std::uint64_t{1} << 32;

constexpr std::size_t kRecipientsMax = 4096;

static_assert(32 + kGroupsMax * (11 + sizeof(GroupKey)) + kGroupPayloadBytesMax < kMessageBytesMax);

struct GroupMessage {
  std::vector<GroupKey> groups;
  base::Bytes payload;  // Borrowed from what was decoded.

  // Only a member message has these; see MemberHeader.
  std::vector<std::uint64_t> senders{};
  bool control = false;
  std::vector<base::MemberId> to{};
};

// A message with recipients or `control` has one group. Only the latter has several recipients.
struct MemberHeader {
  std::span<const std::uint64_t> senders;  // The sender's number in each group, or 0.
  bool control = false;
  std::span<const base::MemberId> to{};
};

// Appends the message for 1 to kGroupsMax groups with a payload of up to kGroupPayloadBytesMax
// bytes: CHECK.
void encode_group_message(std::span<const GroupKey> groups, base::Bytes payload, base::Buffer& out);

// The message that is exactly these bytes; false if they are none. `message` is used again and
// again: its memory stays.
bool decode_group_message(base::Bytes bytes, GroupMessage& message);

// A sender that has entered one of the groups uses this form instead.
void encode_member_message(std::span<const GroupKey> groups, const MemberHeader& header,
                           base::Bytes payload, base::Buffer& out);
bool decode_member_message(base::Bytes bytes, GroupMessage& message);

}  // namespace evs
