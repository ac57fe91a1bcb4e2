#include "lockd/shell/init.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include "base/check.h"
#include "base/os/wall_clock.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/hold_store.h"
#include "lockd/shell/disk/record_file.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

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
  const auto store = RecordStore::read(state_dir, cluster, self);
  return store && store->loss() == RecordStore::Loss::none &&
         store->record().role == RecordRole::removed;
}

}  // namespace

base::Result<std::string, std::string> initialize(const std::string& state_dir,
                                                  const ClusterId& cluster, base::NodeId self,
                                                  RecordRole role, const Legacy& legacy) {
  const std::string path = record_path(state_dir);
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

  // This lock keeps a second command from replacing the record of the first.
  const liblock::Descriptor folder(::open(state_dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  int error = folder && flock(folder.get(), LOCK_EX | LOCK_NB) == 0 ? 0 : errno;
  if (error == EWOULDBLOCK)
    return base::error("voting record " + path + " is just being created by another process");
  if (role == RecordRole::amnesiac && was_removed(state_dir, cluster, self)) {
    unlink((path + "2").c_str());
    unlink(path.c_str());
  }
  if (error == 0 && has_record(state_dir)) {
    std::string text = "voting record " + path + (access(path.c_str(), F_OK) == 0 ? "" : "2") +
                       " already exists and was not changed; this node is initialized";
    if (role == RecordRole::amnesiac) {
      text += ". To discard its voting state, stop lockd and remove " + path + " and " + path +
              "2 first";
    }
    return base::error(std::move(text));
  }

  const auto store = draw_store();
  if (!store) return base::error(store.error());
  Record record = initial_record(cluster, *store, self);
  record.role = role;
  record.token_ceiling = legacy.token_ceiling;
  record.lease_max = legacy.lease;
  const bool founds = role == RecordRole::voter;
  if (error == 0) error = set_marker(unconfirmed_path(state_dir), founds && legacy.may_be_running);
  if (error == 0) error = set_marker(new_uuid_path(state_dir), founds && legacy.new_uuid);
  if (error == 0 && !legacy.keeps_holds) error = HoldStore(state_dir).remove();
  if (error == 0) error = RecordStore::create(state_dir, record);
  if (error != 0) {
    return base::error("voting record " + path + " cannot be created: " + reason(error) +
                       "; make the state directory writable for the user that runs lockd");
  }
  return "created " + path + " for node " + base::to_string(self);
}

bool is_initialized(const Config& config, bool joins) {
  const auto store = RecordStore::read(config.state_dir, config.cluster, config.self);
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
  if (has_record(config.state_dir)) return false;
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
