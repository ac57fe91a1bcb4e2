// Runs the protocol that keeps the members' states equal. It holds the stream back at each view
// that needs a Choice, makes this member's offer, and starts or repeats the transfers.
#pragma once

#include <deque>
#include <optional>

#include "liblock/group/choice.h"
#include "liblock/group/donor.h"
#include "liblock/group/replica.h"

namespace liblock::group {

class Synchroniser {
 public:
  Synchroniser(const MemberConfig& config, Outbox& outbox, EventQueue& events, Donor& donor,
               Replica& replica)
      : config_(config), outbox_(outbox), events_(events), donor_(donor), replica_(replica) {}

  // These take the stream as it arrives, and must be followed by advance(). on_control() returns
  // false for an invalid message.
  void on_view(base::Duration now, ViewPtr view);
  void on_message(Message message);
  bool on_control(base::Duration now, Message message);

  // Does whatever has become possible or due.
  void advance(base::Duration now);

  // Checks the time-outs for other members.
  void tick(base::Duration now);

  bool awaits_rank(TaskId task) const { return turn_ && turn_->rank_task == task; }
  void set_rank(TaskId task, std::uint64_t rank);

  // The stream has ended.
  void reset();

  // The last view that has arrived, or null.
  const ViewPtr& view() const { return view_; }
  bool is_settled() const {
    return choices_.empty() && replica_.copy() == Copy::current && !awaits_rejoiners();
  }
  std::optional<Error> failure() const { return failure_; }
  std::size_t bytes() const { return held_.bytes(); }

 private:
  // This member's part in the first choice.
  struct Turn {
    base::Duration since{};
    base::Duration offer_at{};
    std::optional<TaskId> rank_task{};
    std::optional<std::uint64_t> rank{};
    bool has_offered = false;
    bool has_asked_to_decide = false;
  };

  void on_retry(const Message& message);
  void on_abort(const Abort& abort);
  Choice* choice_at(const ViewId& view);
  bool is_fetching(const ViewId& view, const MemberId& donor) const;
  void offer(base::Duration now, const Choice& choice);
  base::Duration offer_delay(const Choice& choice) const;
  bool has_waited_enough(base::Duration now, const Choice& choice) const;
  void follow(base::Duration now, const Choice& choice);
  bool awaits_rejoiners() const { return replica_.history().is_tentative && quorate_since_; }
  void ask_to_resume(base::Duration now);
  void retry();
  void retry_or_fail(Error why);

  const MemberConfig& config_;
  Outbox& outbox_;
  EventQueue& events_;
  Donor& donor_;
  Replica& replica_;

  ViewPtr view_;
  EventQueue held_;  // It starts with the view of the first choice.
  std::deque<Choice> choices_;
  std::optional<Turn> turn_;
  std::uint64_t last_task_ = 0;

  std::optional<base::Duration> quorate_since_;
  ViewId asked_to_resume_in_;

  bool needs_retry_ = false;
  bool is_retry_in_flight_ = false;
  std::size_t failed_transfers_ = 0;
  std::optional<base::Duration> stateless_since_;
  std::optional<Error> failure_;
};

}  // namespace liblock::group
