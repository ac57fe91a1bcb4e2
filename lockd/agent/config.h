// The configuration of an agent. "lockctl setup agent" writes it as a single file that contains
// everything the machine needs, including its private key.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "lockd/agent/state_file.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/tls/authority.h"
#include "lockd/shell/tls/tls.h"

namespace lockd {

constexpr const char* kDefaultAgentConfig = "/etc/lockd/agent.toml";

struct AgentConfig {
  std::string source;  // The file.
  std::string name;
  std::string instance;            // From LOCKD_AGENT_INSTANCE. It can be empty.
  std::vector<std::string> nodes;  // IP addresses or host names, with a TCP port.
  std::string socket;
  unsigned socket_mode = 0660;
  Identity identity;
  std::string state_file;  // If this is empty, the agent keeps nothing.
  LogLevel log_level = LogLevel::info;
  LogFormat log_format = LogFormat::text;
};

// Reports all errors together, one per line, each with file:line:column, the key and the expected
// value. The file must be accessible only to its owner.
base::Result<AgentConfig, std::string> load_agent_config(const std::string& path);

// Returns the identity with a renewed certificate. Fails unless the certificate is the same one
// with a later expiry date, and is valid at `now`.
base::Result<std::shared_ptr<const TlsIdentity>, std::string> renewed_identity(
    Identity identity, const Subject& current, const std::string& certificate, std::int64_t now);

// What an agent starts with: its state, and the newest certificate that it can use.
struct AgentStart {
  AgentState state;
  std::shared_ptr<const TlsIdentity> identity;
};
AgentStart start_of(const AgentConfig& config);

// Returns advice if the certificate has expired or expires soon, and otherwise an empty string.
// Times are seconds since 1970.
std::string advice_on_end(const Subject& subject, std::int64_t now);

}  // namespace lockd
