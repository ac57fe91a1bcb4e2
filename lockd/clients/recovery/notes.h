// Keeps a note for each local session that was granted a lock in a retaining lockspace, and decides
// from the notes which holders have stopped [safety rules 131, 133, 134]. A marker says that the
// notes of its lockspace are complete.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "lockd/clients/recovery/note_store.h"
#include "lockd/clients/sessions/slots.h"
#include "lockd/replica/replica.h"

namespace lockd {

class Notes {
 public:
  // Without a store there are no notes, and only a reboot proves anything.
  Notes(const SessionsConfig& config, base::NodeId node, const Replica& replica, Slots& slots);

  // Call this before a grant is reported under another member set.
  void follow_marks();

  // Call this before the grant is sent to the client.
  void on_grant(const SessionSlot& slot, RequestId request);

  // Completes the notes from the current table, and removes those that are no longer needed. It
  // returns false if work is left.
  bool sweep(const State& table);

  // Whether the holder of this failure has stopped. For a cold start, this covers all earlier
  // holders on this machine.
  bool proves_harmless(const State& table, SessionId failure) const;

  bool empty() const { return notes_.empty(); }

  // The notes of connected programs whose library has not accepted them.
  std::size_t count_ignored() const;

 private:
  struct Entry {
    std::optional<ConnectionId> offered_to{};
    unsigned sweeps = 0;  // They are counted from the offer.
    bool is_received = false;
  };

  bool open();
  bool keeps_markers() const;
  void add_marker(const std::string& lockspace);
  void remove_marker(const std::string& lockspace);
  bool add_note(const base::NoteName& name, std::optional<ConnectionId> client);
  bool may_be_local(const Session& session) const;
  bool complete_notes(const State& table, const std::string& lockspace);
  bool remove_needless_notes(const State& table);
  bool has_stopped(const base::NoteName& name, const base::RetainingLockspace* mark) const;
  bool accounts_for_all(SessionId cold, const base::RetainingLockspace& mark) const;

  NoteStore* const store_;
  const Host host_;
  const bool has_machine_id_;
  const base::NodeId node_;
  const Replica& replica_;
  Slots& slots_;
  bool is_open_ = false;
  std::map<base::NoteName, Entry> notes_;
  std::set<std::string> markers_;
};

}  // namespace lockd
