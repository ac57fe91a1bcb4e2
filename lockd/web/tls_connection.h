// Gives a connection the current credentials, in place of those with which libmicrohttpd started,
// and verifies its client. The object must live until the connection is closed.
#pragma once

#include <gnutls/gnutls.h>

#include "lockd/web/tls_credentials.h"

namespace lockd::web {

class TlsConnection {
 public:
  // The handshake must not have begun.
  TlsConnection(gnutls_session_t session, const CurrentCredentials& source, Audience audience);

  // Whether the client has presented a certificate that the current CA has signed.
  bool verify_client();

  // Whether the files have been reloaded since the last verification.
  bool is_outdated() const { return latest_ != source_->get(); }

  gnutls_session_t session() const { return session_; }
  const TlsCredentials& credentials() const { return *latest_; }

 private:
  void use(TlsCredentials::Pointer credentials);

  gnutls_session_t session_;
  const CurrentCredentials* source_;
  Audience audience_;
  TlsCredentials::Pointer original_;  // The session keeps pointers to its certificate and key.
  TlsCredentials::Pointer latest_;
};

}  // namespace lockd::web
