// The descriptors of a client's notes. Each one holds a lock on its file, by which the daemon sees
// that this process or one of its children still runs [safety rule 132].
#pragma once

#include <map>

#include "liblock/api/descriptor.h"
#include "liblock/client/client_machine.h"

namespace liblock {

class NoteFiles {
 public:
  NoteFiles() = default;
  NoteFiles(const NoteFiles&) = delete;
  NoteFiles& operator=(const NoteFiles&) = delete;

  // The remaining descriptors stay open until the process exits.
  ~NoteFiles();

  // It ignores a descriptor that is not a note of the current session.
  void take(Descriptor file, ClientMachine& machine);

  void write_updates(ClientMachine& machine);

 private:
  std::map<base::NoteName, Descriptor> files_;
};

}  // namespace liblock
