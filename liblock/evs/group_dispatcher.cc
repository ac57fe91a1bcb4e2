#include "liblock/evs/group_dispatcher.h"

#include <algorithm>
#include <climits>
#include <vector>

#include "liblock/api/guarded.h"

namespace liblock {
namespace {

// A busy group must not keep one call from returning.
constexpr unsigned kGroupEventsPerDispatch = 1024;

std::vector<lock_group_peer> public_peers(const std::vector<group::Peer>& peers) {
  std::vector<lock_group_peer> all;
  all.reserve(peers.size());
  for (const group::Peer& peer : peers) {
    all.push_back({public_member_id(peer.id), peer.name.c_str(), peer.pid, peer.side,
                   peer.role != group::MemberRole::stateless});
  }
  return all;
}

}  // namespace

lock_group_member_id public_member_id(const group::MemberId& id) {
  return {base::value(id.node.node), base::value(id.node.incarnation), id.number};
}

MemberResult<int> GroupDispatcher::dispatch(unsigned max, MemberDriver::Wait wait) {
  if (!begin(wait)) return 0;
  struct Dispatching {
    ~Dispatching() { dispatcher.end(); }
    GroupDispatcher& dispatcher;
  } const dispatching{*this};
  const auto limit =
      static_cast<int>(max == 0 ? kGroupEventsPerDispatch : std::min<unsigned>(max, INT_MAX));
  int count = 0;
  // A callback that forks returns in both processes.
  for (; count < limit && !driver_->forked(); ++count) {
    const auto next = driver_->poll_event(count == 0 ? wait : MemberDriver::kNoWait);
    if (!next) {
      if (count > 0 || next.error().code == LOCK_ERROR_TRY_AGAIN) break;
      return base::error(next.error());
    }
    if (next->event) {
      std::visit([&](const auto& one) { this->on(one, *next); }, *next->event);
    } else {
      notify(options_.writable);
    }
  }
  return count;
}

void GroupDispatcher::abandon_own_save() {
  const std::lock_guard lock(mutex_);
  if (dispatching_ != std::this_thread::get_id() || saving_ == nullptr) return;
  if (saving_->use == lock_group_writer::Use::in_callback)
    driver_->finish_save(saving_->task, false);
}

bool GroupDispatcher::begin(MemberDriver::Wait& wait) {
  std::unique_lock lock(mutex_);
  if (dispatching_ == std::this_thread::get_id()) return false;
  const auto is_idle = [this] { return dispatching_ == std::thread::id(); };
  if (!wait) {
    became_idle_.wait(lock, is_idle);
  } else if (!is_idle()) {
    const auto until = std::chrono::steady_clock::now() + *wait;
    if (!became_idle_.wait_until(lock, until, is_idle)) return false;
    wait = until - std::chrono::steady_clock::now();
  }
  dispatching_ = std::this_thread::get_id();
  return true;
}

void GroupDispatcher::end() {
  if (driver_->forked()) return;
  const std::lock_guard lock(mutex_);
  dispatching_ = {};
  became_idle_.notify_all();
}

void GroupDispatcher::on(const group::ViewPtr& view, const MemberEvent&) {
  if (options_.view == nullptr) return;
  const auto members = public_peers(view->members);
  const auto joined = public_peers(view->joined);
  const auto left = public_peers(view->left);
  const base::RingId& ring = view->id.configuration;
  lock_group_view result{};
  result.id = {{ring.sequence, base::value(ring.representative), ring.nonce},
               view->id.number,
               view->id.retry};
  result.self = public_member_id(view->self);
  result.cause = static_cast<lock_group_cause>(view->cause);
  result.quorate = view->quorate;
  result.transitional = view->transitional;
  for (const lock_group_peer& peer : members) result.sides = std::max(result.sides, peer.side + 1);
  result.epoch = view->epoch;
  result.members = members.data();
  result.members_len = members.size();
  result.joined = joined.data();
  result.joined_len = joined.size();
  result.left = left.data();
  result.left_len = left.size();
  result.may_have_lost = view->may_have_lost;
  notify(options_.view, &result);
}

void GroupDispatcher::on(const group::Message& message, const MemberEvent& event) {
  lock_group_message result{};
  result.sender = public_member_id(message.sender);
  result.number = message.number;
  result.data = message.payload.empty() ? static_cast<const void*>("") : message.payload.data();
  result.data_len = message.payload.size();
  result.safe = message.safe;
  result.direct = message.direct;
  result.transitional = message.transitional;
  result.confirmed = event.confirmed;
  notify(options_.message, &result);
}

void GroupDispatcher::on(const group::Save& save, const MemberEvent&) {
  lock_group_writer writer{driver_, save.task};
  saving_ = &writer;
  const int result = guarded([&] { return options_.save(handle_, &writer, options_.arg); });
  saving_ = nullptr;
  const bool ok = result == 0 && !writer.has_failed;
  const bool continues = ok && writer.use == lock_group_writer::Use::replaced;
  if (!continues && !driver_->forked()) driver_->finish_save(save.task, ok);
}

void GroupDispatcher::on(const group::Load& load, const MemberEvent&) {
  lock_group_reader reader{driver_, load.task};
  const int result = guarded([&] { return options_.load(handle_, &reader, options_.arg); });
  if (!driver_->forked()) driver_->finish_load(load.task, result == 0 && !reader.has_failed);
}

void GroupDispatcher::on(const group::Rank& rank, const MemberEvent&) {
  const auto side = public_peers(rank.side);
  const lock_group_candidate candidate{side.data(), side.size(), rank.epoch, rank.messages};
  std::uint64_t value = 0;
  const int result =
      guarded([&] { return options_.rank(handle_, &candidate, &value, options_.arg); });
  if (!driver_->forked())
    driver_->finish_rank(rank.task, result == 0 ? std::optional(value) : std::nullopt);
}

void GroupDispatcher::on(const group::Superseded& superseded, const MemberEvent&) {
  const lock_group_member_id donor = public_member_id(superseded.donor);
  notify(options_.superseded, &donor);
}

void GroupDispatcher::on(const group::SaveFailed&, const MemberEvent& event) {
  notify(options_.save_failed, event.problem.code, event.problem.advice.c_str());
}

void GroupDispatcher::on(const group::Undeliverable& undeliverable, const MemberEvent&) {
  const lock_group_member_id to = public_member_id(undeliverable.to);
  notify(options_.undeliverable, undeliverable.number, &to);
}

void GroupDispatcher::on(const group::UnknownOutcome& unknown, const MemberEvent&) {
  notify(options_.unknown_outcome, unknown.numbers.data(), unknown.numbers.size());
}

void GroupDispatcher::on(const group::Disconnected&, const MemberEvent& event) {
  notify(options_.disconnected, event.problem.code, event.problem.advice.c_str());
}

}  // namespace liblock
