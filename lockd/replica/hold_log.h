// The minimum holds on this node's disk: their layout, and a copy in memory. The log is a chain of
// checksummed frames, so a torn write or damage only takes it back to an earlier version
// [safety rule 147]. docs/internals/wire.md has the bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/time.h"
#include "base/token_clock.h"
#include "lockd/replica/hold_files.h"
#include "lockd/state/command.h"

namespace lockd {

struct StoredHold {
  NamedHold hold;
  base::Duration end{0};  // On the log's clock.

  static void fields(auto& io, auto& v) {
    io("hold", v.hold);
    io("end", v.end);
  }
};

class HoldLog {
 public:
  static constexpr std::size_t kChangesMax = 2048;

  struct Changes {
    std::vector<SessionId> ended;
    std::vector<StoredHold> stored;

    std::size_t size() const { return ended.size() + stored.size(); }
  };

  // The log moves on to the other file when half of this one is obsolete, but not before it has
  // `file_bytes_min`. Each write then copies at least `copies_min` holds there.
  HoldLog(std::size_t file_bytes_min, std::size_t copies_min)
      : file_bytes_min_(file_bytes_min), copies_min_(copies_min) {}

  // Call this at most once, before append(). A torn write counts as damage.
  DamagedHoldFiles read(const HoldFileContents& files, base::Duration boot, base::WallTime wall);

  // Changes the copy in memory, and returns the write that does the same to the disk. That must be
  // durable before the next call.
  HoldWrite append(Changes changes, std::uint64_t version, base::Duration boot,
                   base::WallTime wall);

  // The log has every change of the table up to this version, and perhaps later ones.
  std::uint64_t version() const { return version_; }
  const std::map<SessionId, StoredHold>& holds() const { return holds_; }

  // The log's clock runs with the boot clock. While the daemon is down, it runs with the wall
  // clock, but never backwards [safety rule 149].
  base::Duration clock_at(base::Duration boot) const { return boot + clock_offset_; }

 private:
  struct Frame;
  struct Scan;

  static Scan scan(base::Bytes file);
  void apply(Frame&& frame);
  void remove(SessionId id);
  bool is_file_spent() const;
  void copy_older_holds(Changes& changes);

  std::size_t file_bytes_min_;
  std::size_t copies_min_;
  std::map<SessionId, StoredHold> holds_;
  std::size_t hold_bytes_ = 0;
  std::uint64_t version_ = 0;
  base::Duration clock_offset_{0};

  std::size_t file_ = kHoldFiles - 1;
  std::size_t offset_ = 0;
  std::uint64_t generation_ = 0;  // It grows with each move to the other file.
  std::uint32_t checksum_ = 0;    // Of the last frame.
  SessionId copied_down_to_{};    // Holds below it may be only in the other file.
  bool wants_other_file_ = true;
};

}  // namespace lockd
