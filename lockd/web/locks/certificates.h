// Identifies callers by their client certificates.
#pragma once

#include <ctime>
#include <optional>
#include <string>

#include "lockd/web/tls_connection.h"

namespace lockd::web {

struct CertifiedName {
  std::string name;
  std::time_t expires = 0;
};

// Returns the common name if the callers' CA has signed the client's certificate. A certificate
// that the readers' CA accepts names nobody, even if the two CAs are related.
std::optional<CertifiedName> identify_caller(TlsConnection& connection);

}  // namespace lockd::web
