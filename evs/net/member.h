// A ring member on a libuv loop: an evs::Node with sockets, clocks, sealing and randomness around
// it. The protocol is the node's, the datagrams' seal is record.h's. Not thread-safe: everything
// happens on the loop's thread, and nothing blocks.
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "evs/config.h"
#include "evs/event.h"
#include "evs/net/alarm.h"
#include "evs/net/keyring.h"
#include "evs/net/link_health.h"
#include "evs/net/links.h"
#include "evs/net/node_addresses.h"
#include "evs/net/opener.h"
#include "evs/net/record.h"
#include "evs/net/repeater.h"
#include "evs/net/sealer.h"
#include "evs/net/udp_socket.h"
#include "evs/node.h"

namespace evs::net {

// Whether a member offers to open AES-256-GCM too, and seals with it for those who have offered it
// (docs/internals/wire.md, "The offered cipher").
enum class Offer : std::uint8_t { never, if_faster, always };

struct MemberConfig {
  Config ring;
  std::vector<NodeAddresses> nodes;           // One for each of ring.nodes, in any order.
  Keyring keys;                               // With their cluster.
  Cipher cipher = Cipher::chacha20_poly1305;  // The same on all nodes.
  Offer offer = Offer::if_faster;

  // The kernel may send and receive several datagrams at once, where it can. They may then get lost
  // together.
  bool offload = true;

  // A multicast group with a port, to which what is for several nodes is sent once. All nodes have
  // the same. Empty: each gets a copy of its own.
  std::string multicast;

  // Copies of what is sent, for networks that lose nearly everything.
  Redundancy redundancy;
};

struct LinkStatistics {
  std::uint64_t received = 0;         // Datagrams, before anything is asked of them.
  std::uint64_t from_group = 0;       // Of those, by multicast; some are our own.
  std::uint64_t by_both = 0;          // Of those, what the other link had brought before.
  std::uint64_t opened = 0;           // Of those, accepted; Member::refused() has the others.
  std::uint64_t sealed = 0;           // Datagrams, each for one or more nodes.
  std::uint64_t as_offered = 0;       // Of those, with the offered cipher.
  std::uint64_t copies = 0;           // Sent again as they were, each for one or more nodes.
  std::uint64_t dropped = 0;          // Not sealed, because the send queue was full.
  std::uint64_t waiting = 0;          // In the send queue now.
  std::uint64_t send_errors = 0;      // Refused by the kernel for one receiver.
  std::uint64_t bundles_refused = 0;  // Of datagrams, which were then sent one by one.
  std::uint64_t receive_errors = 0;
  int last_send_error = 0;  // An errno.
};

class Member {
 public:
  // Called from the loop, never from within a call of this class. Each may call everything of the
  // member but its destructor.
  class Listener {
   public:
    virtual ~Listener() = default;

    virtual void on_event(Instant now, Event&& event) = 0;

    // A holder of the cluster's key has something to tell outside the order; perhaps long ago.
    virtual void on_notice(Instant, base::NodeId /*from*/, base::Bytes /*text*/) {}

    // The same for a notice that was sealed for one of the clusters of set_ancestors().
    virtual void on_ancestor_notice(Instant, base::Bytes /*text*/) {}

    // A datagram from there was dropped, since it was sealed in another way. Not told of each: at
    // most of a few in a second.
    virtual void on_refusal(Instant, Refusal, const std::string& /*from*/) {}

    // An acknowledgement has left, for which another member waits. The events of the same input
    // follow.
    virtual void on_acknowledged() {}

    // Every event of an input has been handed over, or the input may have changed Node::state(),
    // evidence() or send_room().
    virtual void on_progress(Instant now) = 0;
  };

  // Tests the cryptography, binds this node's addresses and starts the node. `loop` and
  // `listener` outlive the member; `trace` may be null. The error says what is wrong, and what to
  // do.
  static base::Result<std::unique_ptr<Member>, std::string> create(uv_loop_t& loop,
                                                                   const MemberConfig& config,
                                                                   Listener& listener,
                                                                   TraceSink* trace = nullptr);

  // Silent from now on, without telling the others: call leave() for that. The loop must run once
  // more before it is closed.
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // As evs::Node has them.
  Result<void, MulticastError> multicast(Service service, base::Bytes payload);
  Result<void, MulticastError> queue(Service service, base::Bytes payload) {
    return node_.queue(service, payload);
  }
  Result<void, MulticastError> queue(Service service, base::Buffer&& payload) {
    return node_.queue(service, std::move(payload));
  }
  void send_queued();
  void leave();

  // See Node::finish(). The events are returned instead of being passed to the listener.
  std::vector<Event> finish();

  // Frees buffers that a burst has filled. Not from within a call of the listener.
  void shed_memory();

