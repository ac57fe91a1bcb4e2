// TLS with a library that does not call the function which checks the other end's name and role.
#include <doctest/doctest.h>
#include <mbedtls/ssl.h>

#include <cstdint>
#include <ctime>

#include "lockd/shell/tls/authority.h"
#include "lockd/shell/tls/tls.h"
#include "tests/unit/has.h"

namespace {

using VerifyCallback = int (*)(void*, mbedtls_x509_crt*, int, std::uint32_t*);

bool drop_next_verify_callback = false;

}  // namespace

// The linker option --wrap sends the program's calls of mbedtls_ssl_set_verify here.
extern "C" void __real_mbedtls_ssl_set_verify(mbedtls_ssl_context*, VerifyCallback, void*);
extern "C" void __wrap_mbedtls_ssl_set_verify(mbedtls_ssl_context* ssl, VerifyCallback callback,
                                              void* argument) {
  if (!drop_next_verify_callback) __real_mbedtls_ssl_set_verify(ssl, callback, argument);
  drop_next_verify_callback = false;
}

namespace lockd {
namespace {

TEST_CASE("an end accepts nobody if mbedTLS skips the verify callback") {
  const Authority authority = *Authority::create("demo");
  const auto identity = [&authority](Role role) {
    return *TlsIdentity::create(*authority.issue(role, "1", std::time(nullptr), 1), role);
  };
  const auto pass = [](Tls& from, Tls& to) {
    const std::size_t size = from.unsent().size();
    to.receive(from.unsent());
    from.sent(size);
    CHECK(to.read().empty());
    return size > 0;
  };
  for (const Role role : {Role::node, Role::agent}) {
    Tls other(identity(role == Role::node ? Role::agent : Role::node));
    drop_next_verify_callback = true;
    Tls affected(identity(role));
    while (pass(other, affected) || pass(affected, other)) {
    }
    CHECK(!affected.peer());
    REQUIRE(affected.failure());
    CHECK_MESSAGE(has(*affected.failure(), "install a newer mbedTLS"), *affected.failure());
  }
}

}  // namespace
}  // namespace lockd
