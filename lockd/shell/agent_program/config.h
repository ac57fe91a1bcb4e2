// The configuration of an agent, which "lockctl setup agent" writes: one file with all that the
// machine needs, its key included.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "lockd/shell/agent_program/state_file.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/tls/authority.h"
#include "lockd/shell/tls/tls.h"

namespace lockd {

constexpr const char* kDefaultAgentConfig = "/etc/lockd/agent.toml";

struct AgentConfig {
  std::string source;  // The file.
  std::string name;
  std::vector<std::string> nodes;  // Where they let agents in: numbers or names, with a TCP port.
  std::string socket;
  unsigned socket_mode = 0660;
  Identity identity;
  std::string state_file;  // If this is empty, the agent keeps nothing.
  LogLevel log_level = LogLevel::info;
  LogFormat log_format = LogFormat::text;
};

// All errors at once, one a line, each with file:line:column, the key and what it should be. Nobody
// but its owner may use the file.
base::Result<AgentConfig, std::string> load_agent_config(const std::string& path);

// The identity with a renewed certificate. That fails unless the certificate is the same one with a
// later end, and is valid `now`.
base::Result<std::shared_ptr<const TlsIdentity>, std::string> renewed_identity(
    Identity identity, const Subject& current, const std::string& certificate, std::int64_t now);

// What an agent starts with: its state, and the newest certificate that it can use.
struct AgentStart {
  AgentState state;
  std::shared_ptr<const TlsIdentity> identity;
};
AgentStart start_of(const AgentConfig& config);

// What to do about a certificate that has ended, or ends soon; empty: nothing. Times are seconds
// since 1970.
std::string advice_on_end(const Subject& subject, std::int64_t now);

}  // namespace lockd
