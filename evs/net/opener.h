// The receiving side of the record layer: tells which configured node a datagram is from and what
// it holds, or why it was dropped; and says which records the handshake wants sent. Pure; its
// memory is bounded by the number of nodes and by peer.h.
//
// What it promises: all that it accepts was sealed by a holder of the cluster's key in that node's
// name; no datagram is accepted twice while this opener lives; and nothing is accepted of a life of
// a sender that has not answered a challenge which this opener made while no further life was
// proved. So recordings of lives that are over mean nothing, neither to us nor to our next life. Of
// a notice it promises the first alone: nothing may rest on what one says. All who hold the key are
// trusted not to speak in each other's name.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "evs/net/aead.h"
#include "evs/net/handshake.h"
#include "evs/net/keyring.h"
#include "evs/net/peer.h"
#include "evs/net/record.h"
#include "evs/node_mask.h"

namespace evs::net {

// A ring message or a notice, as the header says. It may be one that came earlier than the datagram
// just opened, and had to wait for its sender's proof.
struct Opened {
  RecordHeader header;
  base::Bytes plaintext;     // Until the next open().
  bool of_ancestor = false;  // See Opener::set_ancestors().

  base::NodeId sender() const { return header.sender; }
};

// A record of the handshake, to be sealed and sent.
struct HandshakeRecord {
  base::NodeId to{};
  RecordType type{};
  HandshakeText text{};
};

class Opener {
 public:
  // `aead` is the cluster's, `offered` the one that this life offers to open too; it may be null.
  // Both outlive the opener. `nodes` are the configured nodes; `self` is left out. `salt` is the
  // one that this life seals with.
  Opener(Aead& aead, const Keyring& keys, base::NodeId self, const Salt& salt,
         std::span<const base::NodeId> nodes, Aead* offered = nullptr);

  // These are the configured nodes from now on.
  void set_nodes(std::span<const base::NodeId> nodes);

  // From now on these keys open, and no others. What was proved and accepted stays so.
  void use(const Keyring& keys);

  // Notices, and nothing else, also open if they were sealed for one of these clusters.
  void set_ancestors(std::vector<ClusterId> clusters) { ancestors_ = std::move(clusters); }

  // The datagram is accepted, and brings a ring message or, if it is of the handshake, perhaps
  // none; or it is refused.
  base::Result<std::optional<Opened>, Refusal> open(base::Instant now, base::Bytes datagram);

  // Who sent the last datagram, as far as it was accepted, or is a copy of an accepted one.
  const std::optional<base::NodeId>& heard() const { return heard_; }

  // Challenges all nodes, proved or not. Each then hears which key we seal with, and its answer
  // says the same of it, even if the ring has nothing to send from one to the other for long.
  void challenge_all(base::Instant now);

  // What is to be sent because of the last open(), whatever it answered, which is two at most; or
  // because of challenge_all().
  std::span<const HandshakeRecord> to_send() const { return to_send_; }

  // Which key the last datagram of this node's proved life was sealed with; none without such a
  // life.
  std::optional<KeyId> key_of(base::NodeId node) const;

  // Whether this message of the ring may be sealed with the offered cipher for these of the nodes:
  // the proved life of each has offered it. What nodes find each other by may reach another life,
  // with an older program, and so it never may.
  bool may_seal_as_offered(base::Bytes message, std::span<const base::NodeId> nodes,
                           NodeMask to) const;

  std::uint64_t opened() const { return opened_; }
  std::uint64_t refused(Refusal why) const { return refused_[static_cast<std::size_t>(why)]; }

 private:
  base::Result<std::optional<Opened>, Refusal> try_open(base::Instant now, base::Bytes datagram);
  Aead* aead_of(const RecordHeader& header) const;
  base::Result<std::optional<Opened>, Refusal> of_notice(Aead& aead, const ClusterKey& key,
                                                         const RecordHeader& header,
                                                         base::Bytes datagram);
  base::Result<std::optional<Opened>, Refusal> of_proved(const RecordHeader& header, Peer& peer,
                                                         const Secret& key, base::Instant now);
  base::Result<std::optional<Opened>, Refusal> of_unproved(const RecordHeader& header, Peer& peer,
                                                           const Secret& key, base::Instant now);
  bool is_answer_to_us(const std::optional<Handshake>& handshake) const;
  void answer(base::NodeId to, const Handshake& challenge);
  void challenge(base::NodeId to, Peer& peer, base::Instant now);
  void send(base::NodeId to, RecordType type, const Handshake& handshake);

  Aead& aead_;
  Aead* offered_;
  Keyring keys_;
  std::vector<ClusterId> ancestors_;
  base::NodeId self_;
  Salt salt_;
  std::set<base::NodeId> nodes_;
  std::map<base::NodeId, Peer> peers_;  // Of all that were configured since the start.
  base::Buffer plaintext_;
  std::optional<Peer::Held> held_;  // The ring message just brought, if it had waited.
  std::vector<HandshakeRecord> to_send_;
  std::optional<base::NodeId> heard_;
  std::uint64_t opened_ = 0;
  std::array<std::uint64_t, kRefusals> refused_{};
};

}  // namespace evs::net
