#include "liblock/reports/directory.h"

#include <pwd.h>

#include <algorithm>
#include <vector>

#include "base/callers.h"
#include "base/session_text.h"
#include "liblock/reports/name.h"

namespace liblock::reports {

std::string Identity::user_text() const {
  if (!agent.empty()) return "agent:" + printable(agent);
  if (!caller.empty()) return std::string(base::kCallerPrefix) + printable(caller);
  if (user.empty()) return "-";
  return printable(user) + (user_unverified ? "(unverified)" : "");
}

void Identity::add_to(Json& object) const {
  if (!node_name.empty()) object["node_name"] = text(node_name);
  if (!agent.empty()) {
    const base::AgentAndInstance parts = base::parse_owner(agent);
    object["agent"] = text(std::string(parts.agent));
    if (parts.instance) object["agent_instance"] = text(std::string(*parts.instance));
  }
  if (!caller.empty()) object["caller"] = text(caller);
  if (!user.empty()) object[user_unverified ? "unverified_user" : "user"] = text(user);
}

Identity Directory::identify(protocol::NodeId node, std::uint32_t uid,
                             const std::string& command) const {
  Identity identity{name_in(nodes_, node)};
  // The daemon writes the prefix of such a session, so a program's label cannot imitate it.
  if (uid >= base::kFirstUidOfAgents) {
    const base::SessionText parts = base::parse_remote_session_text(command);
    if (parts.caller) {
      identity.caller = *parts.caller;
    } else {
      identity.agent = parts.owner;
    }
  } else if (find_user_ != nullptr && node != protocol::NodeId{}) {
    if (users_.size() == kUsersMax) users_.clear();
    const auto [cached, is_new] = users_.try_emplace(uid);
    if (is_new) cached->second = find_user_(uid);
    identity.user = cached->second;
    identity.user_unverified = node != local_ && uid != 0;
  }
  return identity;
}

std::string local_user_name(std::uint32_t uid) {
  if (uid == 0) return "root";
  constexpr std::size_t kAccountBytesMax = 16384;
  std::vector<char> buffer(kAccountBytesMax);
  passwd account{};
  passwd* found = nullptr;
  const int error = getpwuid_r(uid, &account, buffer.data(), buffer.size(), &found);
  return error == 0 && found != nullptr ? found->pw_name : "";
}

std::string name_in(const protocol::Names& names, protocol::NodeId node) {
  const auto found = std::ranges::find(names.names, node, &protocol::NodeName::node);
  return found == names.names.end() ? std::string() : found->name;
}

std::string id_and_name(protocol::NodeId node, const std::string& name) {
  return base::to_string(node) + (name.empty() ? "" : " (" + printable(name) + ")");
}

std::string id_and_name(protocol::NodeId node, const protocol::Names& names) {
  return id_and_name(node, name_in(names, node));
}

std::string machine_text(protocol::NodeId node, const Identity& identity) {
  return identity.agent.empty() ? "node " + id_and_name(node, identity.node_name)
                                : "agent " + printable(identity.agent);
}

std::string program_text(const std::string& command, const Identity& identity) {
  return printable(
      identity.agent.empty() ? command : base::label_of_session(base::kFirstUidOfAgents, command));
}

bool is_through_agent(const protocol::Status& status) {
  return std::ranges::contains(status.counters, "asked_through_agent", &protocol::Counter::name);
}

}  // namespace liblock::reports
