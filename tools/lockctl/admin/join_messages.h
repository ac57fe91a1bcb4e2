// Parses the messages of the join protocol (wire.md, "Joining") and stored invitations. These
// functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "liblock/reports/columns.h"
#include "tools/lockctl/admin/invitations.h"

namespace tools::lockctl {

struct JoinOffer {
  Invitation::Kind kind = Invitation::Kind::node;
  std::string uuid;
  std::uint32_t node = 0;
  std::string agent;
  std::map<std::string, std::vector<std::string>> members;  // The addresses of each node id.
  std::string cluster{};                                    // Its name.
};

struct JoinRequest {
  bool is_unneeded = false;
  std::string public_key;              // Only an agent sends this.
  std::vector<std::string> addresses;  // This and the next field are read only for a new node.
  std::uint32_t former_id = 0;
};

struct JoinAgentFiles {
  std::vector<std::string> nodes;
  std::string certificate;
  std::string authority;
};

struct JoinNodeFiles {
  std::uint32_t node = 0;
  std::string config;
  std::string key;
  std::string authority;  // This and the next field are empty unless the node admits agents.
  std::string listen;
};

// Returns nothing if the text is malformed. It does not check whether the token has expired.
std::optional<Invitation> parse_invitation(const std::string& text);

// Returns nothing unless the text is a JSON object.
std::optional<Json> parse_join_message(const std::string& text);

// These throw Json::exception if a field is missing or has the wrong type.
std::optional<Failure> read_join_refusal(const Json& message);
JoinOffer read_join_offer(const Json& message);
JoinRequest read_join_request(const Json& message, Invitation::Kind kind);
JoinAgentFiles read_agent_files(const Json& message);
JoinNodeFiles read_node_files(const Json& message);

}  // namespace tools::lockctl
