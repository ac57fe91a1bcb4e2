// The token of an idle ring stays at the member that last numbered a packet, and the others request
// it when they need it [rule 16]. This class stores the token while it is here, and otherwise
// decides when and where to request it. It sends nothing.
#pragma once

#include <cstddef>
#include <optional>

#include "evs/deadline.h"
#include "evs/ring.h"

namespace evs {

class TokenHold {
 public:
  TokenHold(const Config& config, const Ring& ring) : config_(config), ring_(ring) {}

  // `origin` is the member that the token named as its origin when it arrived.
  void take(Duration now, TokenMessage token, std::size_t origin);
  TokenMessage give_up();

  bool is_here() const { return token_.has_value(); }
  TokenMessage& token() { return *token_; }
  const TokenMessage& token() const { return *token_; }

  // The token must be forwarded by this time.
  Deadline until() const { return until_; }
  void keep_until(Duration end);

  void on_wake() { woken_ = true; }
  bool is_wanted() const { return woken_ || requests_seen_; }

  // Whether the token may stay idle here if this member has nothing to send. `asked_for` is the
  // last packet for which this member requested acknowledgements.
  bool may_rest(Sequence asked_for) const;
  void on_passing(const TokenMessage& token, bool has_work);

  bool may_rest_elsewhere() const;
  std::size_t holder() const { return holder_; }
  void set_holder(std::size_t member) { holder_ = member; }

  // A new packet shows that the token moves, and will come by itself.
  void on_new_packet();

  // This member asks the holder for the token at ask_at().
  Deadline ask_at() const { return ask_at_; }
  bool has_asked() const { return has_asked_; }
  void ask_by(Duration time);
  void on_asked(Duration again_at);
  void on_nobody_to_ask() { ask_at_.reset(); }
  void stop_asking();

 private:
  const Config& config_;
  const Ring& ring_;

  std::optional<TokenMessage> token_;
  Deadline until_;
  bool woken_ = false;
  bool requests_seen_ = false;

  std::optional<Sequence> idle_at_;  // At the last visit, everything up to here was stable.
  std::size_t holder_ = 0;
  Deadline ask_at_;
  bool has_asked_ = false;  // Nothing has happened since.
};

}  // namespace evs
