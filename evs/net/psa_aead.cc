// MbedtlsAead for mbedTLS 4, which has only the PSA interface. mbedtls_aead.cc serves older
// versions.
#include <mbedtls/version.h>

#if MBEDTLS_VERSION_MAJOR >= 4

#include <psa/crypto.h>

#include <cstdint>
#include <mutex>

#include "base/check.h"
#include "evs/net/aead.h"
#include "evs/net/psa_lock.h"

namespace evs::net {
namespace {

const std::uint8_t* psa_input(base::Bytes bytes) {
  return reinterpret_cast<const std::uint8_t*>(bytes.data());
}

std::uint8_t* psa_output(std::span<std::byte> bytes) {
  return reinterpret_cast<std::uint8_t*>(bytes.data());
}

std::unique_lock<std::recursive_mutex> use_psa() {
  auto lock = lock_psa();
  CHECK(psa_crypto_init() == PSA_SUCCESS);
  return lock;
}

// The store holds a key only while one datagram is processed. Destroying the key wipes it.
class PsaKey {
 public:
  PsaKey(Cipher cipher, const Secret& key)
      : algorithm_(cipher == Cipher::aes_256_gcm ? PSA_ALG_GCM : PSA_ALG_CHACHA20_POLY1305) {
    psa_key_attributes_t attributes = psa_key_attributes_init();
    psa_set_key_type(&attributes,
                     cipher == Cipher::aes_256_gcm ? PSA_KEY_TYPE_AES : PSA_KEY_TYPE_CHACHA20);
    psa_set_key_algorithm(&attributes, algorithm_);
    psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_ENCRYPT | PSA_KEY_USAGE_DECRYPT);
    CHECK(psa_import_key(&attributes, psa_input(key.view()), kKeyBytes, &id_) == PSA_SUCCESS);
  }
  ~PsaKey() { psa_destroy_key(id_); }
  PsaKey(const PsaKey&) = delete;
  PsaKey& operator=(const PsaKey&) = delete;

  // `operation` is psa_aead_encrypt or psa_aead_decrypt. Returns true if it has filled `to`.
  bool apply(decltype(&psa_aead_encrypt) operation, const Nonce& nonce, base::Bytes header,
             base::Bytes from, std::span<std::byte> to) const {
    std::size_t written = 0;
    const psa_status_t status =
        operation(id_, algorithm_, psa_input(nonce), nonce.size(), psa_input(header), header.size(),
                  psa_input(from), from.size(), psa_output(to), to.size(), &written);
    return status == PSA_SUCCESS && written == to.size();
  }

 private:
  std::unique_lock<std::recursive_mutex> lock_ = use_psa();
  psa_algorithm_t algorithm_;
  mbedtls_svc_key_id_t id_{};
};

}  // namespace

Secret MbedtlsAead::derive(const Secret& master, base::Bytes salt, base::Bytes info) {
  const auto lock = use_psa();
  psa_key_derivation_operation_t hkdf = psa_key_derivation_operation_init();
  const auto input = [&hkdf](psa_key_derivation_step_t step, base::Bytes bytes) {
    return psa_key_derivation_input_bytes(&hkdf, step, psa_input(bytes), bytes.size());
  };
  CHECK(psa_key_derivation_setup(&hkdf, PSA_ALG_HKDF(PSA_ALG_SHA_256)) == PSA_SUCCESS);
  CHECK(input(PSA_KEY_DERIVATION_INPUT_SALT, salt) == PSA_SUCCESS);
  CHECK(input(PSA_KEY_DERIVATION_INPUT_SECRET, master.view()) == PSA_SUCCESS);
  CHECK(input(PSA_KEY_DERIVATION_INPUT_INFO, info) == PSA_SUCCESS);
  Secret derived;
  CHECK(psa_key_derivation_output_bytes(&hkdf, psa_output(derived.bytes()), kKeyBytes) ==
        PSA_SUCCESS);
  psa_key_derivation_abort(&hkdf);
  return derived;
}

void MbedtlsAead::seal(const Secret& key, const Nonce& nonce, base::Bytes header,
                       base::Bytes plaintext, std::span<std::byte> sealed) {
  CHECK(sealed.size() == plaintext.size() + kTagBytes);
  CHECK(PsaKey(cipher_, key).apply(psa_aead_encrypt, nonce, header, plaintext, sealed));
}

bool MbedtlsAead::open(const Secret& key, const Nonce& nonce, base::Bytes header,
                       base::Bytes sealed, std::span<std::byte> plaintext) {
  CHECK(sealed.size() == plaintext.size() + kTagBytes);
  return PsaKey(cipher_, key).apply(psa_aead_decrypt, nonce, header, sealed, plaintext);
}

}  // namespace evs::net

#endif
