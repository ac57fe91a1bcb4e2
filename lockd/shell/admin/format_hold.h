// The file that keeps the cluster at its current format. Only its existence counts.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <system_error>

#include "base/os/durable_file.h"
#include "base/result.h"
#include "lockd/admin/files.h"

namespace lockd {

// A rise cannot be undone, so an I/O error counts as a hold.
inline bool has_format_hold(const std::string& state_dir) {
  return access((state_dir + kFormatHoldFile).c_str(), F_OK) == 0 || errno != ENOENT;
}

inline base::Result<void, std::string> store_format_hold(const std::string& state_dir, bool held) {
  const std::string path = state_dir + kFormatHoldFile;
  // The program on disk may be an older one whose restart was postponed.
  std::error_code ignored;
  if (!held &&
      std::filesystem::read_symlink("/proc/self/exe", ignored).string().ends_with(" (deleted)"))
    return base::error(
        std::string("lockd was replaced but not restarted; run \"lockd-restart\" there"));
  const auto remove = [&] {
    return unlink(path.c_str()) == 0 || errno == ENOENT ? base::sync_folder_of(path) : errno;
  };
  const int code = held ? base::replace_private_file(path, {}) : remove();
  if (code == 0) return {};
  return base::error(path + (held ? " cannot be created: " : " cannot be removed: ") +
                     std::generic_category().message(code) +
                     "; check the disk and the permissions");
}

}  // namespace lockd
