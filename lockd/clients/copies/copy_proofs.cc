#include "lockd/clients/copies/copy_proofs.h"

#include <algorithm>

#include "base/mutant.h"
#include "lockd/clients/access/access_rules.h"

namespace lockd {
namespace {

using base::NoteState;

// A step reads and removes this many files at most, and is continued after the pause.
constexpr std::size_t kFilesPerStep = 64;
constexpr base::Duration kProofStepPause = std::chrono::milliseconds(10);

base::NoteName note_of(const CopyKey& key) {
  return {SessionId{key.second}, name_of(key.first)};
}

bool is_held(const std::optional<NoteStore::Note>& note) {
  return note && note->is_locked && note->state == NoteState::received;
}

}  // namespace

CopyProofs::CopyProofs(const SessionsConfig& config, base::NodeId node)
    : config_(config), store_(config.copy_notes.get()), node_(node) {
  if (store_ == nullptr || !store_->has_folder()) return;
  const auto listing = store_->open_folder();
  if (!listing) return;
  is_open_ = true;
  for (const base::NoteName& name : listing->notes) {
    CopyKey key{{}, base::value(name.session)};
    if (name.lockspace.size() > key.first.bytes.size()) continue;
    std::ranges::copy(base::bytes_of(name.lockspace), key.first.bytes.begin());
    watched_.emplace(key, Watch::unread);
  }
}

bool CopyProofs::on_entry(const CopyKey& key, std::optional<ConnectionId> local_client) {
  proofs_.erase(key);
  watched_.erase(key);
  if (store_ == nullptr || !local_client) return false;
  // After a failure the folder is created again, because it may have been deleted.
  is_open_ = (is_open_ && store_->add_note(note_of(key), local_client)) ||
             (store_->open_folder() && store_->add_note(note_of(key), local_client));
  return is_open_;
}

void CopyProofs::on_disconnection(base::Instant now, const CopyKey& key) {
  if (store_ == nullptr || proofs_.contains(key)) return;
  watched_[key] = Watch::unread;
  due_ = std::min(due_.value_or(base::Duration::max()), now.boot + kProofStepPause);
}

void CopyProofs::add(const CopyKey& key, std::uint32_t connection) {
  remember(key, connection);
}

void CopyProofs::remember(const CopyKey& key, std::optional<std::uint32_t> connection) {
  watched_.erase(key);
  if (by_age_.size() >= kProofsMax) forget_oldest();
  proofs_[key] = {connection, table_time_};
  by_age_.emplace_back(table_time_, key);
}

// The note stays as long as the proof, so that the next daemon has it too.
void CopyProofs::forget_oldest() {
  const auto [since, key] = by_age_.front();
  by_age_.pop_front();
  const auto proof = proofs_.find(key);
  if (proof == proofs_.end() || proof->second.since != since) return;
  proofs_.erase(proof);
  if (is_open_) store_->remove_note(note_of(key));
}

bool CopyProofs::is_note_held(const CopyKey& key) const {
  return is_open_ && is_held(store_->read_note(note_of(key)));
}

bool CopyProofs::shows_end(const std::optional<NoteStore::Note>& note) const {
  if (!note) return false;
  if (note->is_of_other_boot) return !note->is_locked && config_.has_machine_id;
  if (note->is_copy) return false;
  return note->state == NoteState::stopped ||
         (note->state == NoteState::received && !note->is_locked);
}

bool CopyProofs::has_ended(const base::GroupKey& group, const CopyEntry& entry) const {
  const CopyKey key{group, entry.id.number};
  const bool is_of_this_node = entry.member.node.node == node_;
  if (const auto proof = proofs_.find(key); proof != proofs_.end()) {
    const std::optional<std::uint32_t>& last = proof->second.connection;
    if (last ? entry.id.connection <= *last : is_of_this_node) return true;
  }
  if (!is_of_this_node) return false;
  if (!entry.id.rejoins || MUTANT("copies_end_without_proof")) return true;
  // A process that holds the note shows that the boot id is not the kernel's.
  if (watched_.contains(key)) return false;
  const bool has_rebooted = config_.has_machine_id && entry.host.machine == config_.host.machine &&
                            entry.host.boot != 0 && entry.host.boot != config_.host.boot;
  return has_rebooted || MUTANT("copies_missing_note_is_proof");
}

std::optional<bool> CopyProofs::is_running(const CopyKey& key) const {
  const auto found = watched_.find(key);
  if (found == watched_.end()) return false;
  if (found->second == Watch::unread) return std::nullopt;
  return found->second == Watch::running;
}

// It returns false if it has reached its limit.
bool CopyProofs::read_notes(std::vector<CopyKey>& news) {
  for (std::size_t files = 0; files < kFilesPerStep; ++files) {
    const auto next = last_read_ ? watched_.upper_bound(*last_read_) : watched_.begin();
    if (next == watched_.end()) {
      last_read_.reset();
      return true;
    }
    const CopyKey& key = last_read_.emplace(next->first);
    const auto note = store_->read_note(note_of(key));
    if (shows_end(note)) {
      remember(key, std::nullopt);
    } else if (note && note->is_locked) {
      const Watch seen = is_held(note) ? Watch::running : Watch::undecided;
      if (std::exchange(next->second, seen) == seen) continue;
    } else {
      // Nobody has this note, so it will never prove anything.
      if (note) store_->remove_note(note_of(key));
      watched_.erase(next);
    }
    news.push_back(key);
  }
  return false;
}

std::vector<CopyKey> CopyProofs::advance(base::Instant now, bool is_serving) {
  if (!is_serving || (watched_.empty() && by_age_.empty())) {
    due_.reset();
    last_step_.reset();
    return {};
  }
  if (due_ && now.boot < *due_) return {};
  // A daemon that was suspended has not followed the table meanwhile.
  table_time_ += std::min(now.boot - last_step_.value_or(now.boot), config_.lease);
  last_step_ = now.boot;
  std::vector<CopyKey> news;
  const bool has_read_all = read_notes(news);
  const auto has_old_proof = [&] {
    return !by_age_.empty() && table_time_ - by_age_.front().first >= kKeptFor;
  };
  for (std::size_t files = 0; files < kFilesPerStep && has_old_proof(); ++files) forget_oldest();
  due_ = now.boot + (has_read_all && !has_old_proof() ? config_.lease / 8 : kProofStepPause);
  return news;
}

}  // namespace lockd
