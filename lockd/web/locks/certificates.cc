#include "lockd/web/locks/certificates.h"

#include <gnutls/x509.h>

#include <array>
#include <span>
#include <vector>

#include "base/callers.h"
#include "base/check.h"

namespace lockd::web {
namespace {

// The certificates that a client has sent, beginning with its own.
struct PeerChain {
  explicit PeerChain(gnutls_session_t session) {
    unsigned count = 0;
    const gnutls_datum_t* sent = gnutls_certificate_get_peers(session, &count);
    for (const gnutls_datum_t& bytes : std::span(sent, count)) {
      CHECK(gnutls_x509_crt_init(&certificates.emplace_back()) == 0);
      is_valid =
          is_valid && gnutls_x509_crt_import(certificates.back(), &bytes, GNUTLS_X509_FMT_DER) == 0;
    }
  }
  ~PeerChain() {
    for (gnutls_x509_crt_t certificate : certificates) gnutls_x509_crt_deinit(certificate);
  }
  PeerChain(const PeerChain&) = delete;
  PeerChain& operator=(const PeerChain&) = delete;

  std::vector<gnutls_x509_crt_t> certificates;
  bool is_valid = true;
};

}  // namespace

std::optional<CertifiedName> identify_caller(TlsConnection& connection) {
  if (!connection.verify_client()) return std::nullopt;
  PeerChain chain(connection.session());
  if (!chain.is_valid || chain.certificates.empty()) return std::nullopt;
  gnutls_x509_trust_list_t readers = nullptr;
  gnutls_certificate_get_trust_list(connection.credentials().handle(Audience::readers), &readers);
  unsigned status = 0;
  const int error = gnutls_x509_trust_list_verify_crt(
      readers, chain.certificates.data(), static_cast<unsigned>(chain.certificates.size()), 0,
      &status, nullptr);
  if (error != 0 || (status & GNUTLS_CERT_SIGNER_NOT_FOUND) == 0) return std::nullopt;

  std::array<char, base::kCallerNameBytesMax + 1> name{};
  std::size_t size = name.size();
  if (gnutls_x509_crt_get_dn_by_oid(chain.certificates.front(), GNUTLS_OID_X520_COMMON_NAME, 0, 0,
                                    name.data(), &size) != 0 ||
      !base::is_caller_name({name.data(), size}))
    return std::nullopt;
  return CertifiedName{{name.data(), size},
                       gnutls_x509_crt_get_expiration_time(chain.certificates.front())};
}

}  // namespace lockd::web
