// The total order on an installed ring [Totem95 section 4]. The token circulates, its holder
// numbers the queued messages, and all members deliver them by number. This class is the whole
// protocol by itself; evs/fast/ overrides its virtual functions to save time.
#pragma once

#include <cstddef>
#include <vector>

#include "evs/deliveries.h"
#include "evs/token_handler.h"

namespace evs {

class Ordering {
 public:
  // The parts of the member that outlive a ring's order.
  struct Parts {
    const Config& config;
    Ring& ring;
    SendQueue& send_queue;
    TokenHandler& tokens;
    Deliveries& deliveries;
    Outbox& outbox;
    Reporter& reporter;
    Statistics& statistics;
  };

  Ordering(const Parts& parts, TokenPass pass);
  virtual ~Ordering() = default;
  Ordering(const Ordering&) = delete;
  Ordering& operator=(const Ordering&) = delete;

  // Returns false if the token is refused.
  bool on_token(Instant now, base::NodeId from, TokenMessage token, TokenEvidence& evidence);
  void on_receipt(base::NodeId from, const TokenReceiptMessage& receipt);
  void on_packet(Instant now, base::NodeId from, PacketMessage packet);

  // Uses a token that has been accepted, here or at the end of Recovery.
  virtual void visit(Instant now, TokenMessage token);

  // The member itself handles the loss of the token.
  virtual void handle_timeout(Instant now);
  virtual Deadline next_timeout() const;

  const TokenPass& pass() const { return pass_; }
  const RotationTimes& rotation() const { return rotation_; }

 protected:
  // Numbers the queued messages, acknowledges, requests what is missing, and passes the token on.
  void release(Instant now, TokenMessage token);
  virtual std::vector<Buffer> number_queued(Instant now, TokenMessage& token, Allowance& left);
  virtual void store(Instant now, base::NodeId from, PacketMessage packet);
  PacketStore::Insert insert(PacketMessage& packet);
  void acknowledge_received();
  void deliver() { deliveries_.deliver_regular(ring_, ring_.stable()); }

  virtual bool expects(const TokenMessage&) const { return true; }
  virtual void before_numbering(Instant, const TokenMessage&, PacketMessage&, bool /*any_safe*/) {}
  virtual void before_passing(Instant, TokenMessage&, bool /*has_numbered*/) {}

  const Config& config_;
  Ring& ring_;
  SendQueue& send_queue_;
  TokenHandler& tokens_;
  Outbox& outbox_;
  Reporter& reporter_;
  Statistics& statistics_;
  TokenPass pass_;

 private:
  std::size_t tail_of(std::size_t batch) const;

  Deliveries& deliveries_;
  RotationTimes rotation_;
  std::optional<Duration> shortest_trip_;  // The least time for which the token was away.
};

}  // namespace evs
