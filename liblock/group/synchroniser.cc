#include "liblock/group/synchroniser.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace liblock::group {
namespace {

// This many members of a side make their offer at once. The others step in after a delay.
constexpr std::ptrdiff_t kPromptOffers = 3;

}  // namespace

// ---- The stream ----

void Synchroniser::on_view(base::Duration now, ViewPtr view) {
  const bool is_first = view_ == nullptr;
  view_ = view;
  if (!config_.has_state) {
    replica_.resume(view->id, {});
    return replica_.apply(std::move(view));
  }
  quorate_since_ = view->quorate ? std::optional(quorate_since_.value_or(now)) : std::nullopt;
  for (Choice& choice : choices_) choice.on_view(*view);
  for (const Peer& peer : view->left) {
    donor_.drop(now, peer.id);
    if (replica_.fetching() != nullptr && replica_.fetching()->donor() == peer.id) retry();
  }
  if (is_first || !view->joined.empty()) {
    const bool is_join = view->cause == ViewCause::entered && !view->joined.empty() &&
                         view->joined.front().role == MemberRole::joiner;
    Choice choice(view, is_join ? std::optional(view->joined.front().id) : std::nullopt);
    const bool is_ignored = view->cause == ViewCause::ring && MUTANT("state_merge_ignored");
    if (is_first || (choice.is_needed() && !is_ignored)) choices_.push_back(std::move(choice));
  }
  held_.push(std::move(view));
}

void Synchroniser::on_message(Message message) {
  if (held_.empty() || (replica_.copy() == Copy::current && MUTANT("state_saved_late"))) {
    return replica_.apply(std::move(message));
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
    if (is_fetching(abort->view, sender)) on_abort(*abort);
  } else if (message.direct) {
    return false;  // The remaining kinds must reach all members.
  } else if (const auto* offered = std::get_if<Offer>(&*control)) {
    if (Choice* choice = choice_at(offered->view)) choice->on_offer(sender, *offered);
  } else if (const auto* decide = std::get_if<Decide>(&*control)) {
    if (Choice* choice = choice_at(decide->view)) choice->on_decide(sender);
  } else if (const auto* resume = std::get_if<Resume>(&*control)) {
    if (resume->view == view_->id) on_message(std::move(message));
  } else {
    on_retry(message);
  }
  return true;
}

// A transitional request is sent again, because the parts of the group could otherwise give one id
// to different views.
void Synchroniser::on_retry(const Message& message) {
  if (message.sender == view_->self) {
    is_retry_in_flight_ = false;
    needs_retry_ = message.transitional;
  }
  if (message.transitional) return;
  View repeated = *view_;
  ++repeated.id.retry;
  repeated.cause = ViewCause::retry;
  repeated.joined.clear();
  repeated.left.clear();
  for (Peer& peer : repeated.members) {
    peer.side = peer.id == message.sender && repeated.members.size() > 1 ? 1 : 0;
  }
  view_ = std::make_shared<const View>(std::move(repeated));
  choices_.emplace_back(view_, message.sender);
  held_.push(view_);
}

void Synchroniser::on_abort(const Abort& abort) {
  if (abort.why == Abort::Why::too_slow) {
    failure_ = Error::too_slow;
  } else {
    retry_or_fail(abort.why == Abort::Why::save_failed ? Error::save_failed : Error::no_answer);
  }
}

Choice* Synchroniser::choice_at(const ViewId& view) {
  const auto id_of = [](const Choice& choice) { return choice.view().id; };
  const auto found = std::ranges::lower_bound(choices_, view, {}, id_of);
  return found != choices_.end() && id_of(*found) == view ? &*found : nullptr;
}

bool Synchroniser::is_fetching(const ViewId& view, const MemberId& donor) const {
  const Download* download = replica_.fetching();
  return download != nullptr && download->view() == view && download->donor() == donor;
}

void Synchroniser::advance(base::Duration now) {
  while (!held_.empty()) {
    const auto* view = std::get_if<ViewPtr>(&held_.front());
    if (view != nullptr && !choices_.empty() && view->get() == &choices_.front().view()) {
      if (!choices_.front().is_decided()) return offer(now, choices_.front());
      follow(now, choices_.front());
      choices_.pop_front();
      turn_.reset();
    }
    replica_.apply(held_.pop());
  }
  if (replica_.copy() == Copy::current) {
    failed_transfers_ = 0;
    ask_to_resume(now);
  } else if (needs_retry_ && !is_retry_in_flight_ && replica_.fetching() == nullptr) {
    outbox_.add_control(Retry{});
    is_retry_in_flight_ = true;
  }
  needs_retry_ = false;
}

