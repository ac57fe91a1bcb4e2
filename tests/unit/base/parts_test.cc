#include <doctest/doctest.h>
#include <cstdio>
#include <numeric>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/histogram.h"
#include "base/key_set.h"
#include "base/last_words.h"
#include "base/near_word.h"
#include "base/random.h"
#include "tests/unit/base/dying_process.h"

// Small parts: bytes on the wire, their checksum, seeded draws, and mistyped words.
namespace {

TEST_CASE("what the writer wrote the reader reads, and nothing is left over") {
  base::Buffer buffer;
  base::ByteWriter writer(buffer);
  const base::RingId ring{7, base::NodeId{3}, 0x0123456789abcdefu};
  writer.u8(1);
  writer.u16(0x0203);
  writer.u32(0x04050607);
  writer.u64(0x08090a0b0c0d0e0fu);
  writer.bytes16(base::bytes_of("name"));
  writer.ring(ring);

  base::ByteReader reader(buffer);
  CHECK(reader.u8() == 1);
  CHECK(reader.u16() == 0x0203);
  CHECK(reader.u32() == 0x04050607);
  CHECK(reader.u64() == 0x08090a0b0c0d0e0fu);
  CHECK(base::text_of(reader.bytes16()) == "name");
  CHECK(reader.ring() == ring);
  CHECK(reader.finish());
}

TEST_CASE("numbers are little-endian on the wire") {
  base::Buffer buffer;
  base::ByteWriter(buffer).u32(0x01020304);
  CHECK(buffer == base::Buffer{std::byte{4}, std::byte{3}, std::byte{2}, std::byte{1}});
}

TEST_CASE("every truncation fails, and a failed reader stays failed") {
  base::Buffer buffer;
  base::ByteWriter writer(buffer);
  writer.u32(5);
  writer.bytes16(base::bytes_of("abc"));
  for (std::size_t size = 0; size < buffer.size(); ++size) {
    base::ByteReader reader(base::Bytes(buffer).first(size));
    reader.u32();
    reader.bytes16();
    CHECK_FALSE(reader.finish());
    CHECK(reader.u64() == 0);
  }
}

TEST_CASE("a count above its bound fails the reader before anything is reserved") {
  base::Buffer buffer;
  base::ByteWriter(buffer).u32(1000000);
  base::ByteReader reader(buffer);
  CHECK(reader.count32(32) == 0);
  CHECK(reader.failed());
}

TEST_CASE("bytes left over are an error") {
  base::Buffer buffer;
  base::ByteWriter(buffer).u16(1);
  base::ByteReader reader(buffer);
  reader.u8();
  CHECK_FALSE(reader.finish());
}

TEST_CASE("the checksum is the Castagnoli one, by its published check values") {
  CHECK(base::crc32c({}) == 0);
  CHECK(base::crc32c(base::bytes_of("123456789")) == 0xe3069283);
  const base::Buffer zeros(32);
  CHECK(base::crc32c(zeros) == 0x8a9136aa);
  base::Buffer rising;
  for (int i = 0; i < 32; ++i) rising.push_back(static_cast<std::byte>(i));
  CHECK(base::crc32c(rising) == 0x46dd794e);
}

TEST_CASE("a seed always means the same draws") {
  base::Random random(42);
  CHECK(random.u64() == 1546998764402558742u);
  CHECK(random.u64() == 6990951692964543102u);
}

TEST_CASE("draws stay inside their range and reach both ends") {
  base::Random random(1);
  bool low = false;
  bool high = false;
  for (int i = 0; i < 1000; ++i) {
    const auto drawn = random.between(std::uint64_t{3}, std::uint64_t{5});
    CHECK(drawn >= 3);
    CHECK(drawn <= 5);
    low |= drawn == 3;
    high |= drawn == 5;
  }
  CHECK(low);
  CHECK(high);
}

TEST_CASE("a mistyped word is near the one that was meant, and others are near to none") {
  const std::vector<std::string> known = {"ls", "lock", "unlock", "status"};
  CHECK(base::near_word("lokc", known) == "lock");
  CHECK(base::near_word("unlokc", known) == "unlock");
  CHECK(base::near_word("stats", known) == "status");
  CHECK(base::near_word("frobnicate", known).empty());
  CHECK(base::near_word("", known).empty());
  CHECK(base::near_word("lock", {}).empty());
  CHECK(base::near_word(std::string(100'000, 'x'), known).empty());
}

}  // namespace

namespace base {
namespace {

using namespace std::chrono_literals;

TEST_CASE("each duration is counted once, in the step that it fits into") {
  Histogram times;
  times.add(0us);
  times.add(500us);
  times.add(501us);
  times.add(3600s);
  times.add(3601s);
  times.add(-1s);  // A clock that went back.
  CHECK(times.steps()[0] == 3);
  CHECK(times.steps()[1] == 1);
  CHECK(times.steps()[Histogram::kEnds.size() - 1] == 1);
  CHECK(times.steps().back() == 1);
  CHECK(std::accumulate(times.steps().begin(), times.steps().end(), std::uint64_t{0}) == 6);
  CHECK(times.sum() == 7'201'001'001);
}

}  // namespace
}  // namespace base

using base::bytes_of;
using base::KeySet;

namespace {

const std::string kDigits(64, 'a');
const std::string kOne = "ringlock keys\nuse 1\nkey 1 " + kDigits + "\n";

std::string error_of(const std::string& text) {
  const auto keys = base::parse_key_set(bytes_of(text));
  return keys ? "no error" : keys.error();
}

}  // namespace

TEST_CASE("32 bytes are one key, with id 1, and in use") {
  const auto keys = base::parse_key_set(bytes_of("0123456789abcdef0123456789ABCDEF"));
  REQUIRE(keys.has_value());
  REQUIRE(keys->keys.size() == 1);
  CHECK(keys->keys[0].id == 1);
  CHECK(base::text_of(keys->keys[0].secret) == "0123456789abcdef0123456789ABCDEF");
  CHECK(keys->in_use == 1);
}

TEST_CASE("a set of keys is read as it was written, and is never too long") {
  base::Random random(1);
  for (std::size_t count = 1; count <= base::kKeysMax; ++count) {
    KeySet keys;
    std::uint16_t id = 0;
    for (std::size_t i = 0; i < count; ++i) {
      id =
          static_cast<std::uint16_t>(i + 1 == base::kKeysMax ? 65535 : id + 1 + random.below(8000));
      keys.keys.push_back({id, {}});
      for (auto& byte : keys.keys.back().secret) byte = static_cast<std::byte>(random.below(256));
    }
    keys.in_use = keys.keys[random.below(count)].id;
    const base::Buffer text = base::format_key_set(keys);
    CHECK(text.size() <= base::kKeyFileBytesMax);
    const auto again = base::parse_key_set(text);
    REQUIRE(again.has_value());
    CHECK(again->in_use == keys.in_use);
    REQUIRE(again->keys.size() == count);
    for (std::size_t i = 0; i < count; ++i) {
      CHECK(again->keys[i].id == keys.keys[i].id);
      CHECK(again->keys[i].secret == keys.keys[i].secret);
    }
  }
}

TEST_CASE("what is wrong with a file of keys is said with its line") {
  CHECK(error_of(kOne) == "no error");
  CHECK(error_of("") == "is neither 32 bytes long nor a list of keys");
  CHECK(error_of(std::string(33, 'x')) == "is neither 32 bytes long nor a list of keys");
  CHECK(error_of("ringlock keys\nkey 1 " + kDigits + "\n") ==
        "says with no \"use\" line which of its keys is in use");
  CHECK(error_of(kOne + "use 1\n") == "line 4 is the second \"use\"");
  CHECK(error_of(kOne + "\n") == "line 4 has to begin with \"use\" or \"key\"");
  CHECK(error_of(kOne + "key 0 " + kDigits) == "line 4 needs a key id from 1 to 65535");
  CHECK(error_of(kOne + "key 65536 " + kDigits) == "line 4 needs a key id from 1 to 65535");
  CHECK(error_of(kOne + "key 1 " + kDigits) == "line 4 has no larger id than the key before");
  CHECK(error_of(kOne + "key 2 " + kDigits + "a") ==
        "line 4 needs 64 hexadecimal digits, in lower case");
  CHECK(error_of(kOne + "key 2 A" + kDigits.substr(1)) ==
        "line 4 needs 64 hexadecimal digits, in lower case");
  CHECK(error_of("ringlock keys\nuse 1 2\n") == "line 2 has something behind the id");
  std::string many = "ringlock keys\nuse 1\n";
  for (std::size_t id = 1; id <= base::kKeysMax + 1; ++id) {
    many += "key " + std::to_string(id) + " " + kDigits + "\n";
  }
  CHECK(error_of(many) == "line 11 is one key too many; there can be 8");
}

TEST_CASE("each truncation of a file of keys is refused, but for the end of the last line") {
  const std::string two = kOne + "key 2 " + kDigits + "\n";
  for (std::size_t size = 0; size < two.size(); ++size) {
    const std::string cut = two.substr(0, size);
    if (cut == kOne || cut == kOne.substr(0, kOne.size() - 1) || size + 1 == two.size()) continue;
    CHECK(error_of(cut) != "no error");
  }
}

namespace base {
namespace {

const std::string kFailure = "planted.cc:1: CHECK failed: a planted condition\n";

struct Words : LastWords {
  explicit Words(void (*f)(const char*)) : act(f) { set_last_words(this); }
  void say(const char* failure) noexcept override { act(failure); }
  void (*act)(const char*);
};

void repeat(const char* failure) {
  std::fprintf(stderr, "failed: %s\n", failure);
}

TEST_CASE("a failed CHECK says where, and ends the process") {
  CHECK(words_of_dying([] {}) == kFailure);
}

TEST_CASE("a failed CHECK says where, then the last words, and ends the process") {
  CHECK(words_of_dying([] { static Words words(repeat); }) == kFailure + "failed: " + kFailure);
}

TEST_CASE("last words that were taken back are not said") {
  const auto take_back = [] {
    static Words words(repeat);
    set_last_words(nullptr);
  };
  CHECK(words_of_dying(take_back) == kFailure);
}

TEST_CASE("a CHECK that fails among the last words ends the process at once") {
  const auto fail_again = [] {
    static Words words([](const char*) { check_failed("another one", "words.cc", 2); });
  };
  CHECK(words_of_dying(fail_again) == kFailure + "words.cc:2: CHECK failed: another one\n");
}

TEST_CASE("last words that throw end the process all the same") {
  const auto fall = [] {
    static Words words([](const char*) { throw std::runtime_error("no more"); });
  };
  CHECK(words_of_dying(fall).starts_with(kFailure));
}

}  // namespace
}  // namespace base
