// Measures the latency of synced writes in the state directory. The voting record is written too
// rarely for that: mostly when the ring changes, by which time a slow disk already does harm.
#pragma once

#include <uv.h>

#include <chrono>
#include <functional>
#include <string>

#include "base/time.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class DiskProbe {
 public:
  static constexpr base::Duration kInterval = std::chrono::seconds(5);

  // Creates the file `disk-probe` in the directory. `loop` and `log` must outlive the probe. The
  // loop calls `ended` after each write.
  DiskProbe(uv_loop_t& loop, const std::string& state_dir, Log& log, std::function<void()> ended);
  ~DiskProbe();  // The probe must not be busy.
  DiskProbe(const DiskProbe&) = delete;
  DiskProbe& operator=(const DiskProbe&) = delete;

  // Starts a write in a worker if one is due. `record_write` is the age of the record's write in
  // progress, which is a measurement too. Call this at least once a second.
  void attend(base::Duration now, base::Duration record_write);

  bool busy() const { return busy_; }

  // The duration of the last write, or the age of a write in progress if that is longer.
  base::Duration sync_time() const { return sync_time_; }

 private:
  int open_file();
  int write_and_sync();
  void end();

  uv_loop_t& loop_;
  std::string path_;
  Log& log_;
  std::function<void()> ended_;
  liblock::Descriptor file_;
  uv_work_t work_{};
  int error_ = 0;  // The worker sets it.
  bool busy_ = false;
  bool failing_ = false;
  base::Duration begun_;
  base::Duration sync_time_{0};
};

}  // namespace lockd
