#include "base/address.h"

#include <doctest/doctest.h>

namespace base {
namespace {

TEST_CASE("a host name may end with a dot") {
  const auto address = parse_address("node2.example.:5500");
  REQUIRE(address.has_value());
  CHECK(address->is_name());
  CHECK(to_string(*address) == "node2.example.:5500");
  for (const char* text : {".:5500", "node2..:5500", "192.0.2.1.:5500"}) {
    CHECK_MESSAGE(!parse_address(text).has_value(), text);
  }
}

TEST_CASE("a link-local address may name its interface") {
  const auto address = parse_address("[fe80::1%eth0.7]:5500");
  REQUIRE(address.has_value());
  CHECK_FALSE(address->is_name());
  CHECK(to_string(*address) == "[fe80::1%eth0.7]:5500");
  for (const char* text : {"[fe80::1%]:5500", "[2001:db8::1%eth0]:5500", "fe80::1%eth0:5500",
                           "[fe80::1%a\"b]:5500", "[fe80::1%name-that-is-too-long]:5500"}) {
    CHECK_MESSAGE(!parse_address(text).has_value(), text);
  }
}

TEST_CASE("an address with a null character anywhere is refused") {
  for (const std::string text :
       {"192.0.2.1:5500", "[::1]:5500", "[fe80::1%eth0]:5500", "node2:5500"}) {
    for (std::size_t at = 0; at <= text.size(); ++at) {
      CHECK_MESSAGE(!parse_address(std::string(text).insert(at, 1, '\0')).has_value(), text, " at ",
                    at);
    }
  }
}

}  // namespace
}  // namespace base
