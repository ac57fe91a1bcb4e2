#include "lockd/shell/init.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "base/check.h"
#include "base/os/wall_clock.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

// Removes the unfinished file whatever happens; once it is linked to its name, that is all it
// takes.
struct Unfinished {
  explicit Unfinished(const std::string& p) : path(p) {}
  ~Unfinished() {
    if (fd >= 0) close(fd);
    unlink(path.c_str());
  }
  Unfinished(const Unfinished&) = delete;
  Unfinished& operator=(const Unfinished&) = delete;

  const std::string& path;
  int fd = -1;
};

// Errno of the first call that fails; 0 if the file is there, whole and durable. EEXIST: it was
// there before.
int create_record(const std::string& state_dir, base::Bytes content) {
  const std::string temporary = record_path(state_dir) + ".new." + std::to_string(getpid());
  Unfinished unfinished(temporary);
  unfinished.fd = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (unfinished.fd < 0) return errno;
  while (!content.empty()) {
    const ssize_t n = ::write(unfinished.fd, content.data(), content.size());
    if (n < 0 && errno != EINTR) return errno;
    if (n > 0) content = content.subspan(static_cast<std::size_t>(n));
  }
  if (fsync(unfinished.fd) != 0) return errno;
  // Not rename(), which would overwrite.
  if (link(temporary.c_str(), record_path(state_dir).c_str()) != 0) return errno;
  const int folder = ::open(state_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0) return errno;
  const int code = fsync(folder) == 0 ? 0 : errno;
  close(folder);
  return code;
}

// Returns errno, or 0. The change becomes durable together with the record.
int set_marker(const std::string& path, bool wanted) {
  if (unlink(path.c_str()) != 0 && errno != ENOENT) return errno;
  if (!wanted) return 0;
  const liblock::Descriptor file(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  return file ? 0 : errno;
}

// So that a power cut does not take away the entry of a new one.
void sync_folders_above(const std::string& state_dir) {
  std::error_code ignored;
  std::filesystem::path folder = std::filesystem::absolute(state_dir, ignored);
  while (folder.has_relative_path()) {
    folder = folder.parent_path();
    const liblock::Descriptor above(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (above) fsync(above.get());
  }
}

// The record says so itself; whoever uses it now has it locked.
bool was_removed(const std::string& state_dir, const ClusterId& cluster, base::NodeId self) {
  struct stat status {};
  if (lstat((record_path(state_dir) + "2").c_str(), &status) != 0) return false;
  const auto store = RecordStore::open(state_dir, cluster, self);
  return store && store->record().role == RecordRole::removed;
}

}  // namespace

base::Result<std::string, std::string> initialize(const std::string& state_dir,
                                                  const ClusterId& cluster, base::NodeId self,
                                                  RecordRole role, const Legacy& legacy) {
  const std::string path = record_path(state_dir);
  struct stat status {};
  if (role == RecordRole::amnesiac && was_removed(state_dir, cluster, self)) {
    unlink((path + "2").c_str());
    unlink(path.c_str());
  }
  for (const std::string& one : {path, path + "2"}) {
    if (lstat(one.c_str(), &status) != 0) continue;
    std::string text =
        "voting record " + one + " already exists and was not changed; this node is initialized";
    if (role == RecordRole::amnesiac) {
      text += ". To discard its voting state, stop lockd and remove " + path + " and " + path +
              "2 first";
    }
    return base::error(std::move(text));
  }
  std::error_code code;
  const bool fresh = std::filesystem::create_directories(state_dir, code);
  if (code) {
    return base::error("state directory " + state_dir + " cannot be created: " + code.message());
  }
  if (fresh) sync_folders_above(state_dir);
  if (fresh && chmod(state_dir.c_str(), 0700) != 0) {
    return base::error("state directory " + state_dir +
                       " cannot be made private: " + reason(errno));
  }

  const auto store = draw_store();
  if (!store) return base::error(store.error());
  Record record = initial_record(cluster, *store, self);
  record.role = role;
  record.token_ceiling = legacy.token_ceiling;
  record.lease_max = legacy.lease;
  base::Buffer content(kRecordFileBytes);
  const RecordSlot slot = encode_record(record);
  std::copy(
      slot.begin(), slot.end(),
      content.begin() + static_cast<std::ptrdiff_t>(slot_of(record.generation) * kRecordSlotBytes));
  const bool founds = role == RecordRole::voter;
  int error = set_marker(unconfirmed_path(state_dir), founds && legacy.may_be_running);
  if (error == 0) error = set_marker(new_uuid_path(state_dir), founds && legacy.new_uuid);
  if (error == 0) error = create_record(state_dir, content);
  if (error == EEXIST) {
    return base::error("voting record " + path + " was just created by another process");
  }
  if (error != 0) {
    return base::error("voting record " + path + " cannot be created: " + reason(error) +
                       "; make the state directory writable for the user that runs lockd");
  }
  return "created " + path + " for node " + base::to_string(self);
}

bool is_initialized(const Config& config, bool joins) {
  const auto store = RecordStore::examine(config.state_dir, config.cluster, config.self);
  if (!store) return !joins && store.error().trouble == RecordFile::Trouble::in_use;
  return store->loss() == RecordStore::Loss::none &&
         store->record().role == (joins ? RecordRole::amnesiac : RecordRole::voter);
}

Legacy assumed_legacy(const Config& config) {
  return {base::TokenClock().ceiling(base::read_wall_clock()), config.lease_limit, true};
}

base::Result<bool, std::string> initialize_if_empty(const Config& config) {
  constexpr std::size_t kListedMin = 3;
  const std::string path = record_path(config.state_dir);
  for (const std::string& file : {path, path + "2"}) {
    // A record that cannot be examined is not a missing one. Opening it reports the cause.
    struct stat status {};
    if (lstat(file.c_str(), &status) == 0 || errno != ENOENT) return false;
  }
  if (config.nodes.size() < kListedMin) {
    return base::error(
        "voting record " + path +
        " is missing, and --auto-init needs a list of three or more nodes, because a lost volume "
        "looks like a first start. For a new cluster, run \"lockd init\" once with this volume. "
        "If the cluster exists, run \"lockd init --join\"");
  }
  const auto made = initialize(config.state_dir, config.cluster, config.self, RecordRole::voter,
                               assumed_legacy(config));
  if (!made) return base::error(made.error());
  return true;
}

void become_owner(const Config& config) {
  struct stat status {};
  if (geteuid() != 0) return;
  if (stat(config.state_dir.c_str(), &status) != 0 && stat(config.key_file.c_str(), &status) != 0)
    return;
  const passwd* user = status.st_uid == 0 ? nullptr : getpwuid(status.st_uid);
  if (user == nullptr || initgroups(user->pw_name, user->pw_gid) != 0) return;
  CHECK(setgid(user->pw_gid) == 0 && setuid(status.st_uid) == 0);
}

void make_state_folder(const Config& config) {
  struct stat key {};
  std::error_code code;
  if (geteuid() != 0 || stat(config.key_file.c_str(), &key) != 0 || key.st_uid == 0) return;
  if (!std::filesystem::create_directories(config.state_dir, code)) return;
  CHECK(chmod(config.state_dir.c_str(), 0700) == 0);
  CHECK(chown(config.state_dir.c_str(), key.st_uid, key.st_gid) == 0);
}

}  // namespace lockd
