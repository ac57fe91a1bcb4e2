#include "evs/group_message.h"

#include <algorithm>
#include <array>
#include <cstring>

#include "base/check.h"

namespace evs {

namespace {

// Keys are made of names mostly, with zeros behind them, which do not travel.
std::size_t bytes_used(const GroupKey& group) {
  constexpr std::array<std::byte, 8> kZeros{};
  std::size_t used = group.bytes.size();
  while (used > 0 &&
         std::memcmp(&group.bytes[used - kZeros.size()], kZeros.data(), kZeros.size()) == 0) {
    used -= kZeros.size();
  }
  while (used > 0 && group.bytes[used - 1] == std::byte{0}) --used;
  return used;
}

void write_group(base::ByteWriter& writer, const GroupKey& group) {
  const std::size_t used = bytes_used(group);
  writer.u8(static_cast<std::uint8_t>(used));
  writer.bytes(base::Bytes(group.bytes).first(used));
}

// Into a key of zeros.
void read_group(base::ByteReader& reader, GroupKey& group) {
  const base::Bytes used = reader.bytes(reader.count8(sizeof group.bytes));
  std::copy(used.begin(), used.end(), group.bytes.begin());
  if (!used.empty() && used.back() == std::byte{0}) reader.fail();
}

constexpr std::uint8_t kIsControl = 1;
constexpr std::uint8_t kHasRecipients = 2;

// Every message has such a number, so the usual ones take only a byte or two.
void write_member_number(base::ByteWriter& writer, std::uint64_t number) {
  std::uint64_t rest = number ^ kFirstMemberNumber;
  for (; rest >= 0x80; rest >>= 7) writer.u8(static_cast<std::uint8_t>(rest | 0x80));
  writer.u8(static_cast<std::uint8_t>(rest));
}

std::uint64_t read_member_number(base::ByteReader& reader) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; !reader.failed(); shift += 7) {
    const std::uint64_t byte = reader.u8();
    if ((shift > 0 && byte == 0) || (shift == 63 && byte > 1)) reader.fail();
    value |= (byte & 0x7f) << shift;
    if (byte < 0x80) break;
  }
  return value ^ kFirstMemberNumber;
}

void read_groups(base::ByteReader& reader, GroupMessage& message) {
  message.groups.clear();
  message.senders.clear();
  message.control = false;
  message.to.clear();
  const std::uint32_t count = reader.count16(kGroupsMax);
  if (count == 0) reader.fail();
  for (std::uint32_t i = 0; i < count && !reader.failed(); ++i) {
    read_group(reader, message.groups.emplace_back());
  }
}

bool read_group_payload(base::ByteReader& reader, GroupMessage& message) {
  message.payload = reader.rest();
  return reader.finish() && message.payload.size() <= kGroupPayloadBytesMax;
}

}  // namespace

void encode_group_message(std::span<const GroupKey> groups, base::Bytes payload,
                          base::Buffer& out) {
  CHECK(!groups.empty() && groups.size() <= kGroupsMax);
  CHECK(payload.size() <= kGroupPayloadBytesMax);
  out.reserve(out.size() + 2 + groups.size() * (1 + sizeof(GroupKey)) + payload.size() + 1);
  base::ByteWriter writer(out);
  writer.u16(static_cast<std::uint16_t>(groups.size()));
  for (const GroupKey& group : groups) write_group(writer, group);
  writer.bytes(payload);
}

bool decode_group_message(base::Bytes bytes, GroupMessage& message) {
  base::ByteReader reader(bytes);
  read_groups(reader, message);
  return read_group_payload(reader, message);
}

void encode_member_message(std::span<const GroupKey> groups, const MemberHeader& header,
                           base::Bytes payload, base::Buffer& out) {
  CHECK(header.senders.size() == groups.size() && header.to.size() <= kRecipientsMax);
  CHECK(payload.size() <= kGroupPayloadBytesMax);
  out.reserve(out.size() + 6 + groups.size() * (11 + sizeof(GroupKey)) + header.to.size_bytes() +
              payload.size());
  encode_group_message(groups, {}, out);
  base::ByteWriter writer(out);
  for (const std::uint64_t number : header.senders) write_member_number(writer, number);
  writer.u8(static_cast<std::uint8_t>((header.control ? kIsControl : 0) |
                                      (header.to.empty() ? 0 : kHasRecipients)));
  if (!header.to.empty()) writer.u16(static_cast<std::uint16_t>(header.to.size()));
  for (const base::MemberId& recipient : header.to) {
    writer.processor(recipient.node);
    write_member_number(writer, recipient.number);
  }
  writer.bytes(payload);
}

bool decode_member_message(base::Bytes bytes, GroupMessage& message) {
  base::ByteReader reader(bytes);
  read_groups(reader, message);
  while (message.senders.size() < message.groups.size())
    message.senders.push_back(read_member_number(reader));
  const std::uint32_t flags =
      reader.count8(message.groups.size() == 1 ? kIsControl | kHasRecipients : 0);
  message.control = (flags & kIsControl) != 0;
  if ((flags & kHasRecipients) != 0) {
    const std::uint32_t count = reader.count16(message.control ? kRecipientsMax : 1);
    if (count == 0) return false;
    while (message.to.size() < count && !reader.failed())
      message.to.push_back({reader.processor(), read_member_number(reader)});
  }
  return read_group_payload(reader, message);
}

}  // namespace evs
