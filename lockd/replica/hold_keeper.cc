#include "lockd/replica/hold_keeper.h"

#include <algorithm>
#include <bit>
#include <chrono>

#include "base/mutant.h"
#include "evs/deadline.h"

namespace lockd {
namespace {

// A change that nobody waits for would only delay the next one that somebody does.
constexpr Duration kUnawaitedWriteDelay = std::chrono::seconds(1);

// The log relates its clock to the wall clock this often, because the wall clock may be set.
constexpr Duration kStampInterval = std::chrono::minutes(1);

// A stored end is replaced if it is wrong by more than this.
constexpr Duration kEndTolerance = std::chrono::milliseconds(500);

}  // namespace

DamagedHoldFiles HoldKeeper::read(const HoldFileContents& files) {
  return log_.read(files, ring_.now().boot, ring_.wall_time(ring_.now()));
}

void HoldKeeper::begin_ring() {
  if (!changed_.empty()) {
    discards_.add(changed_);
    discards_.add(changed_in_order_);
  }
  compared_up_to_ = SessionId{};
  seen_version_ = durable_ = reported_ = 0;
  if (writing_) writing_ = 0;
  write_at_.reset();
  waiting_since_.clear();
  change_waiting_since_.reset();
}

// The log is the source of a table that is being restored.
bool HoldKeeper::may_write() const {
  return table().has(base::feature::stored_holds) && record_.durable() &&
         (!table().hold_storage().is_restoring() || MUTANT("holds_written_while_restoring"));
}

// ---- What has to be written ----

bool HoldKeeper::differs(SessionId id) const {
  const auto stored = log_.holds().find(id);
  const std::optional<Duration> end = timers_.end_of(id);
  if (stored == log_.holds().end() || !end) return stored != log_.holds().end() || end;
  return std::chrono::abs(stored->second.end - log_.clock_at(*end)) > kEndTolerance &&
         !MUTANT("stored_hold_end_never_corrected");
}

void HoldKeeper::queue(SessionId id, std::uint64_t version_before) {
  if (const auto queued = changed_.extract(id)) {
    changed_in_order_.erase({queued.mapped(), id});
    version_before = std::min(version_before, queued.mapped());
  }
  if (!differs(id)) return;
  changed_.emplace(id, version_before);
  changed_in_order_.emplace(version_before, id);
}

void HoldKeeper::on_change(SessionId id) {
  if (may_write()) queue(id, seen_version_);
}

void HoldKeeper::continue_comparing() {
  if (!compared_up_to_ || !may_write()) return;
  const auto after = [&](const auto& holds) {
    const auto next = holds.upper_bound(*compared_up_to_);
    return next == holds.end() ? SessionId{UINT64_MAX} : next->first;
  };
  for (std::size_t compared = 0; compared < config_.records_per_step; ++compared) {
    const SessionId in_table = after(table().minimum_holds().all());
    const SessionId id =
        MUTANT("stale_holds_stay_stored") ? in_table : std::min(in_table, after(log_.holds()));
    if (id == SessionId{UINT64_MAX}) return compared_up_to_.reset();
    queue(id, 0);
    compared_up_to_ = id;
  }
}

// A version above the table's counter comes from before a rollback of the voting records.
bool HoldKeeper::is_up_to_date() const {
  return changed_.empty() && log_.version() >= table().hold_storage().version() &&
         log_.version() < table().next_token();
}

// ---- Writing ----

void HoldKeeper::keep_house(Instant now) {
  if (!table().has(base::feature::stored_holds)) return;
  seen_version_ = table().hold_storage().version();
  watch_waits(now.boot);
  if (!may_write()) return;
  if (compared_up_to_ == SessionId{}) continue_comparing();
  if (!compared_up_to_ && !writing_) schedule_write(now.boot);
  report_stored();
}

void HoldKeeper::schedule_write(Duration now) {
  const HoldStorage& storage = table().hold_storage();
  if (is_up_to_date()) {
    durable_ = storage.version();
    write_at_ = log_.holds().empty() ? std::nullopt : std::optional(stamp_at_);
    return;
  }
  const bool is_awaited = !storage.waits().empty() || durable_ < storage.promised();
  evs::earliest(write_at_, is_awaited ? now : now + kUnawaitedWriteDelay);
}

HoldLog::Changes HoldKeeper::take_changes() {
  HoldLog::Changes changes;
  while (!changed_.empty() && changes.size() < config_.holds_per_write) {
    const SessionId id = changed_in_order_.extract(changed_in_order_.begin()).value().second;
    changed_.erase(id);
    const MinimumHold* hold = table().minimum_holds().find(id);
    const auto lock = table().find_lock(id, MinimumHold::kRequest);
    if (hold == nullptr || !lock) {
      changes.ended.push_back(id);
      continue;
    }
    changes.stored.push_back({{id, hold->node, hold->uid, hold->pid,
                               base::text_of(lock->on.lockspace), base::text_of(lock->on.resource)},
                              std::max(log_.clock_at(*timers_.end_of(id)), Duration::zero())});
  }
  return changes;
}

// A cold start and `lockctl recover` both begin above the ceilings, so their versions are higher
// than any that was written before.
std::optional<HoldWrite> HoldKeeper::poll_write(std::uint64_t token_ceiling) {
  const Instant now = ring_.now();
  if (!write_at_ || now.boot < *write_at_) return std::nullopt;
  const std::uint64_t newest = table().hold_storage().version();
  if (newest > std::min(token_ceiling, record_.durable()->token_ceiling) &&
      !MUTANT("hold_version_above_ceiling"))
    return std::nullopt;
  write_at_.reset();
  stamp_at_ = now.boot + kStampInterval;
  HoldLog::Changes changes = take_changes();
  const bool is_complete = changed_.empty() || MUTANT("partial_hold_write_counts");
  writing_ = is_complete ? newest : changed_in_order_.begin()->first;
  const std::uint64_t version = is_complete ? newest : std::max(log_.version(), *writing_);
  return log_.append(std::move(changes), version, now.boot, ring_.wall_time(now));
}

void HoldKeeper::on_written() {
  durable_ = std::max(durable_, std::exchange(writing_, std::nullopt).value_or(0));
}

void HoldKeeper::report_stored() {
  const std::uint64_t version =
      MUTANT("hold_reported_before_written") ? writing_.value_or(durable_) : durable_;
  if (version <= reported_) return;
  reported_ = version;
  ring_.send_command(
      HoldsStored{version, std::bit_cast<std::array<std::byte, 16>>(record_.durable()->store)});
}

// ---- Time-outs ----

void HoldKeeper::watch_waits(Duration now) {
  const HoldStorage& storage = table().hold_storage();
  while (!waiting_since_.empty() && waiting_since_.front().first <= storage.decided())
    waiting_since_.pop_front();
  const std::uint64_t last = storage.waits().empty() ? 0 : storage.waits().rbegin()->first;
  if (last > (waiting_since_.empty() ? storage.decided() : waiting_since_.back().first))
    waiting_since_.emplace_back(last, now);
  if (table().next_members() == table().membership()->wanted) {
    change_waiting_since_.reset();
  } else if (!change_waiting_since_) {
    change_waiting_since_ = now;
  }

  // Each wait begins again, so the command is not repeated while it is on its way.
  const Duration overdue_since = now - config_.hold_store_timeout - stagger();
  std::optional<std::uint64_t> overdue;
  if (change_waiting_since_ && *change_waiting_since_ <= overdue_since) {
    overdue = 0;
    change_waiting_since_ = now;
  }
  for (; !waiting_since_.empty() && waiting_since_.front().second <= overdue_since;
       waiting_since_.pop_front())
    overdue = waiting_since_.front().first;
  if (overdue && !MUTANT("hold_waits_for_ever")) ring_.send_command(HoldsOverdue{*overdue});
}

// A write that is due and does not begin waits for a lease or a ceiling, which are inputs.
std::optional<Duration> HoldKeeper::next_timeout() const {
  const Duration now = ring_.now().boot;
  if (compared_up_to_ && may_write()) return now;
  std::optional<Duration> since = change_waiting_since_;
  if (!waiting_since_.empty()) evs::earliest(since, waiting_since_.front().second);
  std::optional<Duration> next = write_at_ > now ? write_at_ : std::nullopt;
  if (since) evs::earliest(next, *since + config_.hold_store_timeout + stagger());
  return next;
}

}  // namespace lockd
