#include "liblock/group/synchroniser.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace liblock::group {

// ---- The stream ----

void Synchroniser::on_view(base::Duration now, ViewPtr view) {
  const bool is_first = view_ == nullptr;
  view_ = view;
  const bool is_key = is_first || is_key_view(*view);
  if (is_key) claimant_.on_key_view(*view);
  if (!config_.has_state) {
    has_seen_state_ =
        has_seen_state_ || std::ranges::any_of(is_first ? view->members : view->joined, has_state);
    replica_.resume(view->id, {});
    return replica_.apply(std::move(view));
  }
  quorate_since_ = view->quorate ? std::optional(quorate_since_.value_or(now)) : std::nullopt;
  const bool was_open = !contests_.empty() && contests_.back().is_open();
  for (Contest& contest : contests_) contest.on_view(*view);
  for (const Peer& peer : view->left) {
    if (replica_.fetching() != nullptr && replica_.fetching()->donor() == peer.id) retry();
  }
  if (is_key && (was_open || std::ranges::any_of(view->joined, has_state)))
    contests_.emplace_back(view);
  held_.push(std::move(view));
}

void Synchroniser::on_message(Message&& message) {
  if (!config_.has_state && !MUTANT("stateless_member_confirms"))
    message.may_confirm =
        !has_seen_state_ && !claimant_.is_listed() && !claimant_.is_record_unknown();
  if (held_.empty() || (replica_.copy() == Copy::current && MUTANT("state_saved_late"))) {
    return pass_on(std::move(message));
  }
  held_.push(std::move(message));
}

// Control messages are never held back, because a choice may be waiting for a transfer.
bool Synchroniser::on_control(base::Duration now, Message message) {
  const std::optional<Control> control = decode_control(message.payload);
  if (!control || !config_.has_state) return false;
  const MemberId sender = message.sender;
  if (const auto* chunk = std::get_if<Chunk>(&*control)) {
    if (!is_fetching(chunk->view, sender)) return true;
    if (replica_.on_chunk(now, *chunk, std::move(message.payload))) return true;
    retry_or_fail(Error::no_answer);
    return false;
  }
  if (const auto* credit = std::get_if<Credit>(&*control)) {
    donor_.on_credit(now, sender, *credit);
  } else if (const auto* abort = std::get_if<Abort>(&*control)) {
    donor_.drop(now, sender, abort->view);
    if (is_fetching(abort->view, sender)) on_abort(now, *abort);
  } else if (message.direct) {
    return false;  // The remaining kinds must reach all members.
  } else if (view_ != nullptr) {
    on_broadcast(*control, std::move(message));
  }
  return true;
}

void Synchroniser::on_broadcast(const Control& control, Message message) {
  if (const auto* bid = std::get_if<Bid>(&control)) {
    if (Contest* contest = open_contest_at(bid->view)) contest->on_bid(message, *bid);
    // No position is lower than this one, so its sender is heard even if its bid comes too late.
    if (bid->lineage.was_granted()) return;
    const Accept implied{bid->view, bid->highest};
    message.payload = encode_control(implied);
    on_broadcast(implied, std::move(message));
  } else if (const auto* decide = std::get_if<Decide>(&control)) {
    if (Contest* contest = open_contest_at(decide->view)) contest->on_decide(message);
  } else if (const auto* resume = std::get_if<Resume>(&control)) {
    if (resume->view == view_->id) on_message(std::move(message));
  } else if (const auto* accepted = std::get_if<Accept>(&control)) {
    replica_.note_position(accepted->highest);
    if (accepted->view == claimant_.key_view() && !message.transitional)
      on_message(std::move(message));
  } else if (const auto* granted = std::get_if<Granted>(&control)) {
    on_granted(*granted, std::move(message));
  } else if (const auto* refused = std::get_if<Refused>(&control)) {
    if (claimant_.on_refused(*refused)) on_message(std::move(message));
  } else {
    on_retry(message, std::holds_alternative<Appeal>(control));
  }
}

View Synchroniser::repeated_view() const {
  View repeated = *view_;
  ++repeated.id.retry;
  repeated.cause = ViewCause::retry;
  repeated.joined.clear();
  repeated.left.clear();
  repeated.may_have_lost = false;
  for (Peer& peer : repeated.members) peer.side = 0;
  return repeated;
}

// A transitional request is sent again, because the parts of the group could otherwise give one id
// to different views.
void Synchroniser::on_retry(const Message& message, bool is_appeal) {
  if (message.sender == view_->self) {
    is_retry_in_flight_ = false;
    needs_retry_ = message.transitional;
  }
  if (message.transitional) return;
  View repeated = repeated_view();
  for (Peer& peer : repeated.members)
    peer.side = peer.id == message.sender && repeated.members.size() > 1 ? 1 : 0;
  view_ = std::make_shared<const View>(std::move(repeated));
  claimant_.on_key_view(*view_);
  for (Contest& contest : contests_) contest.on_view(*view_);
  contests_.emplace_back(view_, Contest::Request{message.sender, is_appeal});
  held_.push(view_);
}

