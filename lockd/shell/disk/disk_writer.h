// Writes to one file durably, one write at a time, in a worker thread. A failed write is retried
// until it succeeds. A temporarily full disk therefore looks like a slow disk to the replica, and
// the node loses its vote only while the disk is full.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string>

#include "base/histogram.h"
#include "base/result.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class DiskWriter {
 public:
  // The worker calls this until it succeeds.
  using Write = std::function<base::Result<void, std::string>()>;

  // Called from the loop when a write completes. `durable` can be false only after give_up().
  using Ended = std::function<void(bool durable)>;

  // The lines in the log for a failure, and for the first success after it.
  struct Messages {
    const char* failed;
    const char* recovered;
  };

  // The arguments must outlive this object, and the loop must run once more before it is closed.
  DiskWriter(uv_loop_t& loop, Log& log, Messages messages);
  ~DiskWriter();  // The writer must not be busy.
  DiskWriter(const DiskWriter&) = delete;
  DiskWriter& operator=(const DiskWriter&) = delete;

  bool busy() const { return busy_; }

  // The writer must not be busy.
  void write(Write write, Ended ended);

  // Stops retrying. A write in progress still completes.
  void give_up();

  bool is_failing() const { return failing_; }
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
  Log& log_;
  Messages messages_;
  Ended ended_;
  uv_work_t work_{};
  uv_timer_t* pause_;
  Write write_;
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
