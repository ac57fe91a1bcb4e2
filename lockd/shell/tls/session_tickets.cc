#include "lockd/shell/tls/session_tickets.h"

#include <mbedtls/md.h>

#include <algorithm>
#include <span>

#include "base/check.h"
#include "evs/net/aead.h"
#include "lockd/shell/tls/pem_key.h"

namespace lockd {

// A ticket is a random nonce, the encrypted session and a tag.
using evs::net::kNonceBytes;
using evs::net::kTagBytes;

SessionTickets::SessionTickets(std::string_view secret) {
  evs::net::Secret digest;
  CHECK(mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256),
                   reinterpret_cast<const unsigned char*>(secret.data()), secret.size(),
                   reinterpret_cast<unsigned char*>(digest.bytes().data())) == 0);
  key_ = evs::net::MbedtlsAead().derive(digest, base::bytes_of("ringlock"),
                                        base::bytes_of("session tickets of agents"));
}

base::Buffer SessionTickets::seal(base::Bytes session) const {
  evs::net::Nonce nonce{};
  CHECK(draw_bytes(nullptr, reinterpret_cast<unsigned char*>(nonce.data()), nonce.size()) == 0);
  base::Buffer ticket(kNonceBytes + session.size() + kTagBytes);
  std::ranges::copy(nonce, ticket.begin());
  evs::net::MbedtlsAead().seal(key_, nonce, {}, session, std::span(ticket).subspan(kNonceBytes));
  return ticket;
}

std::optional<base::Buffer> SessionTickets::open(base::Bytes ticket) const {
  if (ticket.size() <= kNonceBytes + kTagBytes) return std::nullopt;
  evs::net::Nonce nonce{};
  std::ranges::copy(ticket.first(kNonceBytes), nonce.begin());
  base::Buffer session(ticket.size() - kNonceBytes - kTagBytes);
  if (!evs::net::MbedtlsAead().open(key_, nonce, {}, ticket.subspan(kNonceBytes), session))
    return std::nullopt;
  return session;
}

}  // namespace lockd
