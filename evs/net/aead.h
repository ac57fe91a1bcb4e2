// The two cryptographic operations that the record layer stands on, as an interface, and who
// implements it: mbedTLS and OpenSSL. The simulator has a recording fake.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "evs/net/secret.h"

namespace evs::net {

constexpr std::size_t kNonceBytes = 12;
constexpr std::size_t kTagBytes = 16;

using Nonce = std::array<std::byte, kNonceBytes>;

// What a cluster seals with. Both have keys of 32 bytes, and the nonces and tags above.
enum class Cipher : std::uint8_t { chacha20_poly1305 = 0, aes_256_gcm = 1 };

class Aead {
 public:
  virtual ~Aead() = default;

  virtual Cipher cipher() const = 0;

  // HKDF with SHA-256, extract and expand.
  virtual Secret derive(const Secret& master, base::Bytes salt, base::Bytes info) = 0;

  // Writes ciphertext and tag: `sealed` is kTagBytes longer than `plaintext` and does not overlap
  // it. The header is authenticated with it. A nonce must never be used twice with a key.
  virtual void seal(const Secret& key, const Nonce& nonce, base::Bytes header,
                    base::Bytes plaintext, std::span<std::byte> sealed) = 0;

  // The reverse; `plaintext` is kTagBytes shorter than `sealed`, which has at least kTagBytes.
  // False if the tag does not fit: then `plaintext` holds nothing of use.
  [[nodiscard]] virtual bool open(const Secret& key, const Nonce& nonce, base::Bytes header,
                                  base::Bytes sealed, std::span<std::byte> plaintext) = 0;
};

// ChaCha20-Poly1305, AES-256-GCM and HKDF-SHA256 of mbedTLS. mbedtls_aead.cc implements them for
// versions 2.28 and 3.6, and psa_aead.cc for version 4.
class MbedtlsAead final : public Aead {
 public:
  explicit MbedtlsAead(Cipher cipher = Cipher::chacha20_poly1305) : cipher_(cipher) {}

  Cipher cipher() const override { return cipher_; }
  Secret derive(const Secret& master, base::Bytes salt, base::Bytes info) override;
  void seal(const Secret& key, const Nonce& nonce, base::Bytes header, base::Bytes plaintext,
            std::span<std::byte> sealed) override;
  [[nodiscard]] bool open(const Secret& key, const Nonce& nonce, base::Bytes header,
                          base::Bytes sealed, std::span<std::byte> plaintext) override;

 private:
  Cipher cipher_;
};

// The same ciphers by OpenSSL's libcrypto, which knows more of the processor's instructions. It is
// looked for when the program starts: without it mbedTLS does all. The bytes are the same.

// Null if there is no libcrypto of a known version, or if its configuration forbids the cipher.
std::unique_ptr<Aead> create_openssl_aead(Cipher cipher);

// Whichever is faster on this machine, by a trial that takes about a millisecond.
std::unique_ptr<Aead> create_fastest_aead(Cipher cipher);

// AES-256-GCM, if this machine is clearly faster with it than `aead` is; else null.
std::unique_ptr<Aead> create_faster_aead(Aead& aead);

// A test that each daemon makes of its cryptography before it opens a socket: a library that lets a
// bad tag pass must not guard a cluster.

// What is wrong, if anything: the cipher's published known answer is not met, a bad tag is
// accepted, or keys of different purposes are equal.
base::Result<void, std::string> self_test(Aead& aead);

}  // namespace evs::net
