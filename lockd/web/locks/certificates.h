// Identifies callers by their client certificates.
#pragma once

#include <gnutls/x509.h>

#include <ctime>
#include <optional>
#include <string>

#include "lockd/web/http_daemon.h"

namespace lockd::web {

struct CertifiedName {
  std::string name;
  std::time_t expires = 0;
};

class CallerCertificates {
 public:
  // `read_authority` is the PEM of --client-ca, and may be empty.
  explicit CallerCertificates(const std::string& read_authority);
  ~CallerCertificates();
  CallerCertificates(const CallerCertificates&) = delete;
  CallerCertificates& operator=(const CallerCertificates&) = delete;

  // Returns the common name if the listener's authority has signed the client's certificate. A
  // certificate that the authority for reading accepts names nobody, even if the two are related.
  std::optional<CertifiedName> identify(MHD_Connection* connection) const;

 private:
  gnutls_x509_trust_list_t readers_ = nullptr;
};

}  // namespace lockd::web
