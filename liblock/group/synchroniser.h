// Runs the protocol that keeps the members' states equal. It holds the stream back at each view
// that needs a Contest, makes this member's offer, and starts or repeats the transfers.
#pragma once

#include <deque>
#include <optional>

#include "liblock/group/claimant.h"
#include "liblock/group/donor.h"
#include "liblock/group/turn.h"

namespace liblock::group {

class Synchroniser {
 public:
  Synchroniser(const MemberConfig& config, Outbox& outbox, EventQueue& events, Donor& donor,
               Replica& replica, Roster& roster, Claimant& claimant)
      : config_(config),
        outbox_(outbox),
        events_(events),
        donor_(donor),
        replica_(replica),
        roster_(roster),
        claimant_(claimant) {}

  // These take the stream as it arrives, and must be followed by advance(). on_control() returns
  // false for an invalid message.
  void on_view(base::Duration now, ViewPtr view);
  void on_message(Message&& message);
  bool on_control(base::Duration now, Message message);

  // Does whatever has become possible or due.
  void advance(base::Duration now);

  // Checks the time-outs for other members. They cannot be heard while the member is not reading.
  void tick(base::Duration now, bool is_reading);

  // The member offers its state once its program has taken all events and is polling for more.
  bool awaits_poll() const { return turn_ && turn_->is_polling_due; }
  void on_poll() {
    turn_->awaits_poll_until.reset();
    turn_->is_polling_due = false;
  }

  bool awaits_rank(TaskId task) const { return turn_ && turn_->rank_task == task; }
  void set_rank(TaskId task, std::uint64_t rank);

  // The stream has ended.
  void reset();

  // The last view that has arrived, or null.
  const ViewPtr& view() const { return view_; }
  bool is_settled() const {
    return held_.empty() && replica_.copy() == Copy::current && !awaits_rejoiners();
  }
  std::optional<Error> failure() const { return failure_; }
  std::size_t bytes() const { return held_.bytes(); }

 private:
  void on_broadcast(const Control& control, Message message);
  void on_retry(const Message& message, bool is_appeal);
  void on_granted(const Granted& granted, Message message);
  View repeated_view() const;
  void on_abort(base::Duration now, const Abort& abort);
  Contest* open_contest_at(const ViewId& view);
  bool is_fetching(const ViewId& view, const MemberId& donor) const;

  bool pass_view(base::Duration now, const ViewPtr& view);
  void reach(const ViewPtr& view, const Contest* contest);
  void pass_on(Event&& event);
  void ask_for_state();

  // These are in offers.cc.
  void bid(base::Duration now, const Contest& contest);
  void begin_turn(base::Duration now, const Contest& contest);
  bool is_final(Copy copy, const View& view) const;
  void ask_for_rank();
  void limit_wait(base::Duration now, const View& view);
  void accept();

  void follow(base::Duration now, const Contest& contest);
  void note_missing_state(base::Duration now);
  void ask_again(const MemberId& donor, const Replica::Chosen& chosen);
  bool is_program_behind() const { return events_.bytes() >= config_.unread_bytes; }
  bool awaits_rejoiners() const { return replica_.history().is_tentative && quorate_since_; }
  void ask_to_resume(base::Duration now);
  void retry();
  void retry_or_fail(Error why);

  const MemberConfig& config_;
  Outbox& outbox_;
  EventQueue& events_;
  Donor& donor_;
  Replica& replica_;
  Roster& roster_;
  Claimant& claimant_;

  ViewPtr view_;
  EventQueue held_;               // It starts with the view of the first choice.
  std::deque<Contest> contests_;  // Only the last one can be open.
  std::optional<Turn> turn_;
  ViewId reached_;
  ViewId accepted_in_;
  bool is_undecided_ = false;  // This describes the last key view that was passed on.
  std::optional<base::Duration> abandoned_since_;
  bool has_seen_state_ = false;
  bool may_not_found_ = false;  // This newcomer has found the group listed in the table.
  std::uint64_t last_task_ = 0;

  std::optional<base::Duration> quorate_since_;
  ViewId asked_to_resume_in_;

  bool needs_retry_ = false;
  bool needs_appeal_ = false;
  bool is_retry_in_flight_ = false;
  std::size_t failed_transfers_ = 0;
  std::optional<base::Duration> stateless_since_;
  std::optional<Error> failure_;
};

}  // namespace liblock::group
