#include "lockd/shell/disk/hold_store.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>
#include <utility>

#include "base/os/clocks.h"
#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {
namespace {

// Room in a memory file system costs memory. This is enough for about 20,000 holds.
constexpr std::size_t kReservedInMemory = std::size_t{2} << 20;

// Returns 0 or an errno.
int open_hold_file(const std::string& path, liblock::Descriptor& file) {
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
    if (const int error = base::replace_private_file(path, kEndOfHolds); error != 0) return error;
  }
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
  if (fd < 0) return errno;
  file = liblock::Descriptor(fd);
  return 0;
}

// A daemon that has crashed may have left its last write in the kernel's cache. A file system that
// cannot reserve room still stores holds.
base::Result<base::Buffer, int> prepare_hold_file(const std::string& path, std::size_t room) {
  liblock::Descriptor file;
  if (const int error = open_hold_file(path, file); error != 0) return base::error(error);
  fallocate(file.get(), FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(room));
  auto content = read_content(path, 2 * kHoldFileBytes);
  if (!content) return base::error(content.error());
  if (!std::ranges::equal(content->bytes, kEndOfHolds) && fdatasync(file.get()) != 0)
    return base::error(errno);
  return std::move(content->bytes);
}

}  // namespace

std::string HoldStore::path_of(std::size_t file) const {
  return std::format("{}/holds.{}", state_dir_, file);
}

// Most of a small disk stays free for the voting record and for other programs.
std::size_t HoldStore::bytes_to_reserve() const {
  struct statvfs disk {};
  const std::uint64_t free = statvfs(state_dir_.c_str(), &disk) == 0
                                 ? std::uint64_t{disk.f_bavail} * disk.f_frsize
                                 : UINT64_MAX;
  return std::min<std::uint64_t>(free / 8,
                                 is_in_memory(path_of(0)) ? kReservedInMemory : kHoldFileBytes);
}

void HoldStore::load(Daemon& daemon, const Log& log) const {
  const std::size_t room = bytes_to_reserve();
  const std::array files{prepare_hold_file(path_of(0), room), prepare_hold_file(path_of(1), room)};
  HoldFileContents contents;
  for (std::size_t file = 0; file < kHoldFiles; ++file) {
    if (files[file]) contents[file] = *files[file];
  }
  const DamagedHoldFiles damaged = daemon.read_holds(base::read_clocks(), contents);
  for (std::size_t file = 0; file < kHoldFiles; ++file) {
    if (!damaged[file]) continue;
    log.warning("this node may have lost minimum holds",
                {{"file", path_of(file)},
                 {"cause", files[file] ? "the file is damaged, or the power failed during a write"
                                       : reason(files[file].error())},
                 {"advice", "check the disk; the node stores the cluster's holds again"}});
  }
}

base::Result<void, std::string> HoldStore::write(const HoldWrite& write) const {
  const std::string path = path_of(write.file);
  liblock::Descriptor file;
  int error = open_hold_file(path, file);
  if (error == 0) error = write_and_sync(file.get(), write.offset, write.bytes);
  if (error == 0) return {};
  return base::error(std::format(
      "{} cannot be written: {}; free some disk space, or check the disk", path, reason(error)));
}

int HoldStore::remove() const {
  for (std::size_t file = 0; file < kHoldFiles; ++file) {
    if (unlink(path_of(file).c_str()) != 0 && errno != ENOENT) return errno;
  }
  return 0;
}

}  // namespace lockd
