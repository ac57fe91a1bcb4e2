// The operations on keys and certificates that differ between versions 2, 3 and 4 of mbedTLS. A
// function that returns an int returns 0, or an error code of mbedTLS.
#pragma once

#include <mbedtls/pk.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>
#include <unistd.h>

#if MBEDTLS_VERSION_MAJOR >= 3
#include <psa/crypto.h>
#endif

#include <algorithm>
#include <cstddef>
#include <string>

namespace lockd {

// Call this before any other mbedTLS function. Further calls do nothing.
inline int start_mbedtls() {
#if MBEDTLS_VERSION_MAJOR >= 3
  return psa_crypto_init();
#else
  return 0;
#endif
}

// Gets random bytes from the operating system.
inline int draw_bytes(void*, unsigned char* out, std::size_t size) {
  constexpr std::size_t kAtOnce = 256;
  for (std::size_t at = 0; at < size; at += kAtOnce) {
    if (getentropy(out + at, std::min(kAtOnce, size - at)) != 0)
      return MBEDTLS_ERR_PK_BAD_INPUT_DATA;
  }
  return 0;
}

// The result includes the terminating NUL that mbedTLS requires.
inline const unsigned char* as_pem(const std::string& text) {
  return reinterpret_cast<const unsigned char*>(text.c_str());
}

inline int parse_key(mbedtls_pk_context& key, const std::string& text) {
#if MBEDTLS_VERSION_MAJOR == 3
  return mbedtls_pk_parse_key(&key, as_pem(text), text.size() + 1, nullptr, 0, draw_bytes, nullptr);
#else
  return mbedtls_pk_parse_key(&key, as_pem(text), text.size() + 1, nullptr, 0);
#endif
}

// Generates a key on the curve P-256.
inline int generate_key(mbedtls_pk_context& key) {
#if MBEDTLS_VERSION_MAJOR >= 4
  psa_key_attributes_t attributes = psa_key_attributes_init();
  psa_set_key_type(&attributes, PSA_KEY_TYPE_ECC_KEY_PAIR(PSA_ECC_FAMILY_SECP_R1));
  psa_set_key_bits(&attributes, 256);
  psa_set_key_usage_flags(&attributes, PSA_KEY_USAGE_EXPORT);
  mbedtls_svc_key_id_t id{};
  if (const int failed = psa_generate_key(&attributes, &id); failed != 0) return failed;
  const int failed = mbedtls_pk_copy_from_psa(id, &key);
  psa_destroy_key(id);
  return failed;
#else
  const int failed = mbedtls_pk_setup(&key, mbedtls_pk_info_from_type(MBEDTLS_PK_ECKEY));
  if (failed != 0) return failed;
  return mbedtls_ecp_gen_key(MBEDTLS_ECP_DP_SECP256R1, mbedtls_pk_ec(key), draw_bytes, nullptr);
#endif
}

// Signs the certificate, and writes it as PEM.
inline int write_certificate(mbedtls_x509write_cert* draft, unsigned char* out, std::size_t size) {
#if MBEDTLS_VERSION_MAJOR >= 4
  return mbedtls_x509write_crt_pem(draft, out, size);
#else
  return mbedtls_x509write_crt_pem(draft, out, size, draw_bytes, nullptr);
#endif
}

inline bool is_pair(const mbedtls_x509_crt& certificate, const mbedtls_pk_context& key) {
#if MBEDTLS_VERSION_MAJOR == 3
  return mbedtls_pk_check_pair(&certificate.pk, &key, draw_bytes, nullptr) == 0;
#else
  return mbedtls_pk_check_pair(&certificate.pk, &key) == 0;
#endif
}

// Whether the certificate may sign other certificates.
inline bool is_authority(const mbedtls_x509_crt& certificate) {
#if MBEDTLS_VERSION_MAJOR >= 3
  return certificate.MBEDTLS_PRIVATE(ca_istrue) != 0;
#else
  return certificate.ca_istrue != 0;
#endif
}

}  // namespace lockd