// After a transitional grant, the view of the next ring reports the gap.
void Synchroniser::on_granted(const Granted& granted, Message message) {
  if (!claimant_.on_granted(granted) || open_contest_at(granted.view)) return;
  const bool repeats_view = granted.is_gap && !message.transitional;
  on_message(std::move(message));
  if (!repeats_view) return;
  View repeated = repeated_view();
  repeated.may_have_lost = true;
  view_ = std::make_shared<const View>(std::move(repeated));
  held_.push(view_);
}

void Synchroniser::on_abort(base::Duration now, const Abort& abort) {
  if (abort.why == Abort::Why::too_slow) return retry_or_fail(Error::too_slow);
  if (abort.why == Abort::Why::save_failed) return retry_or_fail(Error::save_failed);
  // A donor with a shorter time-out gives up first on a program that does not read.
  const bool is_stuck = now - replica_.fetching()->grown_at() >= config_.keep_alive();
  retry_or_fail(is_stuck && replica_.awaits_program() ? Error::load_timed_out : Error::no_answer);
}

Contest* Synchroniser::open_contest_at(const ViewId& view) {
  const bool is_open =
      !contests_.empty() && contests_.back().is_open() && contests_.back().view().id == view;
  return is_open ? &contests_.back() : nullptr;
}

bool Synchroniser::is_fetching(const ViewId& view, const MemberId& donor) const {
  const Download* download = replica_.fetching();
  return download != nullptr && download->view() == view && download->donor() == donor;
}

void Synchroniser::advance(base::Duration now) {
  if (view_ == nullptr || !config_.has_state) return;
  while (!held_.empty()) {
    const auto* view = std::get_if<ViewPtr>(&held_.front());
    if (view != nullptr && !pass_view(now, *view)) return;
    pass_on(held_.pop());
  }
  if (replica_.copy() == Copy::current) {
    failed_transfers_ = 0;
    needs_retry_ = needs_appeal_ = false;
    ask_to_resume(now);
  } else {
    ask_for_state();
  }
  accept();
  // A grant would end the wait, and without a record the table knows of no newer copy.
  if (awaits_rejoiners() && !claimant_.is_listed()) return;
  claimant_.advance(now, stateless_since_.has_value());
}

// Returns false while the choice at this view is open.
bool Synchroniser::pass_view(base::Duration now, const ViewPtr& view) {
  const bool has_contest = !contests_.empty() && contests_.front().view().id == view->id;
  if (std::exchange(reached_, view->id) != view->id)
    reach(view, has_contest ? &contests_.front() : nullptr);
  if (has_contest) {
    const Contest& contest = contests_.front();
    if (contest.is_open()) {
      bid(now, contest);
      return false;
    }
    is_undecided_ = contest.is_doubtful() || (!contest.is_decided() && roster_.is_divided());
    abandoned_since_ =
        contest.is_decided() ? std::nullopt : std::optional(abandoned_since_.value_or(now));
    if (contest.is_decided()) follow(now, contest);
    contests_.pop_front();
  }
  turn_.reset();
  return true;
}

void Synchroniser::reach(const ViewPtr& view, const Contest* contest) {
  replica_.reach(*view);
  if (!is_key_view(*view)) return;
  is_undecided_ = false;
  roster_.on_view(view, contest != nullptr ? contest->request() : std::nullopt);
}

void Synchroniser::pass_on(Event&& event) {
  if (auto* view = std::get_if<ViewPtr>(&event)) {
    if (is_undecided_) {
      View undecided = **view;
      undecided.is_undecided = true;
      *view = std::make_shared<const View>(std::move(undecided));
    }
  } else if (const auto& message = std::get<Message>(event);
             message.control && std::holds_alternative<Accept>(*decode_control(message.payload))) {
    return roster_.on_accept(message.sender);
  }
  replica_.apply(std::move(event));
}

// A program that is behind would hold up its donor, so it catches up first.
void Synchroniser::ask_for_state() {
  if (may_not_found_ && stateless_since_ && !claimant_.is_listed() &&
      !claimant_.is_record_unknown()) {
    may_not_found_ = false;
    needs_retry_ = true;
  }
  if (!needs_retry_ || (is_program_behind() && !needs_appeal_)) return;
  needs_retry_ = false;
  if (is_retry_in_flight_ || replica_.fetching() != nullptr) return;
  outbox_.add_control(needs_appeal_ ? Control(Appeal{}) : Control(Retry{}));
  is_retry_in_flight_ = true;
}

