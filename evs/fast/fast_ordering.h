// The order of evs/ordering.h with its fast paths. Each path has a class that owns its data and
// decides. This class tells them what happens, and sends what they ask for.
#pragma once

#include <optional>
#include <vector>

#include "evs/fast/direct_acknowledgements.h"
#include "evs/fast/passive_members.h"
#include "evs/fast/sequencer.h"
#include "evs/fast/token_hold.h"
#include "evs/fast/token_retention.h"
#include "evs/ordering.h"

namespace evs {

class FastOrdering final : public Ordering {
 public:
  FastOrdering(const Parts& parts, TokenPass pass);

  // Handles the messages that only the fast paths know, and ignores all others.
  void on_message(Instant now, base::NodeId from, const Message& message);

  // The application has queued a message. The plain protocol would just wait for the token.
  void on_queued(Instant now);

  // Config::passive has been cleared.
  void on_active();
  bool is_behind() const { return ring_.delivered < passive_.last_passive(); }

  // Replaces the first visit if the members are far apart. The token waits briefly for the messages
  // with which the application answers the install, and the first packets are acknowledged
  // directly.
  void start_distant_ring(Instant now, TokenMessage token);

  void visit(Instant now, TokenMessage token) override;
  void handle_timeout(Instant now) override;
  void release_if_due(Instant now);
  Deadline next_timeout() const override;
  void check_invariants() const;

 private:
  bool expects(const TokenMessage& token) const override;
  std::vector<Buffer> number_queued(Instant now, TokenMessage& token, Allowance& left) override;
  void before_numbering(Instant now, const TokenMessage& token, PacketMessage& packet,
                        bool any_safe) override;
  void before_passing(Instant now, TokenMessage& token, bool has_numbered) override;
  void store(Instant now, base::NodeId from, PacketMessage packet) override;

  void acknowledge(MemberMask to);
  void bring_up_to_date(std::size_t member);
  void on_acknowledgement(Instant now, base::NodeId from, const AcknowledgementMessage& message);
  void on_stable(Instant now, base::NodeId from, const StableMessage& message);
  void after_acknowledgement(Instant now);
  void announce_stable();
  std::optional<Sequence> highest_numbered();
  std::uint32_t number_and_send(Instant now, TokenMessage& token, Allowance left);

  void release_held(Instant now);
  void await_token(Instant now);
  void ask_for_token(Instant now);
  Duration ask_interval() const;

  bool may_retain(Instant now) const;
  void retain(Instant now);
  void follow_sender(Instant now, const TokenRetention::Seen& packet);

  Sequencer::Demand demand() const;
  void use_floor(Instant now);
  void send(const std::optional<Sequencer::HandOver>& hand_over);

  DirectAcknowledgements acknowledgements_;
  PassiveMembers passive_;
  TokenHold hold_;
  TokenRetention retention_;
  Sequencer sequencer_;
  bool starting_ = false;  // The first token is waiting for the application.
};

}  // namespace evs
