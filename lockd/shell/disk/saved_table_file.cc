#include "lockd/shell/disk/saved_table_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "base/os/durable_file.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {

namespace {

// This is several times the largest table, and the most that Linux reads or writes in one call.
constexpr off_t kSavedTableBytesMax = 0x7ffff000;

std::string error_in_words(int code) {
  return std::generic_category().message(code);
}

// The directory may be writable for all, like /dev/shm, so the file must be this user's own.
base::Result<base::Buffer, std::string> read_own_file(int fd) {
  struct stat status {};
  if (fstat(fd, &status) != 0) return base::error(error_in_words(errno));
  if (!S_ISREG(status.st_mode) || status.st_uid != geteuid() || (status.st_mode & 0077) != 0)
    return base::error(std::string("it is not a private file of lockd's user"));
  if (status.st_size > kSavedTableBytesMax) return base::error(std::string("it is too large"));
  base::Buffer content(static_cast<std::size_t>(status.st_size));
  if (read(fd, content.data(), content.size()) != status.st_size)
    return base::error(std::string("it cannot be read"));
  return content;
}

// A file that stayed could match again after the disk was restored, so it is not used.
base::Result<void, std::string> take_file(const std::string& path, Daemon& daemon) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (fd < 0) return base::error("it cannot be opened: " + error_in_words(errno));
  const auto content = read_own_file(fd);
  close(fd);
  if (const int code = unlink(path.c_str()) == 0 ? base::sync_folder_of(path) : errno; code != 0)
    return base::error("it cannot be removed: " + error_in_words(code));
  if (!content) return base::error(content.error());
  return daemon.restore(*content);
}

}  // namespace

SavedTableFile::SavedTableFile(const Config& config, const Log& log) : log_(log) {
  if (!config.saves_table) return;
  if (!config.saved_table.empty()) {
    path_ = config.saved_table;
  } else if (is_in_memory(config.socket)) {
    path_ = config.socket + ".table";
  }
}

void SavedTableFile::load(Daemon& daemon) const {
  struct stat status {};
  if (!is_enabled() || (lstat(path_.c_str(), &status) != 0 && errno == ENOENT)) return;
  if (const auto taken = take_file(path_, daemon); !taken) {
    log_.warning("the saved lock table was ignored",
                 {{"file", path_},
                  {"cause", taken.error()},
                  {"effect", "the cluster starts cold unless other nodes have the table"}});
  } else if (const State* table = daemon.replica().last_table()) {
    log_.info("the saved lock table was loaded",
              {{"file", path_}, {"locks", table->counts().locks}});
  }
}

// If the table does not fit, the few bytes without it still let this node vouch for another copy.
void SavedTableFile::store(const Replica& replica) const {
  const auto content = replica.save();
  const bool has_table = replica.must_finish() && replica.last_table() != nullptr;
  if (!content && !has_table) return;
  const int code = content ? base::replace_private_file(path_, *content) : 0;
  if (content && code == 0) {
    if (has_table)
      log_.info("the lock table was saved", {{"file", path_}, {"bytes", content->size()}});
    return;
  }
  log_.warning("the lock table could not be saved",
               {{"file", path_},
                {"cause", content ? error_in_words(code) : "the voting record cannot be written"},
                {"effect", "the cluster starts cold unless other nodes have the table"},
                {"advice", "check the free space and the permissions"}});
  if (content && base::replace_private_file(path_, *replica.save(false)) != 0)
    unlink((path_ + ".new").c_str());
}

}  // namespace lockd
