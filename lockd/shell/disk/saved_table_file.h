// The file in which a daemon that stops in order leaves the table to its successor [safety rule
// 111]. Nothing that goes wrong with it keeps lockd from starting or stopping.
#pragma once

#include <string>

#include "lockd/daemon.h"
#include "lockd/shell/config.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class SavedTableFile {
 public:
  // `log` must outlive this object.
  SavedTableFile(const Config& config, const Log& log);

  // It is false if saving is turned off, or if the default place is not in memory.
  bool is_enabled() const { return !path_.empty(); }

  // Removes the file, and passes its content to a daemon that has had no input yet.
  void load(Daemon& daemon) const;

  void store(const Replica& replica) const;

 private:
  std::string path_;
  const Log& log_;
};

}  // namespace lockd
