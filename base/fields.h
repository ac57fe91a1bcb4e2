// Visitors that encode and decode messages. A message lists its fields once, in fields(), and both
// the writer and the reader walk that list (tests/unit/fields.h has more visitors). Only codecs
// include this header, after base/check.h.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <type_traits>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"

namespace base {

// The width of the length prefix of a name or list: two bytes in the client protocol, one in
// ordered commands.
enum class Counts : std::uint8_t { one_byte, two_bytes };

// A type that wraps a 64-bit number.
template <typename T>
concept LongId = std::is_enum_v<T> && sizeof(T) == sizeof(std::uint64_t);

// Lists its own fields.
template <typename T>
concept Fields = requires(T& v, int& io) {
  T::fields(io, v);
};

class FieldWriter {
 public:
  // `grown` includes the fields that were added to this message type in later versions.
  FieldWriter(Buffer& out, Counts counts, bool grown = false)
      : out_(out), counts_(counts), grown_(grown) {}

  bool grown() const { return grown_; }
  ByteWriter& bytes() { return out_; }
  void skip() {}

  void operator()(const char*, bool v) { out_.u8(v ? 1 : 0); }
  void operator()(const char*, std::uint8_t v) { out_.u8(v); }
  void operator()(const char*, std::uint16_t v) { out_.u16(v); }
  void operator()(const char*, std::uint32_t v) { out_.u32(v); }
  void operator()(const char*, std::uint64_t v) { out_.u64(v); }
  void operator()(const char*, LongId auto v) { out_.u64(value(v)); }
  void operator()(const char*, NodeId v) { out_.node(v); }
  void operator()(const char*, const RingId& v) { out_.ring(v); }
  void operator()(const char*, const Processor& v) { out_.processor(v); }
  void operator()(const char*, const GroupKey& v) { out_.bytes(v.bytes); }
  void operator()(const char*, Duration v) {
    CHECK(v >= Duration::zero());
    out_.u64(static_cast<std::uint64_t>(v.count()));
  }
  void operator()(const char* name, const Instant& v) {
    (*this)(name, v.boot);
    (*this)(name, v.raw);
  }
  template <std::size_t size>
  void operator()(const char*, const std::array<std::byte, size>& v) {
    out_.bytes(v);
  }
  template <Fields T>
  void operator()(const char*, const T& v) {
    T::fields(*this, v);
  }
  template <typename T>
  void operator()(const char* name, const std::optional<T>& v) {
    (*this)(name, v.has_value());
    if (v) (*this)(name, *v);
  }

  // An enumerator between `first` and `last`.
  template <typename Word>
  void word(const char*, Word v, Word first, Word last) {
    CHECK(v >= first && v <= last);
    out_.u8(static_cast<std::uint8_t>(v));
  }
  // Up to `most` bytes.
  void text(const char*, const std::string& v, std::size_t most) {
    CHECK(v.size() <= most);
    out_.bytes16(bytes_of(v));
  }
  // 1 to `most` bytes.
  void name(const char*, const std::string& v, std::size_t most) {
    CHECK(!v.empty() && v.size() <= most);
    count(v.size());
    out_.bytes(bytes_of(v));
  }
  template <typename T>
  void list(const char* name, const std::vector<T>& v, std::size_t most) {
    CHECK(v.size() <= most);
    count(v.size());
    for (const T& one : v) (*this)(name, one);
  }
  // These use a one-byte and a two-byte length prefix respectively, regardless of Counts.
  void short_text(const char*, const std::string& v, std::size_t most) {
    CHECK(v.size() <= most && most < 256);
    out_.u8(static_cast<std::uint8_t>(v.size()));
    out_.bytes(bytes_of(v));
  }
  template <typename T>
  void long_list(const char* name, const std::vector<T>& v, std::size_t most) {
    CHECK(v.size() <= most);
    out_.u16(static_cast<std::uint16_t>(v.size()));
    for (const T& one : v) (*this)(name, one);
  }
  void groups(const char*, std::span<const GroupKey> v, std::size_t most) {
    CHECK(!v.empty() && v.size() <= most);
    out_.u16(static_cast<std::uint16_t>(v.size()));
    for (const GroupKey& group : v) out_.bytes(group.bytes);
  }
  // All bytes that are left.
  void rest(const char*, Bytes v, std::size_t most) {
    CHECK(v.size() <= most);
    out_.bytes(v);
  }

 private:
  void count(std::size_t n) {
    if (counts_ == Counts::one_byte) {
      out_.u8(static_cast<std::uint8_t>(n));
    } else {
      out_.u16(static_cast<std::uint16_t>(n));
    }
  }

