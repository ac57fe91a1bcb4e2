#include "lockd/shell/disk/record_file.h"
#include "lockd/migrate/format1_record.h"
#include "lockd/shell/log/log.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <span>
#include <system_error>
#include <utility>

namespace lockd {

namespace {

// Reads up to the end of the file or of the buffer; -1 with errno.
ssize_t read_from_start(int fd, std::span<std::byte> into) {
  std::size_t got = 0;
  while (got < into.size()) {
    const ssize_t n = pread(fd, into.data() + got, into.size() - got, static_cast<off_t>(got));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return -1;
    if (n == 0) break;
    got += static_cast<std::size_t>(n);
  }
  return static_cast<ssize_t>(got);
}

// True if all of it was written; else errno says why.
bool write_bytes(int fd, base::Bytes bytes, std::size_t offset) {
  while (!bytes.empty()) {
    const ssize_t n = pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(offset));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return false;
    offset += static_cast<std::size_t>(n);
    bytes = bytes.subspan(static_cast<std::size_t>(n));
  }
  return true;
}

}  // namespace

std::string record_path(const std::string& state_dir) {
  return state_dir + "/record";
}

base::Result<RecordFile, RecordFile::Error> RecordFile::open(const std::string& state_dir,
                                                             const ClusterId& cluster,
                                                             base::NodeId self, Lock lock) {
  const std::string path = record_path(state_dir);
  const int fd = ::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (fd < 0) {
    const int code = errno;
    if (code == ENOENT) {
      return base::error(Error{
          Trouble::missing,
          "voting record " + path +
              " is missing; run \"lockd init --join --config FILE\" to create a record without a "
              "vote. If the cluster does not exist yet, see \"Install\" in operating.md instead"});
    }
    return base::error(
        Error{Trouble::unusable, "voting record " + path +
                                     " cannot be opened for writing: " + reason(code) +
                                     "; make the state directory and the record in it writable for "
                                     "the user that runs lockd"});
  }
  RecordFile file(fd, path);
  const auto unusable = [&path](const std::string& what) {
    return base::error(Error{Trouble::unusable, "voting record " + path + " " + what});
  };
  struct stat status {};
  if (fstat(fd, &status) != 0) return unusable("cannot be examined: " + reason(errno));
  if (S_ISDIR(status.st_mode) || S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode)) {
    return unusable("is not a regular file; choose another state_dir");
  }
  if (lock == Lock::exclusive && flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return unusable("cannot be locked: " + reason(errno));
    return base::error(
        Error{Trouble::in_use,
              "voting record " + path +
                  " is in use by another lockd; stop that process, or choose another state_dir"});
  }
  std::array<std::byte, kFormat1FileBytes> content{};
  const ssize_t got = read_from_start(fd, content);
  if (got < 0) return unusable("cannot be read: " + reason(errno) + "; check the disk");
  file.record_ = choose_format1_record(base::Bytes(content).first(static_cast<std::size_t>(got)));
  if (!file.record_) return file;
  if (const auto foreign = if_foreign(*file.record_, path, cluster, self))
    return base::error(*foreign);
  return file;
}

std::optional<RecordFile::Error> RecordFile::if_foreign(const Record& record,
                                                        const std::string& path,
                                                        const ClusterId& cluster,
                                                        base::NodeId self) {
  if (record.cluster != cluster) {
    return Error{Trouble::foreign, "voting record " + path +
                                       " belongs to another cluster; choose another state_dir, or "
                                       "correct the uuid in [cluster]"};
  }
  if (record.node == self) return std::nullopt;
  return Error{Trouble::foreign, "voting record " + path + " belongs to node " +
                                     base::to_string(record.node) +
                                     "; choose another state_dir, or correct node_id"};
}

RecordFile::RecordFile(RecordFile&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)),
      path_(std::move(other.path_)),
      record_(std::move(other.record_)) {}

RecordFile& RecordFile::operator=(RecordFile&& other) noexcept {
  std::swap(fd_, other.fd_);
  std::swap(path_, other.path_);
  std::swap(record_, other.record_);
  return *this;
}

RecordFile::~RecordFile() {
  if (fd_ >= 0) close(fd_);
}

// Version 0.11.0 writes a record into this space, and may have to do so on a full disk.
base::Buffer RecordFile::retired_content() {
  const std::string text = "the record of this node is in record2\n";
  base::Buffer content(kFormat1FileBytes);
  std::ranges::copy(base::bytes_of(text), content.begin());
  return content;
}

base::Result<void, std::string> RecordFile::retire() {
  if (write_bytes(fd_, retired_content(), 0) && fdatasync(fd_) == 0) {
    record_.reset();
    return {};
  }
  return base::error("voting record " + path_ + " cannot be written: " + reason(errno) +
                     "; free some disk space, or check the disk");
}

}  // namespace lockd
