// Finds the names behind node ids and UIDs. The cluster stores no user names, so the name of a user
// on another machine is only a guess, and is always marked as one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "liblock/client/holders.h"
#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

// Returns an empty string if the node has no name.
std::string name_in(const protocol::Names& names, protocol::NodeId node);

// Who runs a program, and where. Each name is empty if it is unknown or does not apply.
struct Identity {
  std::string node_name{};
  std::string agent{};   // It includes the agent's instance, if there is one.
  std::string caller{};  // The caller of the HTTP API.
  std::string user{};
  bool user_unverified = false;  // The UID belongs to another machine, and has this name here.

  bool has_user() const { return !user.empty() || !agent.empty() || !caller.empty(); }

  // Returns one word: "alice", "alice(unverified)", "agent:db7", "caller:billing" or "-".
  std::string user_text() const;

  // Appends the known names to a JSON object. An unverified user has a key of its own.
  void add_to(Json& object) const;
};

// A directory serves one report, and is not thread-safe. The default one knows no nodes or users.
class Directory {
 public:
  using FindUser = std::string (*)(std::uint32_t uid);

  Directory() = default;

  // `local` is this machine's node, or 0 on an agent.
  Directory(protocol::Names nodes, protocol::NodeId local, FindUser find_user)
      : nodes_(std::move(nodes)), local_(local), find_user_(find_user) {}

  const protocol::Names& nodes() const { return nodes_; }

  // `command` is the text of the program's session.
  Identity identify(protocol::NodeId node, std::uint32_t uid, const std::string& command) const;

  // Takes a lock or an event. The entries that a daemon puts into the table have no user.
  Identity identify(const auto& lock) const {
    if (holder_kind(lock) == HolderKind::daemon) return {name_in(nodes_, lock.node)};
    return identify(lock.node, lock.uid, lock.command);
  }

 private:
  // The cache of user names is emptied when it reaches this size.
  static constexpr std::size_t kUsersMax = 4096;

  protocol::Names nodes_;
  protocol::NodeId local_{};
  FindUser find_user_ = nullptr;
  mutable std::map<std::uint32_t, std::string> users_;
};

// Asks this machine's user database, which may block. The result is empty for an unknown UID.
std::string local_user_name(std::uint32_t uid);

// These return "2 (beta)", or "2" if the node has no name.
std::string id_and_name(protocol::NodeId node, const std::string& name);
std::string id_and_name(protocol::NodeId node, const protocol::Names& names);

// Returns where a program runs: "node 2 (beta)" or "agent db7".
std::string machine_text(protocol::NodeId node, const Identity& identity);

// Returns the printable text of a session, without the agent that machine_text() has named.
std::string program_text(const std::string& command, const Identity& identity);

bool is_through_agent(const protocol::Status& status);

}  // namespace liblock::reports
