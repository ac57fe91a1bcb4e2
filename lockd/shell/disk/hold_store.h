// The two files with this node's minimum holds (lockd/replica/hold_files.h). Their room is reserved
// at the start, so that a disk which fills up later stops no job. All calls block on the disk.
#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"
#include "lockd/daemon.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class HoldStore {
 public:
  explicit HoldStore(std::string state_dir) : state_dir_(std::move(state_dir)) {}

  // Creates missing files, and gives their contents to the daemon. It logs what goes wrong.
  void load(Daemon& daemon, const Log& log) const;

  // The write is durable on success. This may be called in another thread.
  base::Result<void, std::string> write(const HoldWrite& write) const;

  // A new cluster, or a node that joins one, must not bring holds along. Returns 0 or an errno.
  int remove() const;

 private:
  std::string path_of(std::size_t file) const;
  std::size_t bytes_to_reserve() const;

  std::string state_dir_;
};

}  // namespace lockd
