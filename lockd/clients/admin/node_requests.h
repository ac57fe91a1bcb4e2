// Authorises requests from cluster managers to stop a daemon. The stop order itself is sent through
// lockd/clients/groups/instances.h.
#pragma once

#include <algorithm>
#include <string>

#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/replica/replica.h"

namespace lockd {

class NodeRequests {
 public:
  // All references must outlive this object.
  NodeRequests(const AccessRules& access, base::Processor self, const Replica& replica,
               Instances& instances, Connections& connections, SessionsStatistics& statistics)
      : access_(access),
        self_(self),
        replica_(replica),
        instances_(instances),
        connections_(connections),
        statistics_(statistics) {}

  void on(Instant now, ConnectionId id, const liblock::protocol::StopNode& wish) {
    const Peer& peer = connections_.find(id)->wire.peer();
    answer(now, id, wish.query, access_.is_owner(peer) ? stop(peer, wish) : Outcome::not_permitted);
  }

 private:
  using Outcome = liblock::protocol::NodeOutcome;

  Outcome stop(const Peer& peer, const liblock::protocol::StopNode& wish) {
    if (wish.node != self_.node && replica_.member_set() == nullptr) return Outcome::too_old;
    std::string reason = owner_of(peer) + " on node " + base::to_string(self_.node);
    if (!wish.reason.empty()) reason += ": " + wish.reason;
    reason.resize(std::min(reason.size(), evs::kStopReasonBytesMax));
    return instances_.order_stop(wish.node, reason) ? Outcome::done : Outcome::not_there;
  }

  void answer(Instant now, ConnectionId id, std::uint32_t query, Outcome outcome) {
    if (outcome == Outcome::not_permitted) ++statistics_.requests_denied;
    connections_.send(now, id, liblock::protocol::NodeAnswer{query, outcome});
  }

  const AccessRules& access_;
  base::Processor self_;
  const Replica& replica_;
  Instances& instances_;
  Connections& connections_;
  SessionsStatistics& statistics_;
};

}  // namespace lockd
