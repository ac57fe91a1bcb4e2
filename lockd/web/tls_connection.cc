#include "lockd/web/tls_connection.h"

#include <gnutls/x509.h>

#include <string>
#include <utility>

#include "base/check.h"

namespace lockd::web {

TlsConnection::TlsConnection(gnutls_session_t session, const CurrentCredentials& source,
                             Audience audience)
    : session_(session), source_(&source), audience_(audience), original_(source.get()) {
  use(original_);
  if (!original_->texts().authority(audience).empty())
    gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
}

bool TlsConnection::verify_client() {
  use(source_->get());
  unsigned status = 0;
  std::string client = GNUTLS_KP_TLS_WWW_CLIENT;
  gnutls_typed_vdata_st purpose{GNUTLS_DT_KEY_PURPOSE_OID,
                                reinterpret_cast<unsigned char*>(client.data()), 0};
  return gnutls_certificate_verify_peers(session_, &purpose, 1, &status) == GNUTLS_E_SUCCESS &&
         status == 0;
}

void TlsConnection::use(TlsCredentials::Pointer credentials) {
  if (credentials == latest_) return;
  CHECK(gnutls_credentials_set(session_, GNUTLS_CRD_CERTIFICATE, credentials->handle(audience_)) ==
        0);
  latest_ = std::move(credentials);
}

}  // namespace lockd::web
