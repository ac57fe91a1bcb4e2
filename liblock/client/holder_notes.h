// Decides what the client writes into the notes that its daemon passes to it [safety rule 132].
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/retention.h"

namespace liblock {

class HolderNotes {
 public:
  using Update = std::pair<base::NoteName, base::NoteState>;

  // The note is of the current session.
  void add(const base::NoteName& name);

  // `lockspace` is the key of FailedWork.
  void on_loss(std::uint32_t lockspace);

  // A persistent lock protects something that outlives the program, so nothing is stated any more.
  void on_persistent_request();

  // The program starts processes that may outlive it.
  void withhold_exit();

  // No grant of this session will reach the program any more, and it has given up its valid locks.
  void end_session();

  // The program states this about all its sessions, and will take no more locks.
  void declare(base::NoteState state);

  // The daemon has removed the note.
  void forget(const base::NoteName& name);

  std::optional<Update> poll_update();

 private:
  struct Note {
    std::uint32_t lockspace = 0;
    bool is_current = true;
    bool has_loss = false;
    bool is_persistent = false;
  };

  void withdraw_exit();

  std::map<base::NoteName, Note> notes_;
  std::map<base::NoteName, base::NoteState> updates_;
  bool has_loss_ = false;  // It is about the current session.
  bool is_persistent_ = false;
  bool exit_ends_work_ = true;
};

}  // namespace liblock