void Synchroniser::reset() {
  donor_.abort_all(Abort::Why::cancelled);
  replica_.interrupt(held_);
  view_.reset();
  quorate_since_.reset();
  choices_.clear();
  turn_.reset();
  needs_retry_ = is_retry_in_flight_ = false;
  stateless_since_.reset();
}

// ---- Choices ----

// A member that is fetching a state leaves the answer to its donor.
void Synchroniser::offer(base::Duration now, const Choice& choice) {
  if (replica_.fetching() != nullptr) return;
  const Copy copy = replica_.copy();
  const History& history = replica_.history();
  if (!turn_) {
    turn_ = Turn{now, now + offer_delay(choice)};
    const bool competes = copy == Copy::outdated || (copy == Copy::current && choice.is_merge());
    if (config_.has_rank && competes) {
      turn_->rank_task = TaskId{++last_task_};
      std::vector<Peer> side = choice.own_side();
      if (copy != Copy::current) {
        std::erase_if(side, [&](const Peer& peer) { return peer.id != view_->self; });
      }
      events_.push(Rank{*turn_->rank_task, side, history.quorate_epoch, history.messages});
    }
  }
  if (choice.has_own_side_offered()) {
    if (has_waited_enough(now, choice) && !std::exchange(turn_->has_asked_to_decide, true)) {
      outbox_.add_control(Decide{choice.view().id});
    }
    return;
  }
  if (turn_->has_offered || turn_->rank_task || now < turn_->offer_at) return;
  outbox_.add_control(Offer{choice.view().id, copy, turn_->rank.value_or(0), history});
  turn_->has_offered = true;
}

// The first offer of a side makes its sender the donor, so less suitable members wait longer.
base::Duration Synchroniser::offer_delay(const Choice& choice) const {
  const std::vector<Peer> side = choice.own_side();
  if (side.size() == 1 || replica_.copy() != Copy::current) return {};
  if (donor_.has_failed()) return 4 * config_.tick();
  if (donor_.is_saving()) return 2 * config_.tick();
  const auto position = std::ranges::find(side, view_->self, &Peer::id) - side.begin();
  return position < kPromptOffers ? base::Duration() : config_.tick();
}

// Only a current state may continue without the silent members. One that had a quorum in the
// preceding epoch of the lock table would win by the default rule, so it need not wait as long.
bool Synchroniser::has_waited_enough(base::Duration now, const Choice& choice) const {
  if (replica_.copy() != Copy::current) return false;
  const History& history = replica_.history();
  const bool is_primary = choice.view().quorate && !history.is_idle && history.quorate_epoch != 0 &&
                          (history.quorate_epoch >> 32) + 1 >= choice.view().epoch >> 32;
  if (is_primary && held_.bytes() > config_.unread_bytes_max / 2) return true;
  return now - turn_->since >=
         (is_primary && !config_.has_rank ? config_.short_timeout() : config_.timeout);
}

void Synchroniser::set_rank(TaskId task, std::uint64_t rank) {
  if (!awaits_rank(task)) return;
  turn_->rank_task.reset();
  turn_->rank = rank;
}

void Synchroniser::follow(base::Duration now, const Choice& choice) {
  if (!choice.winner()) {
    needs_retry_ = false;
    if (!stateless_since_) stateless_since_ = now;
    return;
  }
  stateless_since_.reset();
  const Choice::Winner& winner = *choice.winner();
  const ViewId& view = choice.view().id;
  const TaskId task{++last_task_};
  if (winner.donor == view_->self) {
    replica_.resume(view, winner.history);
    donor_.start(now, task, view, winner.joiners);
  } else if (std::ranges::binary_search(winner.joiners, view_->self)) {
    replica_.fetch(now, task, view, winner.donor, winner.history);
    if (!choice.is_present(winner.donor)) retry();
  } else if (replica_.copy() == Copy::current || replica_.fetching() != nullptr) {
    replica_.resume(view, winner.history);
  } else {
    needs_retry_ = true;
  }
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

void Synchroniser::tick(base::Duration now) {
  const Download* download = replica_.fetching();
  if (download != nullptr && now - download->heard_at() >= config_.timeout) {
    retry_or_fail(Error::no_answer);
  }
  if (stateless_since_ && !view_->quorate) stateless_since_ = now;
  if (stateless_since_ && choices_.empty() && now - *stateless_since_ >= config_.timeout) {
    failure_ = Error::no_state;
  }
  // The holders of a current state need some time after their own time-out to end the choice.
  if (turn_ && replica_.copy() != Copy::current && now - turn_->since >= config_.timeout * 3 / 2) {
    failure_ = Error::no_answer;
  }
}

}  // namespace liblock::group
