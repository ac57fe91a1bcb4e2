#include "base/bytes.h"

#include <cstdint>
#include <limits>

#include "base/check.h"

namespace base {

Bytes bytes_of(std::string_view text) {
  return std::as_bytes(std::span(text.data(), text.size()));
}

std::string text_of(Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

bool same_secret(Bytes one, Bytes other) {
  if (one.size() != other.size()) return false;
  std::byte difference{0};
  for (std::size_t i = 0; i < one.size(); ++i) difference |= one[i] ^ other[i];
  return difference == std::byte{0};
}

std::span<const GroupKey> group_keys(Bytes bytes) {
  static_assert(sizeof(GroupKey) == 32 && alignof(GroupKey) == 1);
  return {reinterpret_cast<const GroupKey*>(bytes.data()), bytes.size() / sizeof(GroupKey)};
}

// Most messages fit, and would otherwise be moved each time that they have doubled.
ByteWriter::ByteWriter(Buffer& out) : out_(out) {
  constexpr std::size_t kUsualBytes = 120;
  if (out_.capacity() == 0) out_.reserve(kUsualBytes);
}

template <std::size_t kWidth>
void ByteWriter::little_endian(std::uint64_t v) {
  append_little_endian<kWidth>(out_, {v});
}

template void ByteWriter::little_endian<2>(std::uint64_t);
template void ByteWriter::little_endian<4>(std::uint64_t);
template void ByteWriter::little_endian<8>(std::uint64_t);

void ByteWriter::bytes16(Bytes v) {
  CHECK(v.size() <= std::numeric_limits<std::uint16_t>::max());
  u16(static_cast<std::uint16_t>(v.size()));
  bytes(v);
}

void ByteWriter::bytes32(Bytes v) {
  CHECK(v.size() <= std::numeric_limits<std::uint32_t>::max());
  u32(static_cast<std::uint32_t>(v.size()));
  bytes(v);
}

void ByteWriter::processor(const Processor& v) {
  append_little_endian<4, 8>(out_, {value(v.node), value(v.incarnation)});
}

void ByteWriter::ring(const RingId& v) {
  append_little_endian<8, 4, 8>(out_, {v.sequence, value(v.representative), v.nonce});
}

std::string ByteReader::text16(std::size_t most) {
  const Bytes text = bytes16();
  if (text.size() > most) fail();
  return text_of(text);
}

Processor ByteReader::processor() {
  NodeId at = node();
  return {at, Incarnation{u64()}};
}

RingId ByteReader::ring() {
  RingId id;
  id.sequence = u64();
  id.representative = node();
  id.nonce = u64();
  return id;
}

}  // namespace base
