#include "liblock/client/holder_notes.h"

#include "base/mutant.h"
#include "liblock/client/failed_work.h"

namespace liblock {

using base::NoteState;

// A note can come late, so any earlier loss may have been in its lockspace.
void HolderNotes::add(const base::NoteName& name) {
  notes_.try_emplace(name, Note{FailedWork::key_of(name.lockspace), true,
                                has_loss_ && !MUTANT("late_note_forgets_loss"), is_persistent_});
  updates_[name] = exit_ends_work_ ? NoteState::ends_at_exit : NoteState::received;
}

void HolderNotes::on_loss(std::uint32_t lockspace) {
  has_loss_ = true;
  for (auto& [name, note] : notes_) {
    if (note.is_current && note.lockspace == lockspace) note.has_loss = true;
  }
}

void HolderNotes::on_persistent_request() {
  if (MUTANT("exit_frees_persistent") || std::exchange(is_persistent_, true)) return;
  for (auto& [name, note] : notes_) note.is_persistent = note.is_persistent || note.is_current;
  withdraw_exit();
}

void HolderNotes::withhold_exit() {
  if (!MUTANT("exit_of_wrapper_is_proof")) withdraw_exit();
}

void HolderNotes::withdraw_exit() {
  exit_ends_work_ = false;
  for (const auto& [name, note] : notes_) {
    if (note.is_current) updates_[name] = NoteState::received;
  }
}

void HolderNotes::end_session() {
  has_loss_ = false;
  std::erase_if(notes_, [this](const auto& one) {
    const auto& [name, note] = one;
    const bool is_idle = note.is_current && !note.is_persistent &&
                         (!note.has_loss || MUTANT("idle_after_loss")) &&
                         !MUTANT("idle_says_nothing");
    if (is_idle) updates_[name] = NoteState::stopped;
    return is_idle;
  });
  for (auto& [name, note] : notes_) note.is_current = false;
}

void HolderNotes::declare(NoteState state) {
  for (const auto& [name, note] : notes_) {
    if (!note.is_persistent) updates_[name] = state;
  }
}

void HolderNotes::forget(const base::NoteName& name) {
  const auto found = notes_.find(name);
  if (found != notes_.end() && !found->second.is_current) notes_.erase(found);
}

std::optional<HolderNotes::Update> HolderNotes::poll_update() {
  if (updates_.empty()) return std::nullopt;
  auto first = updates_.extract(updates_.begin());
  return Update{std::move(first.key()), first.mapped()};
}

}  // namespace liblock
