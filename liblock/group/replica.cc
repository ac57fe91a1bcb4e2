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

void Replica::apply(Event event) {
  if (fetch_) {
    if (MUTANT("state_backlog_dropped") && std::holds_alternative<Message>(event)) return;
    return after_fetch_.push(std::move(event));
  }
  if (copy_ != Copy::current) return skip(std::move(event));
  if (auto* view = std::get_if<ViewPtr>(&event)) return present(std::move(*view));
  auto& message = std::get<Message>(event);
  if (message.control) {
    history_.is_tentative = false;
    return;
  }
  if (!message.direct) history_.record_message(*presented_);
  const bool is_tentative = history_.is_tentative && presented_->quorate && !message.direct;
  if (is_tentative || history_.doubts(*presented_)) message.transitional = true;
  events_.push(std::move(event));
}

void Replica::present(ViewPtr view) {
  history_.record_view(*view, presented_ && presented_->transitional);
  if (has_skipped_ || history_.doubts(*view)) {
    View adjusted = *view;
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
  events_.push(std::move(view));
  while (!direct_.empty()) events_.push(direct_.pop());
}

void Replica::skip(Event event) {
  has_skipped_ = true;
  const auto* message = std::get_if<Message>(&event);
  if (message == nullptr) return;
  if (message->direct) {
    if (!MUTANT("state_direct_message_skipped")) direct_.push(std::move(event));
  } else if (message->number != 0) {
    events_.push(UnknownOutcome{{message->number}});
  }
}

// Reports on the program's own messages are kept.
void Replica::discard(EventQueue& queue) {
  UnknownOutcome unknown;
  for (Event& event : queue.take()) {
    if (const auto* message = std::get_if<Message>(&event)) {
      if (message->number != 0) unknown.numbers.push_back(message->number);
    } else if (std::holds_alternative<UnknownOutcome>(event) ||
               std::holds_alternative<Undeliverable>(event)) {
      events_.push(std::move(event));
    }
  }
  if (!unknown.numbers.empty()) events_.push(std::move(unknown));
}

void Replica::resume(const ViewId& view, const History& history) {
  if (fetch_) {
    fetch_->choices[view] = history;
    return;
  }
  copy_ = Copy::current;
  history_ = history;
}

void Replica::fetch(base::Duration now, TaskId task, const ViewId& view, const MemberId& donor,
                    const History& history) {
  abort_fetch();
  copy_ = copy_ >= Copy::outdated ? Copy::outdated : Copy::none;
  if (copy_ == Copy::outdated && !std::exchange(is_superseded_, true) &&
      !MUTANT("state_replaced_silently")) {
    events_.push(Superseded{donor});
  }
  fetch_ = Fetch{task, {{view, history}}};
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
  const std::map<ViewId, History> choices = std::exchange(fetch_, std::nullopt)->choices;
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
  discard(direct_);
  discard(unapplied);
  has_skipped_ = true;
  if (copy_ == Copy::current) copy_ = Copy::outdated;
}

void Replica::invalidate() {
  abort_fetch();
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
  std::size_t total = after_fetch_.bytes() + direct_.bytes();
  for (const auto& [task, download] : downloads_) total += download.bytes();
  return total;
}

}  // namespace liblock::group
