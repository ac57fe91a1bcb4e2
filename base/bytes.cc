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
[[gnu::flatten]] void ByteWriter::little_endian(std::uint64_t v) {
  if constexpr (std::endian::native == std::endian::big) v = __builtin_bswap64(v);
  const std::size_t at = out_.size();
  out_.resize(at + kWidth);
  std::memcpy(out_.data() + at, &v, kWidth);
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
  node(v.node);
  u64(value(v.incarnation));
}

void ByteWriter::ring(const RingId& v) {
  u64(v.sequence);
  node(v.representative);
  u64(v.nonce);
}

Bytes ByteReader::bytes(std::size_t size) {
  if (failed_ || size > in_.size()) {
    fail();
    return {};
  }
  Bytes taken = in_.first(size);
  in_ = in_.subspan(size);
  return taken;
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

std::uint32_t ByteReader::bounded(std::uint32_t count, std::uint32_t most) {
  if (count > most) {
    fail();
    return 0;
  }
  return count;
}

}  // namespace base
