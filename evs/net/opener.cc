#include "evs/net/opener.h"

#include <algorithm>

#include "base/check.h"
#include "base/mutant.h"
#include "evs/codec.h"

namespace evs::net {

Opener::Opener(Aead& aead, const Keyring& keys, base::NodeId self, const Salt& salt,
               std::span<const base::NodeId> nodes, Aead* offered)
    : aead_(aead), offered_(offered), keys_(keys), self_(self), salt_(salt) {
  set_nodes(nodes);
}

// What is known of those who go is kept: if they come again, a recording must not prove an old
// life.
void Opener::set_nodes(std::span<const base::NodeId> nodes) {
  nodes_.clear();
  for (const base::NodeId node : nodes) {
    if (node == self_) continue;
    nodes_.insert(node);
    peers_.try_emplace(node);
  }
}

void Opener::use(const Keyring& keys) {
  keys_ = keys;
  for (auto& [node, peer] : peers_) peer.forget_key();
}

std::optional<KeyId> Opener::key_of(base::NodeId node) const {
  const auto peer = peers_.find(node);
  return peer == peers_.end() ? std::nullopt : peer->second.key_id();
}

bool Opener::may_seal_as_offered(base::Bytes message, std::span<const base::NodeId> nodes,
                                 NodeMask to) const {
  if (offered_ == nullptr) return false;
  if (!is_among_members(kind_of(message)) && !MUTANT("seal_offered_to_strangers")) return false;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if ((to >> i & 1) == 0 || MUTANT("seal_offered_to_all")) continue;
    const auto peer = peers_.find(nodes[i]);
    if (peer == peers_.end() || !peer->second.offers()) return false;
  }
  return true;
}

base::Result<std::optional<Opened>, Refusal> Opener::open(base::Instant now, base::Bytes datagram) {
  to_send_.clear();
  held_.reset();
  heard_.reset();
  const auto result = try_open(now, datagram);
  if (result) {
    ++opened_;
  } else {
    ++refused_[static_cast<std::size_t>(result.error())];
  }
  return result;
}

// Null if it was sealed with a cipher that we do not open.
Aead* Opener::aead_of(const RecordHeader& header) const {
  if (header.offered) return offered_;
  return header.cipher == aead_.cipher() ? &aead_ : nullptr;
}

base::Result<std::optional<Opened>, Refusal> Opener::try_open(base::Instant now,
                                                              base::Bytes datagram) {
  const auto header = decode_header(datagram);
  if (!header) return base::error(header.error());
  Aead* const aead = aead_of(*header);
  if (aead == nullptr) {
    // The former life of this node may have offered it; that is nothing to tell people.
    return base::error(header->offered ? Refusal::wrong_type : Refusal::wrong_cipher);
  }
  const ClusterKey* cluster_key = keys_.find(header->key_id);
  if (cluster_key == nullptr) return base::error(Refusal::wrong_key_id);
  if (header->sender == self_) return base::error(Refusal::own);
  if (header->type == RecordType::notice) {
    return of_notice(*aead, *cluster_key, *header, datagram);
  }
  if (nodes_.count(header->sender) == 0) return base::error(Refusal::unknown_sender);

  // The cheap checks come before the costly one. They trust a header that may be forged, but they
  // only refuse; nothing is remembered before the tag has been found right.
  Peer& peer = peers_.at(header->sender);
  const bool proved = peer.proved(header->salt);
  if (header->counter == 0 || (proved && !peer.fresh(header->counter))) {
    if (header->counter != 0) heard_ = header->sender;
    return base::error(Refusal::replayed);
  }

  const Secret* at_hand = peer.key(*header);
  const Secret key = at_hand ? *at_hand : derive_key(aead_, *cluster_key, *header);
  if (proved && MUTANT("seal_replay_window_before_authentication")) peer.accept(*header, key);
  plaintext_.resize(datagram.size() - kSealBytes);
  const bool genuine = aead->open(key, nonce_of(*header), datagram.first(kHeaderBytes),
                                  datagram.subspan(kHeaderBytes), plaintext_);
  if (!genuine && !MUTANT("seal_tag_ignored")) return base::error(Refusal::forged);

  if (!proved) return of_unproved(*header, peer, key, now);
  peer.accept(*header, key);
  heard_ = header->sender;
  return of_proved(*header, peer, key, now);
}

