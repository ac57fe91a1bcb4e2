// What the fuzz targets share: the cutting of an input into numbers and pieces.
// A target ends the process when something is wrong.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "evs/net/aead.h"

namespace fuzz {

inline base::Bytes bytes_of(const std::uint8_t* data, std::size_t size) {
  return std::as_bytes(std::span(data, size));
}

// Unlike a std::string, the view has no terminator that could hide a read past its end.
inline std::string_view view_of(base::Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

inline void require(bool holds, const char* what) {
  if (holds) return;
  std::fprintf(stderr, "fuzz: it should be so: %s\n", what);
  std::abort();
}

inline bool equal(base::Bytes a, base::Bytes b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end());
}

// Never fails: what is not there is 0 or empty, so that a shortened input still means something.
class Input {
 public:
  Input(const std::uint8_t* data, std::size_t size) : left_(bytes_of(data, size)) {}

  bool empty() const { return left_.empty(); }
  std::size_t left() const { return left_.size(); }

  std::uint8_t u8() {
    if (left_.empty()) return 0;
    const auto value = std::to_integer<std::uint8_t>(left_.front());
    left_ = left_.subspan(1);
    return value;
  }
  std::uint16_t u16() {
    const std::uint8_t low = u8();
    return static_cast<std::uint16_t>(low | u8() << 8);
  }

  base::Bytes bytes(std::size_t most) {
    const base::Bytes taken = left_.first(std::min(most, left_.size()));
    left_ = left_.subspan(taken.size());
    return taken;
  }

  // A length of two bytes, then as many bytes.
  base::Bytes piece() { return bytes(u16()); }
  base::Bytes rest() { return bytes(left_.size()); }

  // Returns the text before the next line break, and skips the break.
  std::string line() {
    std::string text(view_of(bytes(view_of(left_).find('\n'))));
    u8();
    return text;
  }

 private:
  base::Bytes left_;
};

// The reverse, for seeds.
class Output {
 public:
  explicit Output(base::Buffer& out) : out_(out) {}

  Output& u8(std::uint8_t value) {
    out_.u8(value);
    return *this;
  }
  Output& piece(base::Bytes bytes) {
    out_.bytes16(bytes);
    return *this;
  }

 private:
  base::ByteWriter out_;
};

class FakeAead final : public evs::net::Aead {
 public:
  evs::net::Cipher cipher() const override { return evs::net::Cipher::chacha20_poly1305; }

  evs::net::Secret derive(const evs::net::Secret& master, base::Bytes, base::Bytes) override {
    return master;
  }

  void seal(const evs::net::Secret&, const evs::net::Nonce& nonce, base::Bytes,
            base::Bytes plaintext, std::span<std::byte> sealed) override {
    std::copy(plaintext.begin(), plaintext.end(), sealed.begin());
    const auto tag = sealed.last(evs::net::kTagBytes);
    std::fill(tag.begin(), tag.end(), nonce[4]);
  }

  bool open(const evs::net::Secret&, const evs::net::Nonce& nonce, base::Bytes, base::Bytes sealed,
            std::span<std::byte> plaintext) override {
    const base::Bytes tag = sealed.last(evs::net::kTagBytes);
    std::copy_n(sealed.begin(), plaintext.size(), plaintext.begin());
    return std::all_of(tag.begin(), tag.end(), [&](std::byte b) { return b == nonce[4]; });
  }
};

}  // namespace fuzz
