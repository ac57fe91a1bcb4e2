#include "lockd/clients/copies/own_copies.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/mutant.h"

namespace lockd {
namespace {

// A step that has reached its limit is continued after this time.
constexpr base::Duration kSweepStepPause = std::chrono::milliseconds(10);
constexpr std::size_t kCommandsPerStep = 64;

UpdateCopies::Update as_update(const CopyEntry& entry) {
  return {entry.id,           entry.member,    entry.complete_in,
          entry.host.machine, entry.host.boot, entry.is_running};
}

}  // namespace

// ---- Connections ----

void OwnCopies::on_entry(ConnectionId id, const liblock::protocol::GroupEnter& wish) {
  const base::MemberId member = instances_.id_of_member(id);
  const CopyKey key{wish.group, wish.copy.number};
  if (const auto other = own_.find(key); other != own_.end()) {
    if (wish.copy.connection < other->second.entry.id.connection) return;
    keys_.erase(other->second.connection);
  }
  const Connection& connection = *connections_.find(id);
  const bool is_local =
      connection.wire.peer().is_local() && !connection.wire.is_gateway() && !connection.forwarded;
  const Host host = is_local ? config_.host : Host{};
  const bool has_note = proofs_.on_entry(key, is_local ? std::optional(id) : std::nullopt);
  own_[key] = {id, {wish.copy, member, 0, host.machine, host.boot, has_note}};
  keys_[id] = key;
  changed_.insert(key);
}

void OwnCopies::on_status(ConnectionId id, std::uint64_t complete_in) {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return;
  if (std::exchange(own_.at(key->second).entry.complete_in, complete_in) != complete_in)
    changed_.insert(key->second);
}

void OwnCopies::on_leave(ConnectionId id) {
  if (keys_.contains(id)) disconnect(id, true);
}

// A library may have given up the connection without room for its Close. If it has exited instead,
// its note will soon show that.
void OwnCopies::on_close_by_client(ConnectionId id) {
  const auto key = keys_.find(id);
  if (key == keys_.end()) return;
  if (!proofs_.is_note_held(key->second) || MUTANT("copies_close_is_proof")) disconnect(id, true);
}

void OwnCopies::on_disconnection(Instant now, ConnectionId id) {
  const auto found = keys_.find(id);
  if (found == keys_.end()) return;
  const CopyKey key = found->second;
  const UpdateCopies::Update last = own_.at(key).entry;
  disconnect(id, !last.id.rejoins);
  if (last.is_running) proofs_.on_disconnection(now, key);
}

void OwnCopies::disconnect(ConnectionId id, bool has_ended) {
  const CopyKey key = keys_.extract(id).mapped();
  if (has_ended) proofs_.add(key, own_.at(key).entry.id.connection);
  own_.erase(key);
  changed_.insert(key);
}

// ---- The table ----

// Only one node needs to say it. A change that is not done can still be undone.
bool OwnCopies::is_of_removed_node(const CopyEntry& entry) const {
  return instances_.processes().ring().representative == self_.node &&
         replica_.table()->membership()->in_force->find(entry.member.node.node) == nullptr &&
         replica_.members().done;
}

OwnCopies::Correction OwnCopies::correction_of(const base::GroupKey& group,
                                               const CopyEntry& entry) const {
  const CopyKey key{group, entry.id.number};
  UpdateCopies::Update wanted = as_update(entry);
  if (const auto own = own_.find(key); own != own_.end()) {
    if (own->second.entry.id.connection >= entry.id.connection) wanted = own->second.entry;
  } else if (proofs_.has_ended(group, entry)) {
    return {.end = UpdateCopies::Cause::exited};
  } else if (entry.member.node.node == self_.node) {
    const std::optional<bool> is_running = proofs_.is_running(key);
    wanted.is_running = is_running.value_or(entry.is_running);
    if (is_running == true) {
      wanted.machine = config_.host.machine;
      wanted.boot = config_.host.boot;
    }
  } else if (is_of_removed_node(entry)) {
    return {.end = UpdateCopies::Cause::node_removed};
  }
  return wanted == as_update(entry) ? Correction{} : Correction{wanted};
}

bool OwnCopies::submit(Instant now, const UpdateCopies& command) {
  if (!replica_.submit(now, command)) return false;
  last_command_ = replica_.last_command();
  return true;
}

// If a command finds no room, the next sweep repeats it.
void OwnCopies::submit_corrections(Instant now, const GroupCopies& table) {
  std::map<std::pair<base::GroupKey, UpdateCopies::Cause>, UpdateCopies> commands;
  const std::size_t most = std::min(config_.sessions_per_step, UpdateCopies::kUpdatesMax);
  for (std::size_t n = 0; n < most && commands.size() < kCommandsPerStep && !changed_.empty();
       ++n) {
    const auto [group, number] = changed_.extract(changed_.begin()).value();
    const GroupRecord* record = table.find(group);
    const CopyEntry* entry = record != nullptr ? record->find(number) : nullptr;
    const Correction correction = entry != nullptr ? correction_of(group, *entry) : Correction{};
    if (correction.update)
      commands[{group, UpdateCopies::Cause::exited}].updates.push_back(*correction.update);
    if (correction.end) {
      const std::uint64_t generation =
          correction.end == UpdateCopies::Cause::exited ? 0 : entry->generation;
      commands[{group, *correction.end}].ends.push_back({number, generation});
    }
  }
  for (auto& [key, command] : commands) {
    std::tie(command.group, command.cause) = key;
    if (submit(now, command) && command.cause != UpdateCopies::Cause::exited)
      connections_.report(CopiesGivenUp{command.group, command.cause, command.ends.size()});
  }
}

void OwnCopies::sweep(const GroupCopies& table) {
  if (next_swept_ == CopyKey{}) swept_digest_ = table.digest();
  std::size_t visited = 0;
  for (auto at = table.all().lower_bound(next_swept_.first); at != table.all().end(); ++at) {
    const auto& [group, record] = *at;
    const std::uint64_t first = group == next_swept_.first ? next_swept_.second : 0;
    for (auto entry = record.entries.lower_bound(first); entry != record.entries.end(); ++entry) {
      next_swept_ = {group, entry->first};
      if (++visited > config_.sessions_per_step) return;
      const Correction correction = correction_of(group, entry->second);
      if (correction.update || correction.end) changed_.insert(next_swept_);
    }
  }
  next_swept_ = {};
}

void OwnCopies::advance(Instant now, bool is_serving) {
  for (const CopyKey& key : proofs_.advance(now, is_serving)) changed_.insert(key);
  const GroupCopies* table = is_serving ? &replica_.table()->group_copies() : nullptr;
  if (table == nullptr || table->all().empty()) {
    changed_.clear();
    next_swept_ = {};
    return due_.reset();
  }
  // Changes that arrive while a command is under way share the next one.
  if (last_command_ && replica_.is_pending(*last_command_)) return due_.reset();
  const auto next_step = [&] {
    const bool is_current = next_swept_ == CopyKey{} && swept_digest_ == table->digest();
    return last_step_ + (is_current ? config_.lease / 8 : kSweepStepPause);
  };
  if (now.boot >= next_step()) {
    sweep(*table);
    last_step_ = now.boot;
  }
  if (!changed_.empty()) submit_corrections(now, *table);
  due_ = changed_.empty() ? next_step() : now.boot + kSweepStepPause;
}

std::optional<base::Duration> OwnCopies::next_timeout() const {
  const auto notes = proofs_.next_timeout();
  return due_ && notes ? std::min(*due_, *notes) : due_ ? due_ : notes;
}

}  // namespace lockd
