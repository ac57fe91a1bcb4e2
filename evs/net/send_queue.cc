#include "evs/net/send_queue.h"

#include <span>

#include "base/check.h"

namespace evs::net {

base::Buffer& SendQueue::push(NodeMask to) {
  CHECK(!full() && to != 0);
  Waiting& waiting = at(count_++);
  waiting.to_group = group_ && std::popcount(to) > 1;
  waiting.to = waiting.to_group ? 1 : to;
  return waiting.datagram;
}

// Node by node, so that what goes to one stands together and can be sent as bundles. A few
// datagrams go to all nodes by one call.
void SendQueue::flush() {
  if (empty()) return;
  std::array<UdpSocket::Outgoing, UdpSocket::kBatch> batch;
  std::array<std::pair<Waiting*, NodeMask>, UdpSocket::kBatch> from;
  std::size_t size = 0;
  const auto send = [&] {
    const std::size_t settled = socket_->send(std::span(batch).first(size));
    for (const auto& [waiting, bit] : std::span(from).first(settled)) waiting->to &= ~bit;
    return settled == std::exchange(size, 0);
  };
  for (std::size_t node = 0; node < nodes_.size(); ++node) {
    const NodeMask bit = NodeMask{1} << node;
    if (size + count_ > batch.size() && !send()) return pop_settled();
    for (std::size_t i = 0; i < count_; ++i) {
      Waiting& waiting = at(i);
      if ((waiting.to & bit) == 0) continue;
      if (waiting.to_group ? !group_ : !nodes_[node].is_known()) {
        waiting.to &= ~bit;
        continue;
      }
      from[size] = {&waiting, bit};
      batch[size++] = {waiting.to_group ? &*group_ : &nodes_[node], waiting.datagram};
      if (size == batch.size() && !send()) return pop_settled();
    }
  }
  send();
  pop_settled();
}

void SendQueue::set_nodes(const std::vector<base::NodeId>& before,
                          const std::vector<base::NodeId>& after, std::vector<Address> addresses) {
  for (std::size_t i = 0; i < count_; ++i) {
    if (!at(i).to_group) at(i).to = renumbered(at(i).to, before, after);
  }
  nodes_ = std::move(addresses);
  pop_settled();
}

void SendQueue::pop_settled() {
  while (count_ > 0 && at(0).to == 0) {
    first_ = (first_ + 1) % kDatagramsMax;
    --count_;
  }
  if (empty()) first_ = 0;  // These buffers are in the cache.
}

}  // namespace evs::net
