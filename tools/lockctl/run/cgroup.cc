#include "tools/lockctl/run/cgroup.h"

#include <fcntl.h>
#include <mntent.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace tools::lockctl {
namespace {

constexpr std::string_view kName = "lockctl-";  // And the number of its maker.
constexpr int kEmptyingMax = 100;               // Processes may fork while they are moved.

// Where trees of cgroups of version 2 are.
std::vector<std::string> mount_points() {
  std::vector<std::string> found;
  const std::unique_ptr<FILE, int (*)(FILE*)> mounts(setmntent("/proc/self/mounts", "re"),
                                                     endmntent);
  while (const mntent* mount = mounts ? getmntent(mounts.get()) : nullptr) {
    if (std::string_view(mount->mnt_type) == "cgroup2") found.emplace_back(mount->mnt_dir);
  }
  return found;
}

std::vector<pid_t> processes_in(const std::string& folder) {
  std::vector<pid_t> found;
  std::ifstream lines(folder + "/cgroup.procs");
  for (pid_t pid = 0; lines >> pid;) found.push_back(pid);
  return found;
}

bool are_we_in(const std::string& folder) {
  for (const pid_t pid : processes_in(folder)) {
    if (pid == getpid()) return true;
  }
  return false;
}

struct CgroupFolder {
  std::string mount_point;
  std::string name;  // Below the mount point: empty, or with a leading slash.
};

// The folder of the cgroup that we are in. In a container its name may be that of the machine's
// tree, while only the container's part of it is mounted; so whoever has a folder is asked.
std::optional<CgroupFolder> own_cgroup() {
  std::ifstream lines("/proc/self/cgroup");
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with("0::")) continue;
    const std::string name = line == "0::/" ? "" : line.substr(3);
    for (const std::string& root : mount_points()) {
      if (are_we_in(root + name)) return CgroupFolder{root, name};
      if (are_we_in(root)) return CgroupFolder{root, ""};
    }
  }
  return std::nullopt;
}

// Runtimes such as Java, Node.js and Go size their heaps and thread pools by these files of their
// own cgroup. A child cgroup is bound by the same limits, but does not have the files.
bool has_limits(const std::string& name) {
  for (const char* file : {"memory.max", "memory.high", "cpu.max"}) {
    std::string limit;
    std::ifstream("/sys/fs/cgroup" + name + "/" + file) >> limit;
    if (!limit.empty() && limit != "max") return true;
  }
  return false;
}

// Those whose makers were killed and could not.
void remove_left_over(const std::string& parent) {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(parent, error)) {
    const std::string name = entry.path().filename();
    pid_t maker = 0;
    if (!name.starts_with(kName)) continue;
    std::from_chars(name.data() + kName.size(), name.data() + name.size(), maker);
    if (maker > 0 && ::kill(maker, 0) != 0 && errno == ESRCH) rmdir(entry.path().c_str());
  }
}

// A cgroup below one that has threads apart can not have processes.
bool takes_processes(const std::string& path) {
  std::string type;
  std::getline(std::ifstream(path + "/cgroup.type"), type);
  return type == "domain";
}

bool put(int file, std::string_view text) {
  return write(file, text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

}  // namespace

std::optional<Cgroup> Cgroup::create() {
  const auto own = own_cgroup();
  if (!own) return std::nullopt;
  const std::string parent = own->mount_point + own->name;
  remove_left_over(parent);
  const std::string path = parent + "/" + std::string(kName) + std::to_string(getpid());
  if (mkdir(path.c_str(), 0755) != 0) return std::nullopt;
  Cgroup made(parent, path, has_limits(own->name));
  if (made.procs_ < 0 || made.freeze_ < 0 || !takes_processes(path)) return std::nullopt;
  return made;
}

Cgroup::Cgroup(std::string parent, std::string path, bool hides_limits)
    : parent_(std::move(parent)),
      path_(std::move(path)),
      hides_limits_(hides_limits),
      procs_(open((path_ + "/cgroup.procs").c_str(), O_WRONLY | O_CLOEXEC)),
      freeze_(open((path_ + "/cgroup.freeze").c_str(), O_WRONLY | O_CLOEXEC)),
      kill_(open((path_ + "/cgroup.kill").c_str(), O_WRONLY | O_CLOEXEC)) {}

Cgroup::Cgroup(Cgroup&& other) noexcept
    : parent_(std::move(other.parent_)),
      path_(std::exchange(other.path_, {})),
      hides_limits_(other.hides_limits_),
      procs_(std::exchange(other.procs_, -1)),
      freeze_(std::exchange(other.freeze_, -1)),
      kill_(std::exchange(other.kill_, -1)) {}

Cgroup::~Cgroup() {
  if (path_.empty()) return;
  for (int tries = 0; tries < kEmptyingMax; ++tries) {
    const std::vector<pid_t> inside = processes_in(path_);
    if (inside.empty()) break;
    for (const pid_t pid : inside) {
      std::ofstream(parent_ + "/cgroup.procs") << pid << std::flush;
    }
  }
  for (const int file : {procs_, freeze_, kill_}) {
    if (file >= 0) close(file);
  }
  remove();
}

void Cgroup::join() const {
  if (!hides_limits_) put(procs_, "0");
}

void Cgroup::take(pid_t pid) const {
  put(procs_, std::to_string(pid));
}

void Cgroup::freeze() const {
  put(freeze_, "1");
}

void Cgroup::kill() const {
  put(kill_, "1");
}

void Cgroup::remove() const {
  remove_left_over(path_);  // Of a lockctl that was killed in here.
  rmdir(path_.c_str());
}

}  // namespace tools::lockctl