  ByteWriter out_;
  Counts counts_;
  bool grown_;
};

class FieldReader {
 public:
  FieldReader(Bytes in, Counts counts, bool grown = false)
      : in_(in), counts_(counts), grown_(grown) {}

  bool grown() const { return grown_; }
  ByteReader& bytes() { return in_; }
  void skip() { in_.rest(); }

  // True if everything fitted and nothing is left over.
  bool finish() const { return in_.finish(); }

  void operator()(const char*, bool& v) { v = in_.count8(1) == 1; }
  void operator()(const char*, std::uint8_t& v) { v = in_.u8(); }
  void operator()(const char*, std::uint16_t& v) { v = in_.u16(); }
  void operator()(const char*, std::uint32_t& v) { v = in_.u32(); }
  void operator()(const char*, std::uint64_t& v) { v = in_.u64(); }
  template <LongId T>
  void operator()(const char*, T& v) {
    v = T{in_.u64()};
  }
  void operator()(const char*, NodeId& v) { v = in_.node(); }
  void operator()(const char*, RingId& v) { v = in_.ring(); }
  void operator()(const char*, Processor& v) { v = in_.processor(); }
  void operator()(const char* name, GroupKey& v) { (*this)(name, v.bytes); }
  // Up to 146 years, so that the sum of two never overflows.
  void operator()(const char*, Duration& v) {
    const std::uint64_t nanoseconds = in_.u64();
    if (nanoseconds > std::uint64_t{1} << 62) in_.fail();
    v = Duration{in_.failed() ? 0 : static_cast<std::int64_t>(nanoseconds)};
  }
  void operator()(const char* name, Instant& v) {
    (*this)(name, v.boot);
    (*this)(name, v.raw);
  }
  template <std::size_t size>
  void operator()(const char*, std::array<std::byte, size>& v) {
    const Bytes from = in_.bytes(size);
    std::copy(from.begin(), from.end(), v.begin());
  }
  template <Fields T>
  void operator()(const char*, T& v) {
    T::fields(*this, v);
  }
  template <typename T>
  void operator()(const char* name, std::optional<T>& v) {
    if (in_.count8(1) == 1) (*this)(name, v.emplace());
  }

  template <typename Word>
  void word(const char*, Word& v, Word first, Word last) {
    const auto read = Word{in_.u8()};
    if (read < first || read > last) in_.fail();
    v = in_.failed() ? first : read;
  }
  void text(const char*, std::string& v, std::size_t most) {
    v = text_of(in_.bytes(in_.count16(static_cast<std::uint32_t>(most))));
  }
  void name(const char*, std::string& v, std::size_t most) {
    v = text_of(in_.bytes(count(most)));
    if (v.empty()) in_.fail();
  }
  template <typename T>
  void list(const char* name, std::vector<T>& v, std::size_t most) {
    read(name, v, count(most));
  }
  void short_text(const char*, std::string& v, std::size_t most) {
    v = text_of(in_.bytes(in_.count8(static_cast<std::uint32_t>(most))));
  }
  template <typename T>
  void long_list(const char* name, std::vector<T>& v, std::size_t most) {
    read(name, v, in_.count16(static_cast<std::uint32_t>(most)));
  }
  // Owned or borrowed.
  void groups(const char*, std::span<const GroupKey>& v, std::size_t most) {
    const std::uint32_t n = in_.count16(static_cast<std::uint32_t>(most));
    if (n == 0) return in_.fail();
    v = group_keys(in_.bytes(n * sizeof(GroupKey)));
  }
  void groups(const char* name, std::vector<GroupKey>& v, std::size_t most) {
    std::span<const GroupKey> from;
    groups(name, from, most);
    v.assign(from.begin(), from.end());
  }
  void rest(const char*, Bytes& v, std::size_t most) {
    v = in_.rest();
    if (v.size() > most) in_.fail();
  }
  void rest(const char* name, Buffer& v, std::size_t most) {
    Bytes from;
    rest(name, from, most);
    if (!in_.failed()) v.assign(from.begin(), from.end());
  }

 private:
  template <typename T>
  void read(const char* name, std::vector<T>& v, std::uint32_t n) {
    for (std::uint32_t i = 0; i < n && !in_.failed(); ++i) (*this)(name, v.emplace_back());
  }
  std::uint32_t count(std::size_t most) {
    const auto limit = static_cast<std::uint32_t>(most);
    return counts_ == Counts::one_byte ? in_.count8(limit) : in_.count16(limit);
  }

  ByteReader in_;
  Counts counts_;
  bool grown_;
};

}  // namespace base
