#include "liblock/api/note_files.h"

#include <sys/stat.h>

#include <list>
#include <mutex>
#include <new>
#include <utility>

#include "base/os/note_file.h"

namespace liblock {
namespace {

bool is_removed(const Descriptor& file) {
  struct stat status {};
  return fstat(file.get(), &status) == 0 && status.st_nlink == 0;
}

// The list is never destroyed, because threads may still work while the process exits. A forked
// child can inherit a locked mutex, and then only leaks the descriptor.
void keep_until_exit(Descriptor& file) {
  static std::mutex mutex;
  static std::list<Descriptor>* kept = nullptr;
  const std::unique_lock lock(mutex, std::try_to_lock);
  if (!lock.owns_lock()) return file.leak();
  try {
    if (kept == nullptr) kept = new std::list<Descriptor>;
    kept->remove_if(is_removed);
    kept->push_back(std::move(file));
  } catch (const std::bad_alloc&) {
    file.leak();
  }
}

}  // namespace

NoteFiles::~NoteFiles() {
  for (auto& [name, file] : files_) keep_until_exit(file);
}

void NoteFiles::take(Descriptor file, ClientMachine& machine) {
  const auto note = base::read_note(file.get());
  if (!note) return;
  std::erase_if(files_, [&](const auto& one) {
    const bool is_needless = one.first.session != note->name.session && is_removed(one.second);
    if (is_needless) machine.notes().forget(one.first);
    return is_needless;
  });
  if (!machine.take_note(note->name)) return;
  files_[note->name] = std::move(file);
  write_updates(machine);
}

// The first byte of a file is overwritten in place, so a lack of space cannot prevent it.
void NoteFiles::write_updates(ClientMachine& machine) {
  while (const auto update = machine.notes().poll_update()) {
    const auto file = files_.find(update->first);
    if (file == files_.end()) continue;
    base::write_note_state(file->second.get(), update->second);
    if (update->second == base::NoteState::stopped) files_.erase(file);
  }
}

}  // namespace liblock
