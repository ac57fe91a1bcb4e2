// Writes small files so that they survive a power cut. Each function returns 0 or an errno.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string>

#include "base/bytes.h"

namespace base {

// Makes the creation, renaming or removal of the file durable.
inline int sync_folder_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  const std::string folder = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const int fd = open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return errno;
  const int code = fsync(fd) == 0 ? 0 : errno;
  close(fd);
  return code;
}

// Needs no permission on the directory, but a crash can leave a mix of the old and the new content.
inline int overwrite_file(const std::string& path, Bytes content, int open_flags = 0) {
  const int fd = open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NONBLOCK | open_flags, 0600);
  if (fd < 0) return errno;
  errno = ENOSPC;  // A short write sets none.
  const bool done = write(fd, content.data(), content.size()) == std::ssize(content) &&
                    ftruncate(fd, std::ssize(content)) == 0 && fsync(fd) == 0;
  const int code = done ? 0 : errno;
  close(fd);
  return code;
}

// Atomically creates or replaces a file that only its owner can read. It must have only one writer.
inline int replace_private_file(const std::string& path, Bytes content) {
  const std::string draft = path + ".new";
  unlink(draft.c_str());
  if (const int code = overwrite_file(draft, content, O_CREAT | O_EXCL); code != 0) return code;
  return std::rename(draft.c_str(), path.c_str()) == 0 ? sync_folder_of(path) : errno;
}

}  // namespace base