base::Result<std::optional<Opened>, Refusal> Opener::of_notice(Aead& aead, const ClusterKey& key,
                                                               const RecordHeader& header,
                                                               base::Bytes datagram) {
  plaintext_.resize(datagram.size() - kSealBytes);
  const auto opens_for = [&](const ClusterId& cluster) {
    return aead.open(derive_key(aead, {key.master, key.id, cluster}, header), nonce_of(header),
                     datagram.first(kHeaderBytes), datagram.subspan(kHeaderBytes), plaintext_);
  };
  if (opens_for(key.cluster)) {
    heard_ = header.sender;
    return Opened{header, plaintext_};
  }
  if (std::ranges::any_of(ancestors_, opens_for)) return Opened{header, plaintext_, true};
  return base::error(Refusal::forged);
}

base::Result<std::optional<Opened>, Refusal> Opener::of_proved(const RecordHeader& header,
                                                               Peer& peer, const Secret& key,
                                                               base::Instant now) {
  if (header.type == RecordType::ring) return Opened{header, plaintext_};
  const auto handshake = decode_handshake(plaintext_);
  if (!handshake || handshake->to != self_) return base::error(Refusal::stray);
  if (header.type == RecordType::challenge) {
    if (handshake->offers) peer.has_offered(header.salt);
    answer(header.sender, *handshake);
  } else if (is_answer_to_us(handshake)) {
    static_cast<void>(peer.answered(handshake->number, header, key, now));
  }
  return std::nullopt;
}

// A life that may be over. Its answer to the open challenge proves the contrary; anything else
// calls for a challenge. Its own challenge is answered, since two new lives would wait for each
// other for ever: what we answer proves nothing but our own life.
base::Result<std::optional<Opened>, Refusal> Opener::of_unproved(const RecordHeader& header,
                                                                 Peer& peer, const Secret& key,
                                                                 base::Instant now) {
  if (header.type == RecordType::ring) {
    if (MUTANT("seal_old_boot_accepted")) return Opened{header, plaintext_};
    peer.hold(header, plaintext_);
  } else {
    const auto handshake = decode_handshake(plaintext_);
    const bool for_us = handshake && handshake->to == self_;
    if (for_us && header.type == RecordType::challenge) {
      if (handshake->offers) peer.has_offered(header.salt);
      if (peer.may_answer_unproved(now)) answer(header.sender, *handshake);
    }
    if (header.type == RecordType::answer && is_answer_to_us(handshake) &&
        peer.answered(handshake->number, header, key, now)) {
      held_ = peer.take_held();
      if (!held_) return std::nullopt;
      return Opened{held_->header, held_->text};
    }
  }
  challenge(header.sender, peer, now);
  return base::error(Refusal::unproved);
}

bool Opener::is_answer_to_us(const std::optional<Handshake>& handshake) const {
  return handshake && handshake->to == self_ &&
         (handshake->challenger == salt_ || MUTANT("seal_any_answer_proves"));
}

void Opener::challenge_all(base::Instant now) {
  to_send_.clear();
  for (const base::NodeId node : nodes_) challenge(node, peers_.at(node), now);
}

void Opener::answer(base::NodeId to, const Handshake& challenge) {
  Handshake answer = challenge;
  answer.to = to;
  send(to, RecordType::answer, answer);
}

void Opener::challenge(base::NodeId to, Peer& peer, base::Instant now) {
  if (const auto number = peer.challenge(now)) {
    send(to, RecordType::challenge, {to, salt_, *number, offered_ != nullptr});
  }
}

void Opener::send(base::NodeId to, RecordType type, const Handshake& handshake) {
  to_send_.push_back({to, type, encode(handshake)});
}

}  // namespace evs::net
