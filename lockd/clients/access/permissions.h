// Whether a client may make a request. The daemon checks this before it orders the request. Each
// why_ function returns the reason for a refusal, or nothing if the request is allowed.
#pragma once

#include <optional>
#include <string>

#include "liblock/protocol/messages.h"
#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Permissions {
 public:
  Permissions(base::NodeId node, const Replica& replica, const AccessRules& access,
              Connections& connections)
      : node_(node), replica_(replica), access_(access), connections_(connections) {}

  bool adopts_of_another(const SessionSlot& slot, const liblock::protocol::Acquire& acquire) const;
  std::optional<std::string> why_denied(ConnectionId id, const SessionSlot& slot, RequestId request,
                                        const std::string& lockspace,
                                        const std::string& resource) const;
  std::optional<std::string> why_denied(ConnectionId id, const SessionSlot& slot, RequestId request,
                                        const liblock::operations::OnBarrier& on) const;
  std::optional<std::string> why_denied(ConnectionId id, const std::string& lockspace,
                                        const std::string& resource) const;
  std::optional<std::string> why_no_administrator(ConnectionId id, const std::string& lockspace,
                                                  const std::string& resource = {}) const;
  std::optional<std::string> why_no_owner(ConnectionId id) const;

 private:
  std::optional<std::string> lock_refusal(ConnectionId id, const std::string& lockspace,
                                          const std::string& resource) const;
  std::optional<std::string> reported(ConnectionId id, const std::string& lockspace,
                                      const std::string& name,
                                      std::optional<std::string> why) const;

  base::NodeId node_;
  const Replica& replica_;
  const AccessRules& access_;
  Connections& connections_;
};

}  // namespace lockd
