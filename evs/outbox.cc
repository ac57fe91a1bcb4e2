#include "evs/outbox.h"

#include <utility>

namespace evs {

void Outbox::send_to(const Processor& processor, Buffer datagram) {
  if (processor == self_) {
    loopback_.push_back(std::move(datagram));
  } else {
    transmits_.push_back({config_.mask_of(processor.node), std::move(datagram)});
  }
}

std::optional<Transmit> Outbox::poll_transmit() {
  if (transmits_.empty()) return std::nullopt;
  Transmit next = std::move(transmits_.front());
  transmits_.pop_front();
  return next;
}

void Outbox::send_to_ring(const Ring& ring, Buffer datagram) {
  send_to_nodes(config_.mask_of(ring.members), std::move(datagram));
}

void Outbox::send_to_members(const Ring& ring, MemberMask members, Buffer datagram) {
  NodeMask nodes = 0;
  for (std::size_t i = 0; i < ring.size(); ++i) {
    if ((members & bit(i)) != 0) nodes |= config_.mask_of(ring.members[i].node);
  }
  send_to_nodes(nodes, std::move(datagram));
}

void Outbox::send_to_configured(Buffer datagram) {
  send_to_nodes(all_of(config_.nodes.size()), std::move(datagram));
}

void Outbox::send_to_nodes(NodeMask nodes, Buffer datagram) {
  nodes &= ~config_.mask_of(self_.node);
  if (nodes != 0) transmits_.push_back({nodes, std::move(datagram)});
}

std::optional<Buffer> Outbox::poll_loopback() {
  if (loopback_.empty()) return std::nullopt;
  Buffer next = std::move(loopback_.front());
  loopback_.pop_front();
  return next;
}

void Outbox::renumber(const std::vector<base::NodeId>& nodes) {
  for (Transmit& waiting : transmits_) {
    waiting.to = renumbered(waiting.to, config_.nodes, nodes);
  }
  std::erase_if(transmits_, [](const Transmit& waiting) { return waiting.to == 0; });
}

}  // namespace evs
