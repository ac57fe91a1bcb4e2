#include "base/address.h"

#include <arpa/inet.h>
#include <net/if.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>

namespace base {
namespace {

constexpr std::size_t kHostNameBytesMax = 253;

bool is_number(int family, const std::string& host) {
  std::array<unsigned char, sizeof(in6_addr)> bits{};
  return inet_pton(family, host.c_str(), bits.data()) == 1;
}

// A link-local address names its interface: fe80::1%eth0.
bool is_ipv6_number(const std::string& host) {
  const std::size_t percent = host.find('%');
  if (percent == std::string::npos) return is_number(AF_INET6, host);
  const std::string_view zone = std::string_view(host).substr(percent + 1);
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
  };
  in6_addr bits{};
  return inet_pton(AF_INET6, host.substr(0, percent).c_str(), &bits) == 1 &&
         IN6_IS_ADDR_LINKLOCAL(&bits) && !zone.empty() && zone.size() < IF_NAMESIZE &&
         std::ranges::all_of(zone, is_plain);
}

bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

// Letters, digits and '-' between dots. What ends in a number is a wrong number and no name.
bool is_host_name(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  if (host.empty() || host.size() > kHostNameBytesMax) return false;
  bool begins = true;
  for (const char c : host) {
    const bool plain = is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
    if (!plain && (begins || (c != '-' && c != '.'))) return false;
    begins = c == '.';
  }
  const std::string_view last = host.substr(host.rfind('.') + 1);
  return !begins && !std::all_of(last.begin(), last.end(), is_digit);
}

}  // namespace

bool Address::is_name() const {
  return !is_number(AF_INET, host) && !is_ipv6_number(host);
}

std::string to_string(const Address& address) {
  const bool v6 = address.host.contains(':');
  return (v6 ? "[" + address.host + "]" : address.host) + ":" + std::to_string(address.port);
}

std::optional<Address> parse_address(std::string_view text) {
  // inet_pton() would ignore everything after a null character.
  if (text.contains('\0')) return std::nullopt;
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0) return std::nullopt;
  const std::string_view digits = text.substr(colon + 1);
  Address address;
  const auto [stop, error] =
      std::from_chars(digits.data(), digits.data() + digits.size(), address.port);
  if (error != std::errc{} || stop != digits.data() + digits.size() || address.port == 0) {
    return std::nullopt;
  }
  std::string_view host = text.substr(0, colon);
  const bool bracketed = host.size() > 2 && host.front() == '[' && host.back() == ']';
  if (bracketed) host = host.substr(1, host.size() - 2);
  address.host = host;
  if (bracketed ? is_ipv6_number(address.host) : is_number(AF_INET, address.host)) return address;
  if (bracketed || !is_host_name(host)) return std::nullopt;
  return address;
}

}  // namespace base
