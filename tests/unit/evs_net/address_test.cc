#include <doctest/doctest.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cstdlib>
#include <string>

#include "evs/net/address.h"
#include "tests/unit/has.h"

namespace {

// The adapters to the system: addresses, sockets and alarms.

using evs::net::Address;

TEST_CASE("addresses of both families are read, and written the same") {
  for (const char* text :
       {"127.0.0.1:7001", "192.0.2.255:65535", "[::1]:1", "[2001:db8::1]:7001"}) {
    const auto address = Address::parse(text);
    REQUIRE(address.has_value());
    CHECK(address->to_string() == text);
    CHECK(address->is_ipv6() == (text[0] == '['));
  }
}

TEST_CASE("what is no address is refused, and the text is named") {
  for (const char* text :
       {"", ":", "127.0.0.1", "127.0.0.1:", "127.0.0.1:0", "127.0.0.1:65536", "127.0.0.1:70x",
        "127.0.0.1: 7001", "127.0.0.1:+1", "127.0.0:7001", "localhost:7001", "::1:7001",
        "[127.0.0.1]:7001", "[::1:7001", "[]:7001", "[::1]7001", "127.0.0.1:7001 "}) {
    const auto address = Address::parse(text);
    REQUIRE_FALSE(address.has_value());
    CHECK(address.error().find("\"" + std::string(text) + "\"") != std::string::npos);
  }
}

TEST_CASE("an address with a null character anywhere is refused") {
  for (const std::string text : {"192.0.2.1:7001", "[::1]:7001"}) {
    for (std::size_t at = 0; at <= text.size(); ++at) {
      CHECK_MESSAGE(!Address::parse(std::string(text).insert(at, 1, '\0')).has_value(), text,
                    " at ", at);
    }
  }
}

}  // namespace
