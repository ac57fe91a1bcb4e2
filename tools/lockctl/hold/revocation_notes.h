// A keeper exits when its lock is lost. If the lock was revoked, it leaves a note in its folder, so
// that `lockctl held` and `unlock` can still say who revoked it.
#pragma once

#include <string>
#include <utility>

#include "tools/lockctl/hold/keeper_place.h"

namespace tools::lockctl {

// Errors are ignored, because a note only improves a message.
class RevocationNotes {
 public:
  // The KeeperId::session under which the note of a detached lock can also be read.
  static constexpr const char* kDetached = "detached";

  explicit RevocationNotes(std::string folder) : folder_(std::move(folder)) {}

  // This also removes the notes that are older than a day.
  void write(const KeeperId& id, bool detached, const std::string& revocation) const;

  // Returns an empty string if there is no note.
  std::string read(const KeeperId& id) const;

  // Call this when the lock has been taken again.
  void remove(const KeeperId& id) const;

 private:
  std::string path_of(const KeeperId& id) const;
  void remove_old() const;

  std::string folder_;
};

}  // namespace tools::lockctl
