#include "lockd/clients/connections/client_scheduler.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"

namespace lockd {

void ClientScheduler::Share::enqueue() {
  if (parent == nullptr || place) return;
  used = std::max(used, parent->virtual_time);
  place = parent->waiting.emplace(used, this);
  parent->enqueue();
}

void ClientScheduler::Share::dequeue() {
  if (!place) return;
  parent->waiting.erase(*std::exchange(place, std::nullopt));
  if (parent->waiting.empty()) parent->dequeue();
}

void ClientScheduler::Share::requeue(base::Duration new_used) {
  used = new_used;
  parent->waiting.erase(*place);
  place = parent->waiting.emplace(used, this);
}

void ClientScheduler::Share::charge(base::Duration time) {
  if (parent == nullptr) return;
  parent->virtual_time = used;
  requeue(used + time);
  parent->limit_catch_up();
  parent->charge(time);
}

// It checks all children, because more may be waiting now than when one of them was charged.
void ClientScheduler::Share::limit_catch_up() {
  const auto others = std::max<std::ptrdiff_t>(std::ssize(waiting) - 1, 1);
  const base::Duration limit =
      virtual_time + (MUTANT("pause_multiplied_by_clients") ? kCatchUpMax : kCatchUpMax / others);
  while (waiting.rbegin()->first > limit) waiting.rbegin()->second->requeue(limit);
}

void ClientScheduler::add(ConnectionId connection, const Peer& peer) {
  const std::uint64_t user = MUTANT("time_shared_by_connection") ? 0 : peer.uid;
  Share* share = &root_;
  for (const std::uint64_t key : {user, std::uint64_t{peer.claimed_uid}, base::value(connection)}) {
    Share& child = share->children[key];
    child.key = key;
    child.parent = std::exchange(share, &child);
  }
  inputs_[connection].share = share;
}

void ClientScheduler::remove(ConnectionId connection) {
  const auto input = inputs_.extract(connection);
  if (!input) return;
  Share* share = input.mapped().share;
  share->dequeue();
  while (share != &root_ && share->children.empty()) {
    const std::uint64_t key = share->key;
    share = share->parent;
    share->children.erase(key);
  }
}

void ClientScheduler::receive(ConnectionId connection, base::Bytes bytes) {
  if (!paused_ && !has_backlog()) {
    const bool unlimited = MUTANT("clients_without_time_budget");
    bytes = bytes.subspan(
        serve(connection, bytes, unlimited ? base::Duration::max() : kTurnBudget - spent_));
  }
  if (bytes.empty()) return;
  Input& input = inputs_.at(connection);
  input.bytes.insert(input.bytes.end(), bytes.begin(), bytes.end());
  input.share->enqueue();
  if (input.bytes.size() >= kBufferedBytesMax && std::exchange(input.reading, false))
    driver_.set_reading(connection, false);
}

void ClientScheduler::hang_up(ConnectionId connection, HangUp how) {
  Input& input = inputs_.at(connection);
  input.hang_up = how;
  input.share->enqueue();
}

void ClientScheduler::finish_turn() {
  const base::Duration budget = turn_budget();
  while (has_backlog() && spent_ < budget) serve_slice();
  spent_ = {};
  busy_since_.reset();
  if (!has_backlog()) return;
  ++full_turns_;
  busy_since_ = driver_.read_clocks().raw;
}

base::Duration ClientScheduler::turn_budget() const {
  if (!busy_since_ || MUTANT("clients_starved_by_ring")) return kTurnBudget;
  return std::clamp(driver_.read_clocks().raw - *busy_since_, kTurnBudget, kTurnBudgetMax);
}

std::size_t ClientScheduler::serve(ConnectionId connection, base::Bytes bytes,
                                   base::Duration limit) {
  base::Instant now = driver_.read_clocks();
  const base::Duration start = now.raw;
  std::size_t served = 0;
  while (served < bytes.size() && now.raw - start < limit) {
    served += driver_.serve_request(now, connection, bytes.subspan(served));
    now = driver_.read_clocks();
  }
  spent_ += now.raw - start;
  return served;
}

void ClientScheduler::serve_slice() {
  Share* share = &root_;
  while (!share->waiting.empty()) share = share->waiting.begin()->second;
  const ConnectionId connection{share->key};
  Input& input = inputs_.at(connection);

  const base::Duration before = spent_;
  const bool ends = input.served == input.bytes.size();
  if (ends) {
    const base::Instant now = driver_.read_clocks();
    driver_.serve_hang_up(now, connection, *input.hang_up);
    spent_ += driver_.read_clocks().raw - now.raw;
  } else {
    input.served += serve(connection, base::Bytes(input.bytes).subspan(input.served), kSlice);
  }
  share->charge(spent_ - before);

  if (ends) return remove(connection);
  if (input.served < input.bytes.size() || input.hang_up) return;
  share->dequeue();
  input.bytes = base::Buffer();
  input.served = 0;
  if (!std::exchange(input.reading, true)) driver_.set_reading(connection, true);
}

}  // namespace lockd