  // From now on these keys open, and their key in use seals. The ring does not notice, as long as
  // each member has the key that another one seals with. Refused, and nothing changed, if the key
  // in use is not among them. Each other member is told by a challenge, which may get lost.
  base::Result<void, std::string> use_keys(const Keyring& keys);

  // These nodes may be in the ring from now on, this one among them; see Node::set_nodes().
  // If the addresses of this node are others than before it listens at these, and goes on to read
  // what comes to the former ones. Refused, and nothing changed, if an address is none, is of
  // another kind than this node's own, or can not be bound.
  base::Result<void, std::string> set_nodes(std::vector<NodeAddresses> nodes);

  // What is wrong with an address that a node is to have; empty: it can be used.
  std::string wrong_address(const std::string& address, std::size_t link = 0) const;

  // The same of an address of this node itself.
  std::string wrong_own_address(const std::string& address, std::size_t link) const;

  // The number of the link to this node that is broken, 1 or 2, while the other one works; 0: none.
  std::size_t broken_link(base::NodeId node) const { return health_.broken(node); }

  bool has_two_links() const { return links_->twofold() != 0; }

  // See Links::trouble().
  const std::string& link_trouble() const { return links_->trouble(); }

  // See Node::form_anew().
  void form_anew();

  // See Node::set_datagram_bytes_max().
  void set_datagram_bytes_max(std::size_t bytes) { node_.set_datagram_bytes_max(bytes); }

  // See Node::let_floor_move().
  void let_floor_move(bool may) { node_.let_floor_move(may); }

  // See Node::set_passive().
  void set_passive(bool passive);

  // See Node::set_congested().
  void set_congested(bool congested) { node_.set_congested(congested); }

  // See Node::collect_acknowledgements_from().
  void collect_acknowledgements_from(std::size_t members) {
    node_.collect_acknowledgements_from(members);
  }

  // See Node::use_heartbeats() and Node::set_votes().
  void use_heartbeats(bool use);
  void set_votes(const Votes& votes) { node_.set_votes(votes); }

  // Tells something to whoever listens at these addresses of a link, which may get lost. With
  // `ancestor`, the notice is sealed for that cluster instead of this one.
  void notify(const std::vector<std::string>& addresses, base::Bytes text, std::size_t link = 0,
              const std::optional<ClusterId>& ancestor = std::nullopt);

  // See Opener::set_ancestors().
  void set_ancestors(std::vector<ClusterId> clusters) {
    opener_.set_ancestors(std::move(clusters));
  }

  KeyId key_in_use() const { return sealer_.key_id(); }

  // Which key another node was last heard to seal with; none while it has not proved to be alive.
  std::optional<KeyId> key_of(base::NodeId node) const { return opener_.key_of(node); }

  // Borrowed. For what only looks: state(), regular(), evidence(), send_room(), statistics().
  const Node& node() const { return node_; }

  LinkStatistics statistics() const;

  // What came by both links was not refused.
  std::uint64_t refused(Refusal why) const {
    return opener_.refused(why) - (why == Refusal::replayed ? by_both_ : 0);
  }

 private:
  // What create() has made.
  struct Parts {
    std::unique_ptr<Aead> aead;
    std::unique_ptr<Aead> offered;
    std::unique_ptr<Links> links;
    std::unique_ptr<Alarm> alarm;
  };

  Member(uv_loop_t& loop, const MemberConfig& config, Parts parts, const Salt& salt,
         Listener& listener, TraceSink* trace);

  void turn();
  void receive(const Ear& ear);
  void hear(const Ear& ear, bool replayed);
  void give_sign();
  void settle();
  void transmit();
  void send_handshakes();
  void send(RecordType type, NodeMask to, base::Bytes text);
  void repeat();
  NodeMask mask_of(base::NodeId node) const;
  std::vector<base::NodeId> nodes_of(NodeMask mask) const;
  void wait();

  Listener& listener_;
  std::vector<base::NodeId> nodes_;  // In the order of NodeMask's bits.
  std::unique_ptr<Aead> aead_;
  std::unique_ptr<Aead> offered_;  // Null: none is.
  std::unique_ptr<Links> links_;
  LinkHealth health_;
  Sealer sealer_;
  Opener opener_;
  Repeater repeater_;
  Instant now_;  // The last reading of the clocks: inputs to the node never go back in time.
  Node node_;
  std::uint64_t received_ = 0;
  std::uint64_t from_group_ = 0;
  std::uint64_t by_both_ = 0;
  std::uint64_t dropped_ = 0;
  base::Duration refusal_told_at_{0};
  bool in_turn_ = false;
  bool unsettled_ = true;  // The node had an input whose events were not all handed over.

  std::unique_ptr<Alarm> alarm_;  // At what the node or the repeater is to do next.

  base::Duration sign_at_{0};    // The next sign of life, if there are two links.
  std::function<void()> ready_;  // What the sockets call.
  uv_idle_t* soon_ = nullptr;    // The loop's once it is being closed.
};

}  // namespace evs::net
