// An encrypted connection from lockctl to the daemon of any member, through the local daemon and
// the ring. lockd/admin/tunnels.h is the daemons' part.
#pragma once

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
  // `query` must outlive the tunnel.
  Tunnel(Query& query, protocol::NodeId node);
  ~Tunnel();
  Tunnel(const Tunnel&) = delete;
  Tunnel& operator=(const Tunnel&) = delete;

  // If `waits` is set and another command has a tunnel to the node, waits for it to close.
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
  std::uint64_t id_ = 0;
  std::uint32_t step_ = 0;
  lockd::PskTls tls_{lockd::kTunnelIdentity, lockd::kTunnelKey};
  lockd::AdminReply state_;
};

// Fails unless all members are reachable. While the tunnels are open, no other command can change a
// secret on any member.
base::Result<std::list<Tunnel>, Failure> open_tunnels(Query& query, const MemberList& members,
                                                      bool waits);

// Makes every node in the ring log this action. Nothing is logged until all nodes are updated.
void announce(Query& query, const std::string& action);

}  // namespace tools::lockctl
