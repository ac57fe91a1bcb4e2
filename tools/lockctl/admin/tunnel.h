// An encrypted connection from lockctl to the daemon of any member, through the local daemon and
// the ring. lockd/admin/tunnels.h is the daemons' part.
#pragma once

#include <chrono>
#include <cstdint>
#include <list>
#include <string>

#include "liblock/reports/query.h"
#include "lockd/admin/operations.h"
#include "lockd/shell/tls/psk_tls.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

class Tunnel {
 public:
  // `query` must outlive the tunnel. `timeout` applies to each exchange with the node.
  Tunnel(Query& query, protocol::NodeId node,
         std::chrono::seconds timeout = std::chrono::seconds(60));
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  // If another command has a tunnel to the node, waits for it to close: until the time-out if
  // `waits` is set, and otherwise only long enough for `lockctl doctor` to finish there.
  base::Result<void, Failure> open(bool waits);
  base::Result<void, Failure> execute(const lockd::AdminOperation& operation);

  // As of the last operation.
  const lockd::AdminReply& state() const { return state_; }
  protocol::NodeId node() const { return node_; }
  std::string name() const { return "node " + base::to_string(node_); }

 private:
  base::Result<void, Failure> exchange(bool waits);

  Query& query_;
  protocol::NodeId node_;
  std::chrono::seconds timeout_;
  std::uint64_t id_ = 0;
  std::uint32_t step_ = 0;
  lockd::PskTls tls_{lockd::kTunnelIdentity, lockd::kTunnelKey};
  lockd::AdminReply state_;
};

// Whether the local daemon lets this user open tunnels.
bool may_open_tunnels(Query& query);

// Fails unless all members are reachable. While the tunnels are open, no other command can change a
// secret on any member.
base::Result<std::list<Tunnel>, Failure> open_tunnels(Query& query, const MemberList& members,
                                                      bool waits);

// Makes every node in the ring log this action.
void announce(Query& query, const std::string& action);

}  // namespace tools::lockctl
