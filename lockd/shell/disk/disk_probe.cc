#include "lockd/shell/disk/disk_probe.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"

namespace lockd {

int try_new_file(const std::string& state_dir) {
  constexpr std::uint64_t kBytesNeeded = std::uint64_t{64} * 1024;
  struct statvfs disk {};
  if (statvfs(state_dir.c_str(), &disk) == 0 && disk.f_blocks != 0 &&
      std::uint64_t{disk.f_bavail} * disk.f_frsize < kBytesNeeded)
    return ENOSPC;
  int fd = ::open(state_dir.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
  if (fd < 0) {  // Not every file system has unnamed files.
    std::string path = state_dir + "/disk-probe.XXXXXX";
    fd = mkostemp(path.data(), O_CLOEXEC);
    if (fd < 0) return errno == EMFILE ? 0 : errno;  // A new process has free descriptors.
    unlink(path.c_str());
  }
  const liblock::Descriptor file(fd);
  return ::write(file.get(), "", 1) < 0 ? errno : 0;  // Only a write reveals an exhausted quota.
}

DiskProbe::DiskProbe(uv_loop_t& loop, const std::string& state_dir, Log& log,
                     std::function<void()> ended)
    : loop_(loop),
      state_dir_(state_dir),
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

void DiskProbe::attend(base::Duration now, base::Duration other_write) {
  sync_time_ = std::max({sync_time_, other_write, busy_ ? now - begun_ : base::Duration::zero()});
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
  // An existing file can be overwritten even on a full disk.
  return durable ? try_new_file(state_dir_) : errno;
}

void DiskProbe::end() {
  busy_ = false;
  sync_time_ = base::read_clocks().boot - begun_;
  if (error_ != 0) ++failures_;
  if (!std::exchange(failing_, error_ != 0) && failing_) {
    log_.repeated(LogLevel::warning, "a test write has failed, so lockd may be unable to restart",
                  {{"file", path_},
                   {"cause", std::generic_category().message(error_)},
                   {"advice",
                    "free some disk space, and make the state directory writable for the user that "
                    "runs lockd"}});
  }
  ended_();
}

}  // namespace lockd
