// Stores the notes in a private folder beside the socket, and the boot id in the state directory.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "liblock/api/descriptor.h"
#include "lockd/clients/recovery/note_store.h"
#include "lockd/shell/config.h"
#include "lockd/shell/log/log.h"
#include "lockd/state/session_table.h"

namespace lockd {

class NoteFolder final : public NoteStore {
 public:
  using Pass = std::function<void(ConnectionId, liblock::Descriptor)>;

  // `kind` is part of the folder's name.
  NoteFolder(const Config& config, const Host& host, Log& log, Pass pass,
             const std::string& kind = "notes");

  std::optional<std::uint64_t> recorded_boot() const override;
  void record_boot() override;
  bool has_folder() const override;
  bool is_in_memory() const override { return is_in_memory_; }
  std::optional<Listing> open_folder() override;
  bool add_note(const base::NoteName& name, std::optional<ConnectionId> client) override;
  std::optional<Note> read_note(const base::NoteName& name) const override;
  void remove_note(const base::NoteName& name) override;
  void add_marker(const std::string& lockspace) override;
  bool has_valid_marker(const std::string& lockspace) const override;
  void remove_marker(const std::string& lockspace) override;

 private:
  bool is_private() const;
  std::string path_of(const base::NoteName& name) const;
  bool report_failure(const std::string& path, int error) const;

  std::string folder_;
  std::string boot_file_;
  std::uint64_t boot_;
  bool is_in_memory_;
  Log& log_;
  Pass pass_;
};

}  // namespace lockd
