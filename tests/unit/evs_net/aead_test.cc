#include <doctest/doctest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstdlib>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "evs/net/aead.h"
#include "evs/net/record.h"
#include "tests/unit/has.h"

namespace {

// Ciphers, and the file that their key comes from.

// Ciphers.

using evs::net::Aead;
using evs::net::Cipher;
using evs::net::MbedtlsAead;
using evs::net::Nonce;
using evs::net::Secret;

// An AEAD with one thing wrong.
class Broken final : public Aead {
 public:
  enum class How { wrong_cipher, accepts_all, refuses_all, constant_key };
  Broken(How how, Cipher cipher) : how_(how), aead_(cipher) {}

  Cipher cipher() const override { return aead_.cipher(); }
  Secret derive(const Secret& master, base::Bytes salt, base::Bytes info) override {
    return how_ == How::constant_key ? master : aead_.derive(master, salt, info);
  }
  void seal(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes plaintext,
            std::span<std::byte> sealed) override {
    aead_.seal(key, nonce, how_ == How::wrong_cipher ? base::Bytes{} : header, plaintext, sealed);
  }
  bool open(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes sealed,
            std::span<std::byte> plaintext) override {
    if (how_ == How::refuses_all) return false;
    if (aead_.open(key, nonce, header, sealed, plaintext)) return true;
    return how_ == How::accepts_all;
  }

 private:
  How how_;
  MbedtlsAead aead_;
};

std::string verdict(Broken::How how, Cipher cipher) {
  Broken broken(how, cipher);
  const auto result = self_test(broken);
  return result ? "" : result.error();
}

TEST_CASE("mbedTLS passes the self-test with each cipher") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead aead(cipher);
    const auto result = self_test(aead);
    CHECK_MESSAGE(result.has_value(), (result ? "" : result.error()));
  }
}

// Python's hmac module computed these answers, by the steps of RFC 5869.
TEST_CASE("every version of mbedTLS derives the same keys") {
  Secret master;
  for (std::size_t i = 0; i < evs::net::kKeyBytes; ++i)
    master.bytes()[i] = static_cast<std::byte>(i);
  const auto derive = [&master](std::string_view salt, std::string_view info) {
    const Secret key = MbedtlsAead().derive(master, base::bytes_of(salt), base::bytes_of(info));
    std::string digits;
    for (const std::byte byte : key.view()) {
      for (const std::byte half : {byte >> 4U, byte & std::byte{15}})
        digits += "0123456789abcdef"[std::to_integer<int>(half)];
    }
    return digits;
  };
  CHECK(derive("salt", "info") ==
        "64cc2a23b7a1da4310420350405fdf5d632cb9bda3700d753e96cbcfeb81d449");
  CHECK(derive("", "") == "37ad29109f43265287804b674e2653d0a513718907f97fca97c95bded8104bbf");
}

TEST_CASE("members in different threads can seal at the same time") {
  std::vector<std::future<bool>> threads;
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    threads.push_back(std::async(std::launch::async, [cipher] {
      MbedtlsAead aead(cipher);
      bool sound = true;
      for (int i = 0; i < 200 && sound; ++i) sound = self_test(aead).has_value();
      return sound;
    }));
  }
  for (auto& thread : threads) CHECK(thread.get());
}

TEST_CASE("OpenSSL seals the same bytes as mbedTLS, and each opens what the other sealed") {
  base::Random random(7);
  const auto bytes = [&](std::span<std::byte> to) {
    for (std::byte& byte : to) byte = static_cast<std::byte>(random.below(256));
  };
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead mbedtls(cipher);
    const std::unique_ptr<Aead> openssl = evs::net::create_openssl_aead(cipher);
    if (!openssl) return;  // It is not on this machine.
    CHECK(self_test(*openssl));
    std::vector<Secret> keys(100);  // More than it keeps ready.
    for (Secret& key : keys) bytes(key.bytes());
    for (int i = 0; i < 1000; ++i) {
      const Secret& key = keys[random.below(keys.size())];
      Nonce nonce;
      bytes(nonce);
      base::Buffer header(1 + random.below(64)), text(random.below(2000));
      bytes(header);
      bytes(text);
      base::Buffer one(text.size() + evs::net::kTagBytes), other(one.size()), opened(text.size());
      mbedtls.seal(key, nonce, header, text, one);
      openssl->seal(key, nonce, header, text, other);
      REQUIRE(one == other);
      REQUIRE(openssl->open(key, nonce, header, one, opened));
      REQUIRE(opened == text);
      one[random.below(one.size())] ^= std::byte{4};
      REQUIRE_FALSE(openssl->open(key, nonce, header, one, opened));
    }
  }
}

TEST_CASE("the self-test fails closed on each broken AEAD") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    const std::string name = cipher == Cipher::aes_256_gcm ? "AES-256-GCM" : "ChaCha20-Poly1305";
    CHECK(verdict(Broken::How::wrong_cipher, cipher) == "the AEAD does not compute " + name);
    CHECK(verdict(Broken::How::accepts_all, cipher) == "the AEAD accepts a modified datagram");
    CHECK(verdict(Broken::How::refuses_all, cipher) == "the AEAD cannot decrypt what it encrypted");
    CHECK(verdict(Broken::How::constant_key, cipher) ==
          "the key derivation returns the same key for two purposes");
  }
}

TEST_CASE("an empty text can be sealed and opened") {
  for (const Cipher cipher : {Cipher::chacha20_poly1305, Cipher::aes_256_gcm}) {
    MbedtlsAead aead(cipher);
    base::Buffer sealed(evs::net::kTagBytes);
    aead.seal({}, {}, {}, {}, sealed);
    CHECK(aead.open({}, {}, {}, sealed, {}));
    sealed[3] ^= std::byte{1};
    CHECK_FALSE(aead.open({}, {}, {}, sealed, {}));
  }
}

}  // namespace
