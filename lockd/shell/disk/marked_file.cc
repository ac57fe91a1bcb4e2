#include "lockd/shell/disk/marked_file.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include "liblock/api/descriptor.h"
#include "lockd/shell/log/log.h"

namespace lockd {

using liblock::Descriptor;

FileMark mark_of(int fd) {
  struct stat basic {};
  FileMark mark{fstat(fd, &basic) == 0 ? basic.st_ino : 0, 0};
  struct statx status {};
  if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &status) == 0 &&
      (status.stx_mask & STATX_BTIME) != 0) {
    mark.born = static_cast<std::uint64_t>(status.stx_btime.tv_sec) * 1'000'000'000 +
                status.stx_btime.tv_nsec;
  }
  return mark;
}

bool is_same_file(const FileMark& recorded, const FileMark& found) {
  const auto agree = [](std::uint64_t a, std::uint64_t b) { return a == 0 || b == 0 || a == b; };
  return agree(recorded.inode, found.inode) && agree(recorded.born, found.born);
}

base::Result<FileContent, int> read_content(const std::string& path, std::size_t bytes_max) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  if (!file && errno == ENOENT) return FileContent{};
  if (!file) return base::error(int{errno});
  struct stat status {};
  if (fstat(file.get(), &status) != 0) return base::error(int{errno});
  base::Buffer bytes(std::min(static_cast<std::size_t>(status.st_size), bytes_max));
  std::size_t size = 0;
  while (size < bytes.size()) {
    const ssize_t got =
        pread(file.get(), bytes.data() + size, bytes.size() - size, static_cast<off_t>(size));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && errno != EISDIR) return base::error(int{errno});
    if (got <= 0) break;
    size += static_cast<std::size_t>(got);
  }
  bytes.resize(size);
  return FileContent{std::move(bytes), mark_of(file.get())};
}

int write_and_sync(int fd, std::size_t offset, base::Bytes bytes) {
  while (!bytes.empty()) {
    const ssize_t written = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return errno;
    offset += static_cast<std::size_t>(written);
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return fdatasync(fd) == 0 ? 0 : errno;
}

std::string read_failure(const std::string& path, int error) {
  return "voting record " + path + " cannot be read: " + reason(error) +
         "; check the disk and the permissions, and try again";
}

int sync_folder(const std::string& path) {
  const Descriptor folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return folder && fsync(folder.get()) == 0 ? 0 : errno;
}

bool is_in_memory(const std::string& path) {
  struct statfs found {};
  const std::filesystem::path folder = std::filesystem::path(path).parent_path();
  return statfs(folder.empty() ? "." : folder.c_str(), &found) == 0 &&
         (found.f_type == TMPFS_MAGIC || found.f_type == RAMFS_MAGIC);
}

}  // namespace lockd
