// Reports slow disks in the log: that of this node, and those of other nodes for which the cluster
// or an orderly stop waits. docs/operating.md, "Slow disks", explains the messages.
#pragma once

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "lockd/members/member_change.h"
#include "lockd/replica/replica.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class SlowDiskLog {
 public:
  // `replica` and `log` must outlive it. A disk is slow if a sync takes longer than `limit`.
  SlowDiskLog(const Replica& replica, std::string state_dir, base::Duration limit, Log& log)
      : replica_(replica), state_dir_(std::move(state_dir)), limit_(limit), log_(log) {}

  // Logs what has changed since the last call. `sync_time` is that of this node's disk.
  void attend(base::Instant now, base::Duration sync_time) {
    watch_own_disk(sync_time);
    if (changes(delaying_epoch_, replica_.disks_delaying_epoch(now))) {
      log_.repeated(LogLevel::warning, "no locks are granted or renewed until a slow disk responds",
                    {{"disk_of", nodes_in_words(delaying_epoch_)},
                     {"advice", "check the disk that holds the state directory on that node"}});
    }
    if (changes(delaying_stop_, replica_.disks_delaying_stop())) {
      log_.repeated(LogLevel::warning, "shutdown is waiting for a slow disk",
                    {{"disk_of", nodes_in_words(delaying_stop_)},
                     {"cause", "programs on other nodes would lose their locks"},
                     {"advice", "repair that disk, or send SIGTERM again to stop anyway"}});
    }
  }

 private:
  // Stores `present`, and returns whether it is worth a new message.
  static bool changes(std::vector<base::NodeId>& known, std::vector<base::NodeId> present) {
    if (known == present) return false;
    known = std::move(present);
    return !known.empty();
  }

  void watch_own_disk(base::Duration sync_time) {
    if (is_slow_ == (sync_time > limit_)) return;
    is_slow_ = !is_slow_;
    if (!is_slow_) {
      log_.repeated(LogLevel::info, "the disk is fast again", {{"state_dir", state_dir_}});
      return;
    }
    log_.repeated(
        LogLevel::warning, "the disk is slow",
        {{"state_dir", state_dir_},
         {"limit_ms", std::chrono::duration_cast<std::chrono::milliseconds>(limit_).count()},
         {"cause",
          "a sync takes longer than the limit, so programs may lose their locks if a node fails"},
         {"advice", "take other load off this disk, or move the state directory to a faster one"}});
  }

  const Replica& replica_;
  std::string state_dir_;
  base::Duration limit_;
  Log& log_;
  bool is_slow_ = false;
  std::vector<base::NodeId> delaying_epoch_;
  std::vector<base::NodeId> delaying_stop_;
};

}  // namespace lockd
