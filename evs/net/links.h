// The one or two networks that connect a ring: this node's sockets, the other nodes' addresses, and
// the send queues. With two links, an identical copy of each datagram is sent on both, so losing
// one network has no effect. Receivers drop the duplicate (evs/net/replay_window.h).
#pragma once

#include <uv.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "evs/net/address.h"
#include "evs/net/node_addresses.h"
#include "evs/net/send_queue.h"
#include "evs/net/udp_socket.h"
#include "evs/node_mask.h"

namespace evs::net {

// A socket that the loop watches.
class Ear {
 public:
  Ear(std::unique_ptr<UdpSocket> opened, const Address& local)
      : socket(std::move(opened)), at(local) {}
  ~Ear();
  Ear(const Ear&) = delete;
  Ear& operator=(const Ear&) = delete;

  // `events` is as for uv_poll_start(). The caller owns `ready`, which must outlive this object.
  void watch(uv_loop_t& loop, int events, const std::function<void()>& ready);

  const std::unique_ptr<UdpSocket> socket;
  const Address at;
  std::size_t link = 0;
  bool of_group = false;

 private:
  uv_poll_t* poll_ = nullptr;  // Owned by the loop once it is closing.
  int awaited_ = 0;
};

class Links {
 public:
  // The number of sockets kept open at former addresses, which other nodes may still be using.
  static constexpr std::size_t kFormerMax = 2;

  // `multicast` is the group address for the first link, or empty.
  Links(uv_loop_t& loop, base::NodeId self, bool offload, std::string multicast)
      : loop_(loop), self_(self), offload_(offload), multicast_(std::move(multicast)) {}

  // Replaces the nodes; `ids` must be sorted. Binds this node's addresses if they have changed.
  // With two links, an address that this machine lacks is not an error. On failure nothing changes,
  // and the error includes a remedy.
  base::Result<void, std::string> set_nodes(const std::vector<base::NodeId>& ids,
                                            const std::vector<NodeAddresses>& nodes);

  // Returns why this node cannot listen at the address, or an empty string if it can.
  std::string cannot_listen(const Address& at) const;

  // The nodes that have two links to this one.
  NodeMask twofold() const { return twofold_; }

  // Describes a local fault on one of two links, with a remedy. Empty if there is none.
  const std::string& trouble() const { return trouble_; }

  // Whether there is room for a datagram, after an attempt to make some.
  bool has_room();

  // Returns the buffer for a datagram to these nodes, which the caller fills and submits. Requires
  // has_room().
  base::Buffer& begin(NodeMask to);
  void finish();

  void flush();
  std::size_t waiting() const;

  // In the order in which they are to be read. Changes with set_nodes().
  const std::vector<std::shared_ptr<Ear>>& ears() const { return ears_; }
  UdpSocket& socket(std::size_t link) const;

  // `ready` is called when a socket is readable, or has room for queued datagrams.
  void watch(const std::function<void()>& ready);

 private:
  using Addresses = std::array<std::vector<Address>, kLinksMax>;

  base::Result<std::shared_ptr<Ear>, std::string> listen(const Address& at, bool absent_too) const;
  base::Result<std::shared_ptr<Ear>, std::string> join(Ear& ear) const;
  void keep(std::array<std::shared_ptr<Ear>, kLinksMax> used, std::shared_ptr<Ear> group);

  uv_loop_t& loop_;
  base::NodeId self_;
  bool offload_;
  std::string multicast_;
  std::vector<base::NodeId> ids_;  // In the order of NodeMask's bits.
  NodeMask twofold_ = 0;
  std::string trouble_;

  std::vector<std::shared_ptr<Ear>> ears_;
  std::shared_ptr<Ear> group_;                              // Null without multicast.
  std::array<std::shared_ptr<Ear>, kLinksMax> used_;        // By link; the second may be null.
  std::array<std::optional<SendQueue>, kLinksMax> queues_;  // As above.

  // The datagram that is being filled in.
  std::size_t begun_on_ = 0;
  NodeMask begun_for_ = 0;
  base::Buffer* begun_ = nullptr;
};

}  // namespace evs::net
