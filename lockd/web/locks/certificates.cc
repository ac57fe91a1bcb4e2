#include "lockd/web/locks/certificates.h"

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

CallerCertificates::CallerCertificates(const std::string& read_authority) {
  CHECK(gnutls_x509_trust_list_init(&readers_, 0) == 0);
  std::string pem = read_authority;
  const gnutls_datum_t text{reinterpret_cast<unsigned char*>(pem.data()),
                            static_cast<unsigned>(pem.size())};
  if (!pem.empty())
    gnutls_x509_trust_list_add_trust_mem(readers_, &text, nullptr, GNUTLS_X509_FMT_PEM, 0, 0);
}

CallerCertificates::~CallerCertificates() {
  gnutls_x509_trust_list_deinit(readers_, 1);
}

std::optional<CertifiedName> CallerCertificates::identify(MHD_Connection* connection) const {
  if (!is_certified(connection)) return std::nullopt;
  PeerChain chain(static_cast<gnutls_session_t>(
      MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session));
  if (!chain.is_valid || chain.certificates.empty()) return std::nullopt;
  unsigned status = 0;
  const int error = gnutls_x509_trust_list_verify_crt(
      readers_, chain.certificates.data(), static_cast<unsigned>(chain.certificates.size()), 0,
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
