// The settings that all TLS connections of lockd, its agents and lockctl have in common.
#pragma once

#include <mbedtls/ssl.h>
#include <mbedtls/version.h>

#include <cstdint>

#include "lockd/shell/tls/pem_key.h"

namespace lockd {

// `ciphers` ends with 0, and outlives the configuration. Returns 0, or an error code of mbedTLS.
inline int use_tls_defaults(mbedtls_ssl_config& config, bool is_server, const int* ciphers) {
  const int code = mbedtls_ssl_config_defaults(
      &config, is_server ? MBEDTLS_SSL_IS_SERVER : MBEDTLS_SSL_IS_CLIENT,
      MBEDTLS_SSL_TRANSPORT_STREAM, MBEDTLS_SSL_PRESET_DEFAULT);
  if (code != 0) return code;
#if MBEDTLS_VERSION_NUMBER >= 0x03020000
  // Connections use TLS 1.2, as they do with mbedTLS 2.28. With TLS 1.3, an end whose certificate
  // is refused cannot decrypt the alert that says so.
  mbedtls_ssl_conf_min_tls_version(&config, MBEDTLS_SSL_VERSION_TLS1_2);
  mbedtls_ssl_conf_max_tls_version(&config, MBEDTLS_SSL_VERSION_TLS1_2);
#else
  mbedtls_ssl_conf_min_version(&config, MBEDTLS_SSL_MAJOR_VERSION_3, MBEDTLS_SSL_MINOR_VERSION_3);
#endif
  mbedtls_ssl_conf_ciphersuites(&config, ciphers);

  // mbedTLS would choose the longest curve, which costs several times as much.
#if MBEDTLS_VERSION_MAJOR >= 3
  static constexpr std::uint16_t kCurves[] = {MBEDTLS_SSL_IANA_TLS_GROUP_X25519,
                                              MBEDTLS_SSL_IANA_TLS_GROUP_SECP256R1,
                                              MBEDTLS_SSL_IANA_TLS_GROUP_NONE};
  mbedtls_ssl_conf_groups(&config, kCurves);
#else
  static constexpr mbedtls_ecp_group_id kCurves[] = {MBEDTLS_ECP_DP_CURVE25519,
                                                     MBEDTLS_ECP_DP_SECP256R1, MBEDTLS_ECP_DP_NONE};
  mbedtls_ssl_conf_curves(&config, kCurves);
#endif
#if MBEDTLS_VERSION_MAJOR < 4
  mbedtls_ssl_conf_rng(&config, draw_bytes, nullptr);
#endif
  return 0;
}

}  // namespace lockd
