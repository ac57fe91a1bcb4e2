// The files behind lockd/clients/recovery/notes.h. They outlive the daemon, and may have been
// deleted, copied or restored at any time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/retention.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

class NoteStore {
 public:
  struct Listing {
    std::vector<base::NoteName> notes;
    std::vector<std::string> markers;  // Invalid ones are included.
  };

  struct Note {
    base::NoteState state{};
    bool is_locked = false;  // A process has its descriptor, or the file cannot be examined.
    bool is_of_other_boot = false;
    bool is_copy = false;
  };

  virtual ~NoteStore() = default;

  // The boot id is kept on the disk, apart from the folder.
  virtual std::optional<std::uint64_t> recorded_boot() const = 0;
  virtual void record_boot() = 0;

  virtual bool has_folder() const = 0;
  virtual bool is_in_memory() const = 0;

  // Creates the folder if it is missing. It returns nothing if the folder cannot be used.
  virtual std::optional<Listing> open_folder() = 0;

  // Creates the note, unless a valid one is there that says nothing final. The client, if there is
  // one, gets a locked descriptor with the next bytes. It returns false after a failure.
  virtual bool add_note(const base::NoteName& name, std::optional<ConnectionId> client) = 0;
  virtual std::optional<Note> read_note(const base::NoteName& name) const = 0;
  virtual void remove_note(const base::NoteName& name) = 0;

  // A marker is valid only in its boot, and not as a copy.
  virtual void add_marker(const std::string& lockspace) = 0;
  virtual bool has_valid_marker(const std::string& lockspace) const = 0;
  virtual void remove_marker(const std::string& lockspace) = 0;
};

}  // namespace lockd
