// Makes records durable, one after the other, by a worker of the loop. A write that fails is tried
// again until it succeeds: so a disk that is full for a while is to the replica one that is slow,
// and costs this node its vote only as long.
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

class RecordWriter {
 public:
  // Called from the loop when a write has ended; without success only after give_up().
  using Ended = std::function<void(std::uint64_t id, bool durable)>;

  // All of them outlive it, and the loop runs once more before it is closed.
  RecordWriter(uv_loop_t& loop, RecordStore& store, Log& log, Ended ended);
  ~RecordWriter();  // Not while it is busy.
  RecordWriter(const RecordWriter&) = delete;
  RecordWriter& operator=(const RecordWriter&) = delete;

  bool busy() const { return busy_; }

  // Not while it is busy.
  void write(RecordWrite write);

  // Nothing is tried again from now on. What a worker has begun still ends.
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
