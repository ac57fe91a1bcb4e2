#include "liblock/group/replica.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"

namespace liblock::group {
namespace {

std::vector<Peer> members_only_in(const View& view, const View& other) {
  std::vector<Peer> peers;
  std::ranges::set_difference(view.members, other.members, std::back_inserter(peers), {}, &Peer::id,
                              &Peer::id);
  return peers;
}

}  // namespace

void Replica::apply(Event&& event) {
  if (fetch_) {
    if (MUTANT("state_backlog_dropped") && std::holds_alternative<Message>(event)) return;
    return after_fetch_.push(std::move(event));
  }
  if (copy_ != Copy::current) return skip(std::move(event));
  if (auto* view = std::get_if<ViewPtr>(&event)) return present(std::move(*view));
  auto& message = std::get<Message>(event);
  if (message.control) return apply_control(message);
  if (!message.direct) {
    history_.record_message(*presented_);
    const bool counts = lineage_.is_live || MUTANT("position_counts_ungranted_messages");
    if (counts && !lineage_.position.is_whole()) ++lineage_.position.messages;
  }
  const bool is_tentative = history_.is_tentative && presented_->quorate && !message.direct;
  if (is_tentative || history_.doubts(*presented_)) message.transitional = true;
  const bool needs_grant = !has_grant_ && message.safe && !message.direct &&
                           !message.transitional && config_.has_state && presented_->quorate &&
                           (lineage_.was_granted() || !MUTANT("first_write_needs_no_grant"));
  if (needs_grant && is_refused_) message.transitional = true;
  has_waiting_write_ = has_waiting_write_ || (needs_grant && !is_refused_);
  gate_.push(std::move(event), has_waiting_write_);
  if (gate_.bytes() >= config_.unread_bytes) release();
}

void Replica::apply_control(const Message& message) {
  const Control control = *decode_control(message.payload);
  if (std::holds_alternative<Refused>(control)) {
    is_refused_ = true;
    if (!is_first_view_waiting_) release();
    return;
  }
  history_.is_tentative = false;
  const auto* granted = std::get_if<Granted>(&control);
  if (granted == nullptr) return;
  lineage_ = {
      {granted->generation, 0}, true, granted->is_gap ? granted->generation : lineage_.gap, 0, {}};
  has_grant_ = true;
  granted_epoch_ = presented_->epoch;
  release(!message.transitional);
}

void Replica::release(bool is_granted) {
  gate_.open(is_granted);
  has_waiting_write_ = is_first_view_waiting_ = false;
}

void Replica::set_listed(bool is_listed) {
  is_listed_ = is_listed;
  if (!is_listed && !lineage_.was_granted() && !has_waiting_write_) release();
}

// Safe delivery has given every confirmed write to a copy that sees the end of its grant.
void Replica::end_grant(bool is_whole) {
  if (std::exchange(lineage_.is_live, false) && is_whole)
    lineage_.position = lineage_.position.whole();
  has_grant_ = false;
}

void Replica::reach(const View& view) {
  if (copy_ == Copy::current && view.cause == ViewCause::ring && !MUTANT("grant_outlives_ring"))
    end_grant(true);
}

void Replica::present(ViewPtr view) {
  reach(*view);
  if (view->is_undecided) {
    const ViewId next{view->id.configuration, view->id.number, view->id.retry + 1};
    history_.doubtful_until = std::max(history_.doubtful_until, next);
  }
  history_.record_view(*view, presented_ && presented_->transitional);
  if (is_key_view(*view)) is_refused_ = false;
  const bool can_be_granted = config_.has_state && view->quorate;
  if (!can_be_granted) release();
  // A joiner is listed before its program can rely on the state.
  if (can_be_granted && !presented_ && (is_listed_ || lineage_.was_granted()))
    is_first_view_waiting_ = true;
  const bool may_have_lost =
      config_.has_state && std::exchange(reported_gap_, lineage_.gap) != lineage_.gap;
  if (has_skipped_ || history_.doubts(*view) || may_have_lost) {
    View adjusted = *view;
    adjusted.may_have_lost = may_have_lost;
    if (history_.doubts(*view)) adjusted.transitional = true;
    if (has_skipped_ && presented_) {
      adjusted.joined = members_only_in(*view, *presented_);
      adjusted.left = members_only_in(*presented_, *view);
    } else if (has_skipped_) {
      adjusted.joined = {*std::ranges::find(view->members, view->self, &Peer::id)};
      adjusted.left.clear();
    }
    view = std::make_shared<const View>(std::move(adjusted));
  }
  presented_ = view;
  has_skipped_ = is_superseded_ = false;
  gate_.push(std::move(view), is_first_view_waiting_);
  while (!direct_.empty()) gate_.push(direct_.pop(), false);
  if (gate_.bytes() >= config_.unread_bytes) release();
}

void Replica::skip(Event event) {
  has_skipped_ = true;
  const auto* message = std::get_if<Message>(&event);
  if (message == nullptr || message->control) return;
  if (message->direct) {
    if (!MUTANT("state_direct_message_skipped")) direct_.push(std::move(event));
  } else if (message->number != 0) {
    events_.push(UnknownOutcome{{message->number}});
  }
}

// Reports on the program's own messages are kept.
void Replica::discard(EventQueue& queue) {
  UnknownOutcome unknown;
  for (EventQueue rest = std::exchange(queue, {}); !rest.empty();) {
    Event event = rest.pop();
    if (const auto* message = std::get_if<Message>(&event)) {
      if (message->number != 0) unknown.numbers.push_back(message->number);
    } else if (std::holds_alternative<UnknownOutcome>(event) ||
               std::holds_alternative<Undeliverable>(event)) {
      events_.push(std::move(event));
    }
  }
  if (!unknown.numbers.empty()) events_.push(std::move(unknown));
}

void Replica::resume(const ViewId& view, const Chosen& chosen) {
  if (fetch_) {
    fetch_->choices[view] = chosen;
    return;
  }
  copy_ = Copy::current;
  history_ = chosen.history;
  highest_ = highest();
  const bool stays_whole = MUTANT("whole_survives_load") && lineage_.position.is_whole();
  lineage_ = chosen.lineage;
  if (stays_whole) lineage_.position = lineage_.position.whole();
  has_grant_ = has_grant_ && lineage_.is_live;
}

// A grant ends here unless the chosen state has it.
void Replica::set_aside(const MemberId& donor, const Chosen& chosen) {
  abort_fetch();
  release(MUTANT("loser_confirms_waiting_writes"));
  end_grant(!chosen.lineage.is_live || MUTANT("loser_is_whole"));
  if (copy_ == Copy::current) copy_ = Copy::outdated;
  if (copy_ == Copy::initial && !config_.is_stored) copy_ = Copy::none;
  if (copy_ != Copy::none && !std::exchange(is_superseded_, true) &&
      !MUTANT("state_replaced_silently")) {
    events_.push(Superseded{donor});
  }
}

void Replica::fetch(base::Duration now, TaskId task, const ViewId& view, const MemberId& donor,
                    const Chosen& chosen) {
  set_aside(donor, chosen);
  // Nothing says whether a state from a view without grants descends from another.
  if (lineage_.legacy_epoch != 0) reported_gap_.reset();
  // A copy whose load has broken off takes any state, even one without the writes that it had.
  if (chosen.lineage.effective() < lineage_.position && !MUTANT("older_load_unreported"))
    reported_gap_.reset();
  fetch_ = Fetch{task, {{view, chosen}}};
  downloads_.try_emplace(task, now, config_, outbox_, view, donor);
}

bool Replica::on_chunk(base::Duration now, const Chunk& chunk, base::Buffer message) {
  const TaskId task = fetch_->task;
  Download& download = downloads_.at(task);
  const bool was_loadable = download.is_loadable();
  if (!download.on_chunk(now, chunk, std::move(message))) return false;
  if (!was_loadable && download.is_loadable()) events_.push(Load{task});
  if (!download.is_complete()) return true;
  if (download.is_discarding()) downloads_.erase(task);
  const std::map<ViewId, Chosen> choices = std::exchange(fetch_, std::nullopt)->choices;
  while (!after_fetch_.empty()) {
    const auto* view = std::get_if<ViewPtr>(&after_fetch_.front());
    if (view != nullptr && choices.contains((*view)->id))
      resume((*view)->id, choices.at((*view)->id));
    apply(after_fetch_.pop());
  }
  return true;
}

void Replica::abort_fetch() {
  if (!fetch_) return;
  outbox_.add_control(Abort{fetching()->view()}, {fetching()->donor()});
  downloads_.erase(fetch_->task);
  fetch_.reset();
  while (!after_fetch_.empty()) skip(after_fetch_.pop());
}

void Replica::interrupt(EventQueue& unapplied) {
  abort_fetch();
  release();
  end_grant(MUTANT("disconnected_copy_is_whole"));
  discard(direct_);
  discard(unapplied);
  has_skipped_ = true;
  if (copy_ == Copy::current) copy_ = Copy::outdated;
}

void Replica::invalidate() {
  abort_fetch();
  release();
  end_grant(false);
  discard(events_);
  downloads_.clear();
  loading_.reset();
  copy_ = Copy::none;
}

void Replica::begin_load(TaskId task) {
  loading_ = task;
  if (fetch_ && fetch_->task == task && !MUTANT("state_partial_copy_offered")) copy_ = Copy::none;
}

base::Result<std::size_t, Error> Replica::read(base::Duration now, TaskId task,
                                               std::span<std::byte> buffer) {
  if (loading_ != task || !has(task)) return base::error(Error::transfer_ended);
  return downloads_.at(task).read(now, buffer);
}

bool Replica::finish_load(base::Duration now, TaskId task) {
  if (loading_ != task) return false;
  loading_.reset();
  if (!has(task)) return false;
  downloads_.at(task).discard_rest(now);
  if (downloads_.at(task).is_complete()) downloads_.erase(task);
  return true;
}

bool Replica::awaits_program() const {
  if (loading_ && (!fetch_ || fetch_->task != *loading_)) return true;
  return fetch_ && fetching()->is_loadable() && fetching()->bytes() > 0;
}

std::size_t Replica::bytes() const {
  std::size_t total = after_fetch_.bytes() + direct_.bytes() + gate_.bytes();
  for (const auto& [task, download] : downloads_) total += download.bytes();
  return total;
}

}  // namespace liblock::group
