// The datagrams that a ring member has yet to send, also those that a ring of one sends to itself.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "evs/node.h"
#include "evs/ring.h"

namespace evs {

class Outbox {
 public:
  Outbox(const Config& config, const Processor& self) : config_(config), self_(self) {}

  void send_to(const Processor& processor, Buffer datagram);

  // These leave out this member.
  void send_to_ring(const Ring& ring, Buffer datagram);
  void send_to_members(const Ring& ring, MemberMask members, Buffer datagram);
  void send_to_configured(Buffer datagram);
  void send_to_nodes(NodeMask nodes, Buffer datagram);

  std::optional<Transmit> poll_transmit();
  std::optional<Buffer> poll_loopback();
  void clear_loopback() { loopback_.clear(); }

  // Call this before the configured nodes change.
  void renumber(const std::vector<base::NodeId>& nodes);

 private:
  const Config& config_;
  Processor self_;
  std::deque<Transmit> transmits_;
  std::deque<Buffer> loopback_;
};

}  // namespace evs
