// The notes of one machine, in memory. They outlive its daemon.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "lockd/clients/recovery/note_store.h"

namespace sim {

class NoteFiles final : public lockd::NoteStore {
 public:
  struct File {
    base::NoteState state{};
    std::uint64_t boot = 0;
    bool is_copy = false;
  };

  // A file is locked while somebody else has a pointer to it, which stands for a descriptor.
  using Descriptor = std::shared_ptr<File>;
  using Folder = std::map<base::NoteName, Descriptor>;

  std::uint64_t boot = 1;
  bool in_memory = true;
  bool is_full = false;
  std::optional<std::uint64_t> boot_on_disk;
  std::optional<Folder> folder;
  std::function<void(lockd::ConnectionId, const base::NoteName&, Descriptor)> pass;

  // The caller ends the processes.
  void reboot() {
    ++boot;
    if (in_memory) folder.reset();
  }

  // A snapshot of a disk keeps the inode numbers, but a copy does not.
  std::optional<Folder> copy(bool keeps_inodes = false) const {
    if (!folder) return std::nullopt;
    Folder copied;
    for (const auto& [name, file] : *folder)
      copied[name] = std::make_shared<File>(File{file->state, file->boot, !keeps_inodes});
    return copied;
  }

  std::optional<std::uint64_t> recorded_boot() const override { return boot_on_disk; }
  void record_boot() override { boot_on_disk = boot; }
  bool has_folder() const override { return folder.has_value(); }
  bool is_in_memory() const override { return in_memory; }

  std::optional<Listing> open_folder() override {
    if (!folder) folder.emplace();
    Listing listing;
    for (const auto& [name, file] : *folder) {
      if (name.session == base::SessionId{}) {
        listing.markers.push_back(name.lockspace);
      } else {
        listing.notes.push_back(name);
      }
    }
    return listing;
  }

  bool add_note(const base::NoteName& name, std::optional<lockd::ConnectionId> client) override {
    if (!folder || (is_full && !folder->contains(name))) return false;
    Descriptor& file = (*folder)[name];
    if (!file) file = std::make_shared<File>();
    if (file->boot != boot || file->is_copy || file->state >= base::NoteState::job_ended)
      *file = {base::NoteState::unknown, boot};
    if (client) pass(*client, name, file);
    return true;
  }

  std::optional<Note> read_note(const base::NoteName& name) const override {
    if (!folder || !folder->contains(name)) return std::nullopt;
    const Descriptor& file = folder->at(name);
    return Note{file->state, file.use_count() > 1, file->boot != boot, file->is_copy};
  }

  void remove_note(const base::NoteName& name) override {
    if (folder) folder->erase(name);
  }

  void add_marker(const std::string& lockspace) override { add_note({{}, lockspace}, {}); }
  void remove_marker(const std::string& lockspace) override { remove_note({{}, lockspace}); }
  bool has_valid_marker(const std::string& lockspace) const override {
    const auto marker = read_note({{}, lockspace});
    return marker && !marker->is_of_other_boot && !marker->is_copy;
  }
};

}  // namespace sim
