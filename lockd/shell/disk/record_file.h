// The file `record` in the state directory, whose lock prevents two daemons from sharing it. The
// voting record is in `record2` (lockd/shell/disk/record_store.h), but earlier releases may have
// left one here. All calls block on the disk.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "lockd/record/record.h"

namespace lockd {

class RecordFile {
 public:
  enum class Trouble : std::uint8_t {
    missing,    // No folder or no file: `lockd init` was not run.
    in_use,     // Another daemon has it.
    foreign,    // The record of another node or cluster.
    unwritten,  // It was read, but a write failed, for example on a full disk. A retry can succeed.
    obsolete,   // Its cluster format is too old: it needs `lockd init --migrate`.
    unusable,   // Anything else: permissions, a broken disk.
  };
  struct Error {
    Trouble trouble{};
    std::string text;  // Names the file and says what to do.
  };

  // Without the lock, the record of a running daemon can be read. It must not be written.
  enum class Lock : std::uint8_t { exclusive, none };

  // The record in this folder, read back and locked until the RecordFile goes.
  static base::Result<RecordFile, Error> open(const std::string& state_dir,
                                              const ClusterId& cluster, base::NodeId self,
                                              Lock lock = Lock::exclusive);

  // Returns the error for a record that belongs to another node or cluster.
  static std::optional<Error> if_foreign(const Record& record, const std::string& path,
                                         const ClusterId& cluster, base::NodeId self);

  RecordFile(RecordFile&& other) noexcept;
  RecordFile& operator=(RecordFile&& other) noexcept;
  ~RecordFile();

  // The record of format 1 in the file, unless it has been retired.
  const std::optional<Record>& record() const { return record_; }

  // Durably replaces that record with retired_content().
  base::Result<void, std::string> retire();

  // A line of text that is not a valid record.
  static base::Buffer retired_content();

 private:
  RecordFile(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}

  int fd_ = -1;
  std::string path_;
  std::optional<Record> record_;
};

// The file's path in a state folder.
std::string record_path(const std::string& state_dir);

}  // namespace lockd
