#include "lockd/clients/recovery/notes.h"

#include <algorithm>
#include <vector>

#include "base/mutant.h"

namespace lockd {
namespace {

using base::NoteName;
using base::NoteState;

// A sweep creates, reads or removes about this many files of each kind.
constexpr std::size_t kFilesPerSweep = 128;

// A library has so many sweeps to accept a note.
constexpr unsigned kSweepsForLibrary = 4;

std::span<const base::RetainingLockspace> marks_of(const MemberSetPtr& set) {
  if (set == nullptr) return {};
  return set->settings.retaining;
}

}  // namespace

// After a reboot no earlier holder is left, so the notes are complete. Either sign alone could come
// from a deleted folder or a restored disk.
Notes::Notes(const SessionsConfig& config, base::NodeId node, const Replica& replica, Slots& slots)
    : store_(config.notes.get()),
      host_(config.host),
      has_machine_id_(config.has_machine_id),
      node_(node),
      replica_(replica),
      slots_(slots) {
  if (store_ == nullptr) return;
  const MemberSetPtr set = replica.member_set();
  const auto boot = store_->recorded_boot();
  const bool has_folder = store_->has_folder();
  if (!boot && !has_folder && marks_of(set).empty()) return;
  const bool has_rebooted = (!has_folder || MUTANT("record_alone_is_reboot")) &&
                            ((boot && boot != host_.boot) || MUTANT("no_folder_is_reboot"));
  if (!open() || !has_rebooted || !keeps_markers() || MUTANT("no_marker_after_reboot")) return;
  for (const base::RetainingLockspace& mark : marks_of(set)) add_marker(mark.name);
}

// Notes that were deleted meanwhile are forgotten, and all are offered again.
bool Notes::open() {
  if (store_->recorded_boot() != host_.boot) store_->record_boot();
  const auto listing = store_->open_folder();
  is_open_ = listing.has_value();
  if (!listing) return false;
  notes_.clear();
  for (const NoteName& name : listing->notes) notes_[name];
  markers_ = {listing->markers.begin(), listing->markers.end()};
  return true;
}

bool Notes::keeps_markers() const {
  return (has_machine_id_ || MUTANT("marker_without_machine_id")) &&
         (store_->is_in_memory() || MUTANT("marker_outside_tmpfs"));
}

void Notes::add_marker(const std::string& lockspace) {
  markers_.insert(lockspace);
  store_->add_marker(lockspace);
}

void Notes::remove_marker(const std::string& lockspace) {
  store_->remove_marker(lockspace);
  markers_.erase(lockspace);
}

void Notes::follow_marks() {
  const MemberSetPtr set = replica_.member_set();
  for (const std::string& lockspace : std::set(markers_)) {
    if (std::ranges::count(marks_of(set), lockspace, &base::RetainingLockspace::name) == 0 &&
        !MUTANT("marker_outlives_mark"))
      remove_marker(lockspace);
  }
}

bool Notes::add_note(const NoteName& name, std::optional<ConnectionId> client) {
  const auto known = notes_.find(name);
  if (known != notes_.end() && (!client || known->second.offered_to == client)) return true;
  if ((is_open_ || open()) && store_->add_note(name, client)) {
    notes_[name] = {client};
    return true;
  }
  is_open_ = false;  // The folder may have been deleted.
  if (!MUTANT("marker_outlives_failed_note")) remove_marker(name.lockspace);
  return false;
}

// A session from before format 13 may have no machine yet.
bool Notes::may_be_local(const Session& session) const {
  return session.at.node == node_ && session.agent().empty() &&
         (session.host == host_ || session.host == Host{});
}

void Notes::on_grant(const SessionSlot& slot, RequestId request) {
  const State& table = *replica_.table();
  if (store_ == nullptr || table.retaining().empty()) return;
  const auto lock = table.find_lock(slot.id, request);
  const base::RetainingLockspace* mark = lock ? table.find_retaining(lock->on.lockspace) : nullptr;
  if (mark != nullptr && may_be_local(*table.find(slot.id)) && !MUTANT("grant_without_note"))
    add_note({slot.id, mark->name}, slot.connection);
}

bool Notes::sweep(const State& table) {
  if (store_ == nullptr) return true;
  bool is_done = true;
  for (const base::RetainingLockspace& mark : table.retaining()) {
    if (!keeps_markers() || (is_open_ && store_->has_valid_marker(mark.name))) continue;
    const auto cold = table.cold_failure_of(base::bytes_of(mark.name));
    const bool knows_all_holders =
        (!cold || table.failures().find(*cold)->harmless) && !table.has_cached_locks_in(mark.name);
    // The folder is read again, because it may have been deleted or restored.
    if ((knows_all_holders || MUTANT("marker_during_cold")) && open() &&
        !store_->has_valid_marker(mark.name))
      is_done = complete_notes(table, mark.name) && is_done;
  }
  return remove_needless_notes(table) && is_done;
}

// It returns false if it has reached its limit.
bool Notes::complete_notes(const State& table, const std::string& lockspace) {
  const std::size_t before = notes_.size();
  for (const auto& [id, session] : table.sessions()) {
    if (!may_be_local(session) || MUTANT("marker_without_notes")) continue;
    const Failure* failure = table.failures().find(id);
    const bool needs_note =
        failure != nullptr
            ? failure->lockspace == lockspace && failure->holder != kNobody
            : session.is_of_client() && table.locks().holds_in(id, base::bytes_of(lockspace));
    if (!needs_note) continue;
    if (notes_.size() >= before + kFilesPerSweep) return false;
    const SessionId holder = failure != nullptr ? failure->holder : id;
    const SessionSlot* slot = slots_.find(holder);
    const bool is_served = slot != nullptr && slot->phase == SessionSlot::Phase::attached;
    if (!add_note({holder, lockspace}, is_served ? slot->connection : std::nullopt)) return true;
  }
  if (!MUTANT("no_marker_from_table")) add_marker(lockspace);
  return true;
}

bool Notes::remove_needless_notes(const State& table) {
  std::set<NoteName> unconfirmed;
  const SessionTable::ByUser& failures = table.session_table().failures_per_user();
  for (auto user = failures.lower_bound({node_, 0});
       user != failures.end() && user->first.first == node_; ++user) {
    for (const SessionId id : user->second) {
      const Failure* failure = table.failures().find(id);
      if (failure != nullptr && !failure->harmless)
        unconfirmed.insert({failure->holder, failure->lockspace});
    }
  }
  std::size_t removed = 0;
  std::size_t read = 0;
  for (auto next = notes_.begin(); next != notes_.end();) {
    auto& [name, entry] = *next;
    const auto cold = table.cold_failure_of(base::bytes_of(name.lockspace));
    const bool is_forgotten = cold && name.session < *cold &&
                              !table.failures().find(*cold)->harmless &&
                              !MUTANT("cold_start_drops_notes");
    if (table.find(name.session) != nullptr || unconfirmed.contains(name) || is_forgotten) {
      if (entry.offered_to && !entry.is_received && ++entry.sweeps % kSweepsForLibrary == 0) {
        const auto note = ++read <= kFilesPerSweep ? store_->read_note(name) : std::nullopt;
        entry.is_received = note && note->state != NoteState::unknown;
        if (read > kFilesPerSweep) --entry.sweeps;
      }
      ++next;
    } else if (++removed <= kFilesPerSweep) {
      store_->remove_note(name);
      next = notes_.erase(next);
    } else {
      return false;
    }
  }
  return true;
}

std::size_t Notes::count_ignored() const {
  return static_cast<std::size_t>(std::ranges::count_if(notes_, [&](const auto& one) {
    const SessionSlot* slot = slots_.find(one.first.session);
    return !one.second.is_received && one.second.sweeps >= kSweepsForLibrary && slot != nullptr &&
           slot->connection;
  }));
}

// ---- Proofs ----

bool Notes::has_stopped(const NoteName& name, const base::RetainingLockspace* mark) const {
  const auto note = store_->read_note(name);
  if (!note) return MUTANT("deleted_note_is_proof");
  if (note->is_of_other_boot) return !note->is_locked && has_machine_id_;
  if (note->is_copy && !MUTANT("copied_note_counts")) return false;
  const bool trusts = (mark != nullptr && mark->trust_exits) || MUTANT("exit_always_trusted");
  switch (note->state) {
    case NoteState::stopped:
      return !MUTANT("statement_ignored");
    case NoteState::job_ended:
      return trusts;
    case NoteState::ends_at_exit:
      return trusts && (!note->is_locked || MUTANT("locked_note_is_exit")) &&
             store_->is_in_memory() && !MUTANT("no_exit_proof");
    case NoteState::received:
    case NoteState::unknown:
      break;
  }
  return trusts && !note->is_locked && MUTANT("undeclared_exit_is_proof");
}

bool Notes::accounts_for_all(SessionId cold, const base::RetainingLockspace& mark) const {
  if (MUTANT("presence_accounts")) return true;
  if (!is_open_) return false;
  const auto is_harmless = [&](const auto& one) {
    const NoteName& name = one.first;
    return name.lockspace != mark.name || name.session > cold || has_stopped(name, &mark);
  };
  return (store_->has_valid_marker(mark.name) || MUTANT("cold_start_needs_no_marker")) &&
         std::ranges::all_of(notes_, is_harmless);
}

bool Notes::proves_harmless(const State& table, SessionId id) const {
  const Failure& failure = *table.failures().find(id);
  const base::RetainingLockspace* mark = table.find_retaining(base::bytes_of(failure.lockspace));
  if (failure.holder == kNobody) return mark != nullptr && accounts_for_all(id, *mark);
  const Host& host = table.find(id)->host;
  if (host.machine != host_.machine) return false;
  const NoteName name{failure.holder, failure.lockspace};
  if (host.boot != host_.boot) {
    // A process that holds the note shows that the boot id is not the kernel's.
    const auto note = store_ != nullptr ? store_->read_note(name) : std::nullopt;
    return (has_machine_id_ || MUTANT("boot_without_machine_id")) && host.boot != 0 &&
           (!note || !note->is_locked || MUTANT("boot_beats_locked_note")) &&
           !MUTANT("no_boot_proof");
  }
  if (notes_.contains(name)) return has_stopped(name, mark);

  // The daemon has crashed before it could report a grant.
  return is_open_ && (store_->has_valid_marker(name.lockspace) || MUTANT("missing_note_is_proof"));
}

}  // namespace lockd
