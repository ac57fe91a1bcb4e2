// Node-local keys that programs write and read. They last until the daemon exits. The daemon
// interprets only the keys with which root grants write access.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

class ProgramKeys {
 public:
  static constexpr std::size_t kMost = 1024;

  // Whether root has granted write access to this user or group, using corosync's key names.
  bool lets_write(const Peer& peer) const {
    return peer.is_local() && (is_one("uidgid.uid." + std::to_string(peer.uid)) ||
                               is_one("uidgid.gid." + std::to_string(peer.gid)));
  }

  liblock::protocol::NodeOutcome change(const liblock::protocol::ChangeKey& wish) {
    using Outcome = liblock::protocol::NodeOutcome;
    if (wish.removed) return keys_.erase(wish.key.name) > 0 ? Outcome::done : Outcome::not_there;
    if (keys_.size() >= kMost && keys_.count(wish.key.name) == 0) return Outcome::too_many;
    keys_.insert_or_assign(wish.key.name, wish.key);
    return Outcome::done;
  }

  std::optional<liblock::protocol::Key> find(const std::string& name) const {
    const auto found = keys_.find(name);
    return found == keys_.end() ? std::nullopt : std::optional(found->second);
  }

  liblock::protocol::Keys answer(const liblock::protocol::KeysQuery& query) const {
    liblock::protocol::Keys page{query.query, {}};
    auto next = keys_.upper_bound(query.after);
    for (; next != keys_.end() && page.keys.size() < liblock::protocol::kKeysMax; ++next) {
      page.keys.push_back(next->second);
    }
    return page;
  }

 private:
  bool is_one(const std::string& name) const {
    const auto found = keys_.find(name);
    return found != keys_.end() && found->second.value == std::string(1, '\1');
  }

  std::map<std::string, liblock::protocol::Key> keys_;
};

}  // namespace lockd
