// A response for some of this daemon's EVS instances.
#pragma once

#include <variant>
#include <vector>

#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

// EvsDeliveryView and GroupDeliveryView borrow from the ring's message. Refused ends the instance.
struct InstanceNews {
  std::vector<ConnectionId> to;
  std::variant<liblock::protocol::EvsDeliveryView, liblock::protocol::EvsConfiguration,
               liblock::protocol::EvsCredit, liblock::protocol::EvsDelivery,
               liblock::protocol::EvsView, liblock::protocol::EvsSettled,
               liblock::protocol::EvsQuorum, liblock::protocol::GroupDeliveryView,
               liblock::protocol::GroupDelivery, liblock::protocol::GroupReceipt,
               liblock::protocol::GroupView, liblock::protocol::GroupChange,
               liblock::protocol::GrantVerdict, liblock::protocol::Refused>
      response;
};

}  // namespace lockd
