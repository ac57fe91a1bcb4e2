#include "liblock/group/donor.h"

#include <algorithm>
#include <limits>

#include "base/mutant.h"

namespace liblock::group {

std::uint64_t Donor::Transfer::limit() const {
  std::uint64_t lowest = std::numeric_limits<std::uint64_t>::max();
  for (const auto& [joiner, of_joiner] : limits) lowest = std::min(lowest, of_joiner);
  return lowest;
}

std::vector<MemberId> Donor::Transfer::joiners() const {
  std::vector<MemberId> all;
  all.reserve(limits.size());
  for (const auto& [joiner, of_joiner] : limits) all.push_back(joiner);
  return all;
}

void Donor::start(base::Duration now, TaskId task, const ViewId& view,
                  const std::vector<MemberId>& joiners) {
  if (joiners.empty()) return;
  Transfer& transfer = transfers_[task];
  transfer.view = view;
  for (const MemberId& joiner : joiners) transfer.limits[joiner] = 0;
  transfer.progress_at = transfer.sent_at = now;
  events_.push(Save{task});
}

void Donor::begin(base::Duration now, TaskId task) {
  transfers_.at(task).has_begun = true;
  transfers_.at(task).progress_at = now;
}

base::Result<std::size_t, Error> Donor::write(base::Duration now, TaskId task, base::Bytes bytes) {
  const auto found = transfers_.find(task);
  if (found == transfers_.end() || found->second.has_finished) {
    return base::error(Error::transfer_ended);
  }
  if (bytes.empty()) return 0;
  Transfer& transfer = found->second;
  // The limit never falls, so the bytes that are waiting always fit.
  const std::size_t chunk =
      std::min<std::uint64_t>(config_.chunk_bytes, transfer.limit() - transfer.sent);
  if (chunk == 0 || !outbox_.has_room_for_state()) return base::error(Error::try_again);
  bytes = bytes.first(std::min(bytes.size(), chunk - transfer.unsent.size()));
  transfer.unsent.insert(transfer.unsent.end(), bytes.begin(), bytes.end());
  transfer.progress_at = now;
  if (transfer.unsent.size() == chunk) send(now, transfer, false);
  return bytes.size();
}

void Donor::finish(base::Duration now, TaskId task, bool ok) {
  const auto found = transfers_.find(task);
  if (found == transfers_.end() || found->second.has_finished) return;
  found->second.has_finished = true;
  has_failed_ = false;
  if (!ok && !MUTANT("state_failed_save_completes")) fail(found->second, Error::save_failed);
  sweep(now);
}

void Donor::on_credit(base::Duration now, const MemberId& joiner, const Credit& credit) {
  for (auto& [task, transfer] : transfers_) {
    if (transfer.view != credit.view || !transfer.limits.contains(joiner)) continue;
    std::uint64_t& limit = transfer.limits[joiner];
    if (limit == transfer.sent) transfer.progress_at = now;
    limit = std::max(limit, credit.consumed + credit.window);
    return sweep(now);
  }
  // The transfer ended before the joiner was ready, so the joiner may have missed that.
  if (credit.consumed == 0) outbox_.add_control(Abort{credit.view}, {joiner});
}

void Donor::drop(base::Duration now, const MemberId& joiner, std::optional<ViewId> view) {
  for (auto& [task, transfer] : transfers_) {
    if (view && transfer.view != *view) continue;
    if (transfer.limits.erase(joiner) > 0) transfer.progress_at = now;
  }
  sweep(now);
}

void Donor::abort_all(Abort::Why why) {
  for (const auto& [task, transfer] : transfers_) {
    outbox_.add_control(Abort{transfer.view, why}, transfer.joiners());
  }
  transfers_.clear();
}

void Donor::abort_waiting() {
  std::erase_if(transfers_, [this](const auto& one) {
    const Transfer& transfer = one.second;
    if (!transfer.has_begun) outbox_.add_control(Abort{transfer.view}, transfer.joiners());
    return !transfer.has_begun;
  });
}

void Donor::tick(base::Duration now, base::Duration active_at) {
  const bool is_congested = !outbox_.has_room_for_state();
  for (auto& [task, transfer] : transfers_) {
    const bool awaits_credit = transfer.has_begun && transfer.limit() == transfer.sent;
    if (awaits_credit) active_at = now;  // Later saves may be queued behind this one.
    if (!transfer.has_begun) transfer.progress_at = std::max(transfer.progress_at, active_at);
    // A joiner that does not even start must not hold up the program for long.
    const bool awaits_start = awaits_credit && transfer.limit() == 0;
    const base::Duration timeout = awaits_start ? config_.short_timeout() : config_.timeout;
    if (is_congested) {
      transfer.progress_at = now;
    } else if (now - transfer.progress_at < timeout) {
      if (now - transfer.sent_at >= config_.keep_alive()) send(now, transfer, false);
    } else if (awaits_credit) {
      drop_stalled_joiners(transfer);
      transfer.progress_at = now;
    } else {
      fail(transfer, Error::save_timed_out);
    }
  }
  sweep(now);
}

bool Donor::is_saving() const {
  return std::ranges::any_of(transfers_, [](const auto& one) { return one.second.has_begun; });
}

std::size_t Donor::bytes() const {
  std::size_t total = 0;
  for (const auto& [task, transfer] : transfers_) total += transfer.unsent.size();
  return total;
}

void Donor::send(base::Duration now, Transfer& transfer, bool is_last) {
  outbox_.add_control(Chunk{transfer.view, transfer.sent, is_last, transfer.unsent},
                      transfer.joiners());
  transfer.sent += transfer.unsent.size();
  transfer.unsent.clear();
  transfer.sent_at = now;
}

void Donor::fail(Transfer& transfer, Error why) {
  outbox_.add_control(Abort{transfer.view, Abort::Why::save_failed}, transfer.joiners());
  transfer.limits.clear();
  events_.push(SaveFailed{why});
  has_failed_ = true;
}

void Donor::drop_stalled_joiners(Transfer& transfer) {
  for (const MemberId& joiner : transfer.joiners()) {
    if (transfer.limits.at(joiner) > transfer.sent) continue;
    outbox_.add_control(Abort{transfer.view}, {joiner});
    transfer.limits.erase(joiner);
  }
}

// Completes the finished transfers, and removes those without a joiner.
void Donor::sweep(base::Duration now) {
  for (auto& [task, transfer] : transfers_) {
    if (!transfer.has_finished || transfer.limits.empty() || transfer.limit() == 0) continue;
    send(now, transfer, true);
    transfer.limits.clear();
  }
  std::erase_if(transfers_, [](const auto& one) { return one.second.limits.empty(); });
}

}  // namespace liblock::group
