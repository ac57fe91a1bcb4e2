// Writes voting records durably, one at a time, in a worker thread. A failed write is retried until
// it succeeds. A temporarily full disk therefore looks like a slow disk to the replica, and the
// node loses its vote only while the disk is full.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/histogram.h"
#include "base/result.h"
#include "lockd/record/record_keeper.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class DiskWriter {
 public:
  // Called from the loop when a write completes. `durable` can be false only after give_up().
  using Ended = std::function<void(std::uint64_t id, bool durable)>;

  // The arguments must outlive this object, and the loop must run once more before it is closed.
  DiskWriter(uv_loop_t& loop, RecordStore& store, Log& log, Ended ended);
  ~DiskWriter();  // The writer must not be busy.
  DiskWriter(const DiskWriter&) = delete;
  DiskWriter& operator=(const DiskWriter&) = delete;

  bool busy() const { return busy_; }

  // The writer must not be busy.
  void write(RecordWrite write);

  // Stops retrying. A write in progress still completes.
  void give_up();

  std::uint64_t failures() const { return failures_; }

  // How long each write took, until it was on the disk.
  const base::Histogram& times() const { return times_; }

  // The age of the write that a worker is doing, or zero.
  base::Duration writing_for(base::Duration now) const {
    return working_ ? now - begun_ : base::Duration::zero();
  }

 private:
  void begin();
  void end();

  uv_loop_t& loop_;
  RecordStore& store_;
  Log& log_;
  Ended ended_;
  uv_work_t work_{};
  uv_timer_t* pause_;
  RecordWrite write_;
  base::Result<void, std::string> result_;
  bool busy_ = false;
  bool working_ = false;
  bool failing_ = false;
  bool given_up_ = false;
  std::uint64_t failures_ = 0;
  base::Histogram times_;
  base::Duration begun_{0};
};

}  // namespace lockd
