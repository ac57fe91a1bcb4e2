#include "lockd/shell/disk/disk_probe.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"

namespace lockd {

DiskProbe::DiskProbe(uv_loop_t& loop, const std::string& state_dir, Log& log,
                     std::function<void()> ended)
    : loop_(loop),
      path_(state_dir + "/disk-probe"),
      log_(log),
      ended_(std::move(ended)),
      begun_(base::read_clocks().boot) {
  work_.data = this;
  open_file();  // If this fails, the first write tries again and reports the error.
}

DiskProbe::~DiskProbe() {
  CHECK(!busy_);
}

void DiskProbe::attend(base::Duration now, base::Duration record_write) {
  sync_time_ = std::max({sync_time_, record_write, busy_ ? now - begun_ : base::Duration::zero()});
  if (busy_ || now < begun_ + kInterval) return;
  busy_ = true;
  begun_ = now;
  const int queued = uv_queue_work(
      &loop_, &work_,
      [](uv_work_t* work) {
        auto& self = *static_cast<DiskProbe*>(work->data);
        self.error_ = self.write_and_sync();
      },
      [](uv_work_t* work, int) { static_cast<DiskProbe*>(work->data)->end(); });
  CHECK(queued == 0);
}

// Returns 0 or an errno, as does write_and_sync().
int DiskProbe::open_file() {
  if (file_) return 0;
  const int fd = ::open(path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0) return errno;
  file_ = liblock::Descriptor(fd);
  return 0;
}

int DiskProbe::write_and_sync() {
  if (const int error = open_file(); error != 0) return error;
  // The content changes each time, because some storage skips a write that changes nothing.
  const auto content = begun_.count();
  const bool durable =
      pwrite(file_.get(), &content, sizeof content, 0) >= 0 && fdatasync(file_.get()) == 0;
  return durable ? 0 : errno;
}

void DiskProbe::end() {
  busy_ = false;
  sync_time_ = base::read_clocks().boot - begun_;
  if (!std::exchange(failing_, error_ != 0) && failing_) {
    log_.repeated(
        LogLevel::warning, "the speed of the disk cannot be measured",
        {{"file", path_},
         {"cause", std::generic_category().message(error_)},
         {"advice",
          "free some disk space, and make the file writable for the user that runs lockd"}});
  }
  ended_();
}

}  // namespace lockd
