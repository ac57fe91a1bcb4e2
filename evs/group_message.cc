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
  message.groups.clear();
  const std::uint32_t count = reader.count16(kGroupsMax);
  if (count == 0) return false;
  for (std::uint32_t i = 0; i < count && !reader.failed(); ++i) {
    read_group(reader, message.groups.emplace_back());
  }
  message.payload = reader.rest();
  return reader.finish() && message.payload.size() <= kGroupPayloadBytesMax;
}

}  // namespace evs
