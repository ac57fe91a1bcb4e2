// Offers the input as a handshake, a session ticket and a certificate. mbedTLS does most of the
// parsing, but calls our code for identities, tickets and subjects.
#include "lockd/shell/tls/tls.h"
#include "lockd/shell/tls/psk_tls.h"
#include "lockd/shell/tls/session_tickets.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::tls {

namespace {

std::shared_ptr<const lockd::TlsIdentity> node_identity() {
  const auto authority = lockd::Authority::create("fuzz").value();
  return lockd::TlsIdentity::create(authority.issue_for_node("1").value(), lockd::Role::node,
                                    authority.pem())
      .value();
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  const base::Bytes bytes = bytes_of(data, size);

  static const auto identity = node_identity();
  lockd::Tls node(identity);
  node.receive(bytes);
  require(!node.read_hello() || !node.handshake(), "nobody is admitted without a certificate");

  lockd::PskTls member([](const std::string&) { return std::optional(std::string(32, 'k')); });
  member.receive(view_of(bytes));
  require(!member.is_established() && !member.take_message(), "nobody joins without the key");

  static const lockd::SessionTickets tickets("secret");
  require(!tickets.open(bytes), "a forged ticket is refused");

  const auto subject = lockd::subject_of(base::text_of(bytes));
  require(subject || !subject.error().empty(), "a certificate is refused with a reason");
  const auto authority = lockd::Authority::read(base::text_of(bytes));
  require(authority || !authority.error().empty(), "an authority is refused with a reason");
}

}  // namespace fuzz::tls
