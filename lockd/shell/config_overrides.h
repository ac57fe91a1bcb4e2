// The settings that differ between nodes that share one configuration file. They come from the
// environment and the host name; lockd/shell/config.h applies them.
#pragma once

#include <optional>
#include <string>

#include "base/address.h"
#include "base/ids.h"
#include "base/result.h"

namespace lockd {

constexpr const char* kNodeIdVariable = "LOCKD_NODE_ID";
constexpr const char* kAdvertiseVariable = "LOCKD_ADVERTISE";
constexpr const char* kBindVariable = "LOCKD_BIND";

constexpr const char* kBindForm =
    "an IP address of this machine with a UDP port, such as \"0.0.0.0:5500\" or \"[::]:5500\"";

struct ConfigOverrides {
  std::optional<base::NodeId> node_id;
  std::optional<base::Address> advertise;  // Replaces the addresses of this node's own entry.
  std::optional<std::string> bind;
  std::string host_name;  // Selects the node's entry if nothing gives an id.
};

// An empty variable counts as not set. The error names the variable and the form of its value.
base::Result<ConfigOverrides, std::string> overrides_from_environment();

// Whether the two are equal, or one is the other followed by a domain. Case does not matter.
bool is_same_host(const std::string& one, const std::string& other);

}  // namespace lockd
