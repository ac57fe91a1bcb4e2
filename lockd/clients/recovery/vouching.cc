#include "lockd/clients/recovery/vouching.h"

#include <algorithm>
#include <chrono>

namespace lockd {
namespace {

// A step that has reached its limit is continued after this time.
constexpr base::Duration kStepPause = std::chrono::milliseconds(10);

// One step looks at this many failures.
constexpr std::size_t kFailuresPerStep = 4096;

}  // namespace

void Vouching::report_if_forwarded(Instant now, const SessionSlot& slot) {
  const Connection* connection = slot.connection ? connections_.find(*slot.connection) : nullptr;
  if (connection != nullptr && connection->forwarded && slot.phase == SessionSlot::Phase::attached)
    outbox_.submit(now, Locate{slot.id, slot.generation, false});
}

bool Vouching::has_work(const State& table) const {
  return !table.retaining().empty() || !notes_.empty() || !has_located_all_;
}

void Vouching::advance(Instant now, bool is_serving) {
  if (!is_serving || !has_work(*replica_.table())) return due_.reset();
  if (due_ && now.boot < *due_) return;
  const State& table = *replica_.table();
  bool is_done = locate_sessions(now, table);
  is_done = notes_.sweep(table) && is_done;
  is_done = vouch(now, table) && is_done;
  members_.record_machines(now);
  due_ = now.boot + (is_done ? config_.lease / 8 : kStepPause);
}

// Sessions from before format 13 have no machine. A client that has just resumed may not have said
// yet whether it is forwarded.
bool Vouching::locate_sessions(Instant now, const State& table) {
  if (last_located_ == SessionId{}) has_found_unlocated_ = false;
  auto next = slots_.all().upper_bound(last_located_);
  for (std::size_t n = 0; n < config_.sessions_per_step && next != slots_.all().end(); ++n) {
    const SessionSlot& slot = (next++)->second;
    last_located_ = slot.id;
    const Session* session = table.find(slot.id);
    if (session == nullptr || session->host != Host{} || !session->agent().empty()) continue;
    has_found_unlocated_ = true;
    const Connection* connection = slot.connection ? connections_.find(*slot.connection) : nullptr;
    if (connection != nullptr && slot.repeats_up_to && slot.phase == SessionSlot::Phase::attached &&
        !outbox_.queues().has_commands_of(slot.id))
      outbox_.submit(now, Locate{slot.id, slot.generation, !connection->forwarded});
  }
  if (next != slots_.all().end()) return false;
  last_located_ = {};
  has_located_all_ = !has_found_unlocated_;
  return true;
}

bool Vouching::vouch(Instant now, const State& table) {
  if (last_command_ && replica_.is_pending(*last_command_)) return true;
  const bool is_recorded = table.machines().of(self_.node).recorded == config_.host.machine;
  const auto& failures = table.failures().all();
  HolderGone gone;
  auto next = failures.upper_bound(last_failure_);
  for (std::size_t visited = 0, examined = 0;
       next != failures.end() && visited < kFailuresPerStep && examined < HolderGone::kFailuresMax;
       ++visited) {
    const auto& [id, failure] = *next++;
    last_failure_ = id;
    const bool is_own = failure.holder == kNobody
                            ? is_recorded && std::ranges::count(failure.awaited, self_.node) > 0
                            : table.find(id)->at.node == self_.node &&
                                  table.stage_of(id) == base::FailureStage::fencing;
    if (!is_own) continue;
    ++examined;
    if (notes_.proves_harmless(table, id)) gone.failures.push_back(id);
  }
  if (!gone.failures.empty() && replica_.submit(now, gone)) last_command_ = replica_.last_command();
  if (next != failures.end()) return false;
  last_failure_ = {};
  return true;
}

}  // namespace lockd
