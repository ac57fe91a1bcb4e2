// A node's address as written in configuration files: an IP address or host name, and a UDP port.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace base {

struct Address {
  std::string host;  // Without brackets.
  std::uint16_t port = 0;

  bool is_name() const;

  friend bool operator==(const Address&, const Address&) = default;
};

std::string to_string(const Address& address);

// None if it is not "192.0.2.1:5500", "[2001:db8::1]:5500" or "node2.example:5500".
std::optional<Address> parse_address(std::string_view text);

}  // namespace base
