#include "lockd/shell/disk/saved_table_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>
#include <functional>
#include <memory>
#include <new>
#include <system_error>
#include <vector>

#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/disk_probe.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {

namespace {

// This is several times the largest table, and the most that Linux reads or writes in one call.
constexpr off_t kSavedTableBytesMax = 0x7ffff000;

constexpr const char* kColdStart =
    "the cluster starts cold unless another copy of the table exists";

std::string error_in_words(int code) {
  return std::generic_category().message(code);
}

struct RemovedFile {
  std::string path;
  liblock::Descriptor descriptor;
  off_t bytes = 0;
};

// A file that stayed could match again after the disk was restored, so it is not used. The
// directory may be writable for all, like /dev/shm, so the file must be this user's own.
base::Result<RemovedFile, std::string> open_and_remove(const std::string& path) {
  liblock::Descriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
  struct stat status {};
  const int open_error = file.get() < 0 || fstat(file.get(), &status) != 0 ? errno : 0;
  if (const int code = unlink(path.c_str()) == 0 ? base::sync_folder_of(path) : errno; code != 0)
    return base::error("it cannot be removed: " + error_in_words(code));
  if (open_error != 0) return base::error("it cannot be opened: " + error_in_words(open_error));
  if (!S_ISREG(status.st_mode) || status.st_uid != geteuid() || (status.st_mode & 0077) != 0)
    return base::error(std::string("it is not a private file of lockd's user"));
  if (status.st_size > kSavedTableBytesMax) return base::error(std::string("it is too large"));
  return RemovedFile{path, std::move(file), status.st_size};
}

base::Result<void, std::string> restore_from(const RemovedFile& file, Daemon& daemon) {
  const auto bytes = static_cast<std::size_t>(file.bytes);
  const std::unique_ptr<std::byte[]> content(new (std::nothrow) std::byte[bytes]);
  if (!content) return base::error(std::string("it does not fit into memory"));
  if (read(file.descriptor.get(), content.get(), bytes) != file.bytes)
    return base::error(std::string("it cannot be read"));
  return daemon.restore({content.get(), bytes});
}

}  // namespace

std::string advice_on_saved_table(const Config& config) {
  if (config.saved_table.empty()) return {};
  std::error_code ignored;
  const auto path = std::filesystem::absolute(config.saved_table, ignored);
  const int error =
      std::filesystem::is_directory(path, ignored) ? EISDIR : try_new_file(path.parent_path());
  if (error == 0) return {};
  return std::format(
      "saved_table: {} cannot be written: {}; name a file in a directory that lockd can write, "
      "such as {}",
      path.string(), error_in_words(error), config.state_dir);
}

SavedTableFile::SavedTableFile(const Config& config, const Log& log)
    : beside_socket_(config.socket + ".table"),
      is_socket_in_memory_(is_in_memory(config.socket)),
      log_(log) {
  configure(config);
}

void SavedTableFile::configure(const Config& config) {
  uses_memory_ = config.saves_table && is_socket_in_memory_;
  named_ = config.saved_table;
  const std::string advice = advice_on_saved_table(config);
  is_named_writable_ = !named_.empty() && advice.empty();
  if (!advice.empty())
    log_.warning("the lock table will not survive a reboot", {{"cause", advice}});
}

void SavedTableFile::load(Daemon& daemon) const {
  const auto ignore = [this](const std::string& path, const std::string& cause) {
    log_.warning("the saved lock table was ignored",
                 {{"file", path}, {"cause", cause}, {"effect", kColdStart}});
  };
  std::vector<RemovedFile> files;
  for (const std::string& path : {named_, beside_socket_}) {
    if (struct stat status{}; lstat(path.c_str(), &status) != 0) continue;
    auto file = open_and_remove(path);
    if (!file) {
      ignore(path, file.error());
    } else if (path != named_ && !is_socket_in_memory_) {
      ignore(path, "it is on a disk, and may come from a snapshot");
    } else {
      files.push_back(std::move(*file));
    }
  }

  // The smaller of two valid files is one into which the table did not fit.
  std::ranges::stable_sort(files, std::greater(), &RemovedFile::bytes);
  for (const RemovedFile& file : files) {
    if (const auto restored = restore_from(file, daemon); !restored) {
      ignore(file.path, restored.error());
      continue;
    }
    if (const State* table = daemon.replica().last_table())
      log_.info("the saved lock table was loaded",
                {{"file", file.path}, {"locks", table->counts().locks}});
    return;
  }
}

void SavedTableFile::store(const Replica& replica) const {
  const auto content = replica.save();
  if (uses_memory_ && beside_socket_ != named_) store_in(beside_socket_, content, replica);
  if (!named_.empty()) store_in(named_, content, replica);
}

// If the table does not fit, the few bytes without it still let this node vouch for another copy.
void SavedTableFile::store_in(const std::string& path, const std::optional<base::Buffer>& content,
                              const Replica& replica) const {
  const bool has_table = replica.must_finish() && replica.last_table() != nullptr;
  if (!content && !has_table) return;
  const int code = content ? base::replace_private_file(path, *content) : 0;
  if (content && code == 0) {
    if (has_table)
      log_.info("the lock table was saved", {{"file", path}, {"bytes", content->size()}});
    return;
  }
  log_.warning("the lock table could not be saved",
               {{"file", path},
                {"cause", content ? error_in_words(code) : "the voting record cannot be written"},
                {"effect", kColdStart},
                {"advice", "check the free space and the permissions"}});
  if (content && base::replace_private_file(path, *replica.save(false)) != 0)
    unlink((path + ".new").c_str());
}

}  // namespace lockd