void Synchroniser::reset() {
  replica_.interrupt(held_);
  roster_ = {};
  claimant_.reset();
  view_.reset();
  quorate_since_.reset();
  contests_.clear();
  turn_.reset();
  reached_ = accepted_in_ = {};
  abandoned_since_.reset();
  needs_retry_ = needs_appeal_ = is_retry_in_flight_ = is_undecided_ = false;
  stateless_since_.reset();
}

// ---- The results of choices ----

void Synchroniser::set_rank(TaskId task, std::uint64_t rank) {
  if (!awaits_rank(task)) return;
  turn_->rank_task.reset();
  turn_->rank = rank;
}

void Synchroniser::note_missing_state(base::Duration now) {
  needs_retry_ = needs_appeal_ = false;
  if (!stateless_since_) stateless_since_ = now;
}

void Synchroniser::ask_again(const MemberId& donor, const Replica::Chosen& chosen) {
  replica_.set_aside(donor, chosen);
  stateless_since_.reset();
  needs_retry_ = true;
}

void Synchroniser::follow(base::Duration now, const Contest& contest) {
  if (!contest.winner()) return note_missing_state(now);
  const Contest::Winner& winner = *contest.winner();
  const Replica::Chosen chosen{winner.history, winner.lineage};
  roster_.on_winner(winner);
  replica_.note_position(winner.highest);
  if (winner.donor == view_->self) claimant_.on_win();
  needs_appeal_ = replica_.copy() >= Copy::outdated &&
                  replica_.lineage().effective() > winner.lineage.effective() &&
                  !MUTANT("lower_position_is_loaded") &&
                  (claimant_.is_listed() || !MUTANT("positions_need_record"));
  if (needs_appeal_) {
    // The donor's program may be unable to load anything until its save has ended.
    if (!MUTANT("appeal_leaves_donor_saving"))
      outbox_.add_control(Abort{contest.view().id}, {winner.donor});
    return ask_again(winner.donor, chosen);
  }
  const ViewId& view = contest.view().id;
  const MemberId& donor = winner.donor;
  const std::vector<MemberId>& joiners = winner.joiners;
  stateless_since_.reset();
  may_not_found_ = false;
  const TaskId task{++last_task_};
  const bool must_load = std::ranges::binary_search(joiners, view_->self);
  if (donor == view_->self) {
    if (!joiners.empty()) replica_.release();
    replica_.resume(view, chosen);
    donor_.start(now, task, view, joiners);
  } else if (must_load && is_program_behind()) {
    ask_again(donor, chosen);
    outbox_.add_control(Abort{view}, {donor});
  } else if (must_load) {
    replica_.fetch(now, task, view, donor, chosen);
  } else if (replica_.copy() == Copy::current || replica_.fetching() != nullptr) {
    replica_.resume(view, chosen);
  } else {
    needs_retry_ = true;
  }
  if (contest.has_lost_donor() && is_fetching(view, donor)) retry();
}

// A restarted daemon can be in the ring well before its members try to connect again.
void Synchroniser::ask_to_resume(base::Duration now) {
  if (!awaits_rejoiners() || now - *quorate_since_ < config_.short_timeout()) return;
  if (std::exchange(asked_to_resume_in_, view_->id) != view_->id)
    outbox_.add_control(Resume{view_->id});
}

// ---- Failures ----

void Synchroniser::retry() {
  replica_.abort_fetch();
  needs_retry_ = !MUTANT("state_donor_not_replaced");
}

void Synchroniser::retry_or_fail(Error why) {
  retry();
  if (++failed_transfers_ >= view_->members.size()) failure_ = why;
}

void Synchroniser::tick(base::Duration now, bool is_reading) {
  if (turn_ && !is_reading) turn_->since = now;
  const Download* download = replica_.fetching();
  if (download != nullptr && now - download->heard_at() >= config_.timeout) {
    retry_or_fail(Error::no_answer);
  }
  const bool awaits_copies = may_not_found_ && !claimant_.misses_nobody();
  if (stateless_since_ && (!view_->quorate || awaits_copies)) stateless_since_ = now;
  if (stateless_since_ && held_.empty() && now - *stateless_since_ >= config_.timeout) {
    failure_ = Error::no_state;
  }
  const bool cannot_start =
      replica_.is_first_view_waiting() || (stateless_since_ && may_not_found_);
  if (cannot_start && claimant_.has_timed_out(now)) failure_ = Error::no_grant;
  // The holders of a current state need some time after their own time-out to end the choice.
  if (turn_ && replica_.copy() != Copy::current && !turn_->has_asked_to_decide &&
      now - turn_->since >= config_.timeout * 3 / 2) {
    failure_ = Error::no_answer;
  }
}

}  // namespace liblock::group
