// Encrypts and decrypts the session tickets (RFC 5077) with which agents resume TLS sessions. All
// nodes derive the same key, so a ticket works at every node, and also after a restart.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "base/bytes.h"
#include "evs/net/secret.h"

namespace lockd {

// Only one thread may use it at a time.
class SessionTickets {
 public:
  // `secret` is the text of the authority's file, which has its private key.
  explicit SessionTickets(std::string_view secret);

  base::Buffer seal(base::Bytes session) const;

  // Returns nothing unless seal() made the ticket, with the same secret.
  std::optional<base::Buffer> open(base::Bytes ticket) const;

 private:
  evs::net::Secret key_;
};

}  // namespace lockd
