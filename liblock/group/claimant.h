// Asks the table for a grant whenever the group needs one, and announces the verdict to the other
// members (docs/internals/group-grants.md). It also ends a newcomer that cannot start.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "liblock/group/replica.h"
#include "liblock/group/roster.h"

namespace liblock::group {

class Claimant {
 public:
  Claimant(const MemberConfig& config, Outbox& outbox, Replica& replica, const Roster& roster)
      : config_(config), outbox_(outbox), replica_(replica), roster_(roster) {}

  // These take the stream as it arrives. The last two return whether the message counts.
  void on_key_view(const View& view);
  void on_verdict(base::Duration now, const GrantVerdict& verdict);
  bool on_granted(const Granted& granted);
  bool on_refused(const Refused& refused);

  // This member has won the last contest, so it claims without delay.
  void on_win() { round_.is_prompt = true; }

  // Call this whenever the whole stream has been applied.
  void advance(base::Duration now, bool lacks_state);
  std::optional<GrantClaim> poll_claim() { return std::exchange(claim_, std::nullopt); }

  // The stream has ended.
  void reset();

  const ViewId& key_view() const { return round_.view; }
  bool has_verdict() const { return record_.has_value(); }
  bool is_record_unknown() const { return record_ == GrantVerdict::Outcome::unknown; }
  bool is_listed() const { return record_ == GrantVerdict::Outcome::listed; }

  // Whether the daemon has answered a member without a state that all listed copies are present.
  bool misses_nobody() const { return round_.misses_nobody; }

  bool holds_messages() const;
  bool is_busy() const { return round_.claim_at && !round_.is_granted; }

  // Whether the table has refused for as long as a newcomer waits.
  bool has_timed_out(base::Duration now) const;
  const std::string& refusal() const { return refusal_; }

 private:
  // This concerns the last key view.
  struct Round {
    ViewId view;
    bool can_be_granted = false;
    bool is_granted = false;
    bool is_refused = false;
    bool is_prompt = false;
    bool awaits_verdict = false;
    bool misses_nobody = false;
    base::Duration due_since{};
    std::optional<base::Duration> claim_at{};
  };

  bool must_create_record() const;
  void schedule(base::Duration now);
  void claim(base::Duration now, GrantClaim::Purpose purpose);

  const MemberConfig& config_;
  Outbox& outbox_;
  Replica& replica_;
  const Roster& roster_;

  Round round_;
  std::optional<GrantVerdict::Outcome> record_;
  std::uint64_t last_seen_ = 0;
  std::optional<GrantClaim> claim_;
  std::optional<base::Duration> refused_since_;
  std::string refusal_;
};

}  // namespace liblock::group
