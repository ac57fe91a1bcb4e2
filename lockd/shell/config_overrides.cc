#include "lockd/shell/config_overrides.h"

#include <unistd.h>

#include <array>
#include <charconv>
#include <climits>
#include <cstdint>
#include <cstdlib>
#include <string_view>

#include "evs/net/address.h"
#include "lockd/shell/config_table.h"

namespace lockd {

namespace {

std::string override_text(const char* variable) {
  const char* value = std::getenv(variable);
  return value == nullptr ? "" : value;
}

std::string override_error(const char* flag, const char* variable, const std::string& form) {
  return std::string(flag) + " or " + variable + " is \"" + shown(override_text(variable)) +
         "\"; it must be " + form;
}

std::optional<base::NodeId> parse_node_id(const std::string& text) {
  std::uint32_t id = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, id);
  if (error != std::errc{} || stop != end || id == 0) return std::nullopt;
  return base::NodeId{id};
}

}  // namespace

base::Result<ConfigOverrides, std::string> overrides_from_environment() {
  ConfigOverrides overrides;
  if (const std::string text = override_text(kNodeIdVariable); !text.empty()) {
    overrides.node_id = parse_node_id(text);
    if (!overrides.node_id) {
      return base::error(
          override_error("--node-id", kNodeIdVariable, "a whole number from 1 to 4294967295"));
    }
  }
  if (const std::string text = override_text(kAdvertiseVariable); !text.empty()) {
    overrides.advertise = base::parse_address(text);
    if (!overrides.advertise) {
      return base::error(override_error(
          "--advertise", kAdvertiseVariable,
          "an IP address or a host name with a UDP port, such as \"node2.example:5500\""));
    }
  }
  if (const std::string text = override_text(kBindVariable); !text.empty()) {
    if (!evs::net::Address::parse(text)) {
      return base::error(override_error("--bind", kBindVariable, kBindForm));
    }
    overrides.bind = text;
  }
  std::array<char, HOST_NAME_MAX + 1> name{};
  if (gethostname(name.data(), name.size()) == 0) overrides.host_name = name.data();
  return overrides;
}

bool is_same_host(const std::string& one, const std::string& other) {
  const std::string_view shorter = one.size() < other.size() ? one : other;
  const std::string_view longer = one.size() < other.size() ? other : one;
  return !shorter.empty() && base::is_same_node_name(shorter, longer.substr(0, shorter.size())) &&
         (longer.size() == shorter.size() || longer[shorter.size()] == '.');
}

}  // namespace lockd
