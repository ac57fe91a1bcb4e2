// The files in which a daemon that stops in order leaves the table to its successor [safety rule
// 111]. One lies beside the socket, if that is in memory. A file that the configuration names is a
// second copy. Nothing that goes wrong with them keeps lockd from starting or stopping.
#pragma once

#include <optional>
#include <string>

#include "lockd/daemon.h"
#include "lockd/shell/config.h"
#include "lockd/shell/log/log.h"

namespace lockd {

// Says why the file that the configuration names cannot be written, and what to do. The result is
// empty if it can be, or if there is none.
std::string advice_on_saved_table(const Config& config);

class SavedTableFile {
 public:
  // `log` must outlive this object.
  SavedTableFile(const Config& config, const Log& log);

  // Applies a changed `saved_table`.
  void configure(const Config& config);

  // It is false if saving is turned off, or if there is no place for a file.
  bool is_enabled() const { return uses_memory_ || is_named_writable_; }

  // Removes both files, and passes the content of one to a daemon that has had no input yet.
  void load(Daemon& daemon) const;

  void store(const Replica& replica) const;

 private:
  void store_in(const std::string& path, const std::optional<base::Buffer>& content,
                const Replica& replica) const;

  const std::string beside_socket_;
  const bool is_socket_in_memory_;
  const Log& log_;
  std::string named_;
  bool uses_memory_ = false;
  bool is_named_writable_ = false;
};

}  // namespace lockd
