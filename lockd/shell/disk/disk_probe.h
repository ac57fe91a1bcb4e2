// Measures the latency of synced writes in the state directory. The voting record is written too
// rarely for that: mostly when the ring changes, by which time a slow disk already does harm.
// It also notices when the daemon could no longer start on this disk.
#pragma once

#include <uv.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "base/time.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/log/log.h"

namespace lockd {

// Checks that the directory has room for the new file that every start writes, and that such a file
// can be created. Returns 0 or an errno. It leaves no file behind, and does not wait for a sync.
int try_new_file(const std::string& state_dir);

class DiskProbe {
 public:
  static constexpr base::Duration kInterval = std::chrono::seconds(5);

  // Creates the file `disk-probe` in the directory. `loop` and `log` must outlive the probe. The
  // loop calls `ended` after each write.
  DiskProbe(uv_loop_t& loop, const std::string& state_dir, Log& log, std::function<void()> ended);
  ~DiskProbe();  // The probe must not be busy.
  DiskProbe(const DiskProbe&) = delete;
  DiskProbe& operator=(const DiskProbe&) = delete;

  // Starts a write in a worker if one is due. `other_write` is the age of any other write in
  // progress, which is a measurement too. Call this at least once a second.
  void attend(base::Duration now, base::Duration other_write);

  bool busy() const { return busy_; }
  bool is_failing() const { return failing_; }
  std::uint64_t failures() const { return failures_; }

  // The duration of the last write, or the age of a write in progress if that is longer.
  base::Duration sync_time() const { return sync_time_; }

 private:
  int open_file();
  int write_and_sync();
  void end();

  uv_loop_t& loop_;
  std::string state_dir_;
  std::string path_;
  Log& log_;
  std::function<void()> ended_;
  liblock::Descriptor file_;
  uv_work_t work_{};
  int error_ = 0;  // The worker sets it.
  bool busy_ = false;
  bool failing_ = false;
  std::uint64_t failures_ = 0;
  base::Duration begun_;
  base::Duration sync_time_{0};
};

}  // namespace lockd
