#include "tools/lockctl/hold/keeper_place.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>
#include <system_error>
#include <tuple>
#include <utility>

#include "liblock/reports/columns.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"

namespace tools::lockctl {
namespace {

constexpr int kConnectionsWaiting = 16;

constexpr std::size_t kRecordMax = 65536;  // Some 3,000 subshells.

// The fields of a record begin with these, and end with a zero.
constexpr char kWhose = 'w';
constexpr char kDetached = 'd';
constexpr char kTaker = 't';
constexpr char kRefused = 'r';
constexpr char kRangeField = 'g';

base::Result<sockaddr_un, Failure> address_of(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.size() >= sizeof address.sun_path) {
    return base::error(Failure{kConfig, "the path " + path + " is too long for a socket"});
  }
  std::memcpy(address.sun_path, path.c_str(), path.size() + 1);
  return address;
}

Failure failure_at(const std::string& path) {
  return {kInternal, path + ": " + std::strerror(errno)};
}

// FNV-1a. Who connects says in full whose lock he means.
std::uint64_t hash(const std::string& text) {
  std::uint64_t hash = 0xcbf29ce484222325;
  for (const char c : text) hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return hash;
}

std::string lock_path(const std::string& socket) {
  return socket + ".lock";
}

// Whether the file that is open as `fd` is the one that is found there now.
bool is_at(int fd, const std::string& path) {
  struct stat mine {};
  struct stat there {};
  return ::fstat(fd, &mine) == 0 && ::stat(path.c_str(), &there) == 0 &&
         mine.st_ino == there.st_ino && mine.st_dev == there.st_dev;
}

void add(std::string& text, char field, const std::string& value) {
  text += field + value + '\0';
}

bool write_all(int fd, const std::string& text) {
  return ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
}

std::string part(const std::string& text) {
  return std::to_string(text.size()) + ":" + text;
}

}  // namespace

std::string KeeperId::text() const {
  return part(session) + lock_text();
}

std::string KeeperId::lock_text() const {
  return part(socket) + part(lockspace) + part(name) +
         (range.whole() ? "" : part(format_range(range)));
}

bool PlaceRecord::refuses(const std::set<std::string>& subshells) const {
  return std::ranges::any_of(subshells, [this](const std::string& subshell) {
    return !takers.contains(subshell) && (is_full || refused.contains(subshell));
  });
}

// The paths of all ranges of one lock begin with the path of the whole lock.
std::string KeeperPlace::socket_path(const std::string& folder, const KeeperId& id) {
  const KeeperId whole{id.session, id.socket, id.lockspace, id.name};
  return folder + "/" + hexadecimal(hash(whole.text())) +
         (id.range.whole() ? "" : "-" + hexadecimal(hash(id.text())));
}

std::vector<base::Range> KeeperPlace::ranges(const std::string& folder, KeeperId id) {
  id.range = {};
  const std::string prefix = socket_path(folder, id) + "-";
  std::vector<base::Range> found;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string path = entry->path();
    if (path.starts_with(prefix) && !entry->path().has_extension())
      found.push_back(record(path).range);
  }
  return found;
}

base::Result<KeeperPlace, Failure> KeeperPlace::take(const std::string& folder, const KeeperId& id,
                                                     const PlaceRecord& record) {
  const std::string path = socket_path(folder, id);
  std::string text;
  add(text, kWhose, id.text());
  if (!id.range.whole()) add(text, kRangeField, format_range(id.range));
  if (record.detached) add(text, kDetached, "");
  for (const std::string& taker : record.takers) add(text, kTaker, taker);
  for (;;) {
    const int fd = ::open(lock_path(path).c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) return base::error(failure_at(lock_path(path)));
    if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
      const Failure failure = errno == EWOULDBLOCK ? taken(id) : failure_at(lock_path(path));
      ::close(fd);
      return base::error(failure);
    }
    // The last keeper may have removed it between our two calls.
    if (!is_at(fd, lock_path(path))) {
      ::close(fd);
      continue;
    }
    const int folder_fd = ::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder_fd >= 0) ::flock(folder_fd, LOCK_SH | LOCK_NB);
    // A full disk is no reason to do without a lock. The record is then missing.
    if (::ftruncate(fd, 0) != 0 || !write_all(fd, text)) std::ignore = ::ftruncate(fd, 0);
    return KeeperPlace(path, fd, folder_fd);
  }
}

Failure KeeperPlace::taken(const KeeperId& id) {
  return {kUsage,
          printable(id.name) +
              " is already held or requested by this shell; see lockctl convert and lockctl "
              "unlock. Commands that run in parallel each need their own LOCKCTL_SESSION"};
}

PlaceRecord KeeperPlace::record(const std::string& socket_path) {
  PlaceRecord record;
  std::ifstream in(lock_path(socket_path), std::ios::binary);
  const std::string text{std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
  record.is_full = text.size() >= kRecordMax;
  std::istringstream fields(text);
  for (std::string field; std::getline(fields, field, '\0');) {
    if (field.empty()) continue;
    const std::string value = field.substr(1);
    if (field.front() == kWhose) record.whose = value;
    if (field.front() == kDetached) record.detached = true;
    if (field.front() == kRangeField) record.range = parse_range(value).value_or(base::Range{});
    if (field.front() == kTaker) record.takers.insert(value);
    if (field.front() == kRefused) record.refused.insert(value);
  }
  return record;
}

void KeeperPlace::refuse(const std::string& socket_path, const std::set<std::string>& subshells) {
  const PlaceRecord known = record(socket_path);
  std::string text;
  for (const std::string& subshell : subshells) {
    if (!known.refused.contains(subshell)) add(text, kRefused, subshell);
  }
  // Without a record it is not known whose lock it is.
  if (text.empty() || known.is_full || known.whose.empty()) return;
  // If it has gone, so has the lock.
  const int fd = ::open(lock_path(socket_path).c_str(), O_WRONLY | O_APPEND | O_CLOEXEC);
  if (fd < 0) return;
  write_all(fd, text);
  ::close(fd);
}

std::vector<std::string> KeeperPlace::detached(const std::string& folder,
                                               const std::string& lock_text) {
  std::vector<std::string> found;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(folder, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().extension() != ".lock") continue;
    const std::string path = entry->path().parent_path() / entry->path().stem();
    const PlaceRecord there = record(path);
    if (there.detached && there.whose.ends_with(lock_text)) found.push_back(path);
  }
  std::ranges::sort(found);
  return found;
}

int KeeperPlace::connect(const std::string& socket_path) {
  const auto address = address_of(socket_path);
  if (!address) return -1;
  const int fd = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&*address), sizeof *address) == 0) return fd;
  ::close(fd);
  return -1;
}

KeeperPlace::KeeperPlace(KeeperPlace&& other) noexcept
    : path_(std::move(other.path_)),
      fd_(std::exchange(other.fd_, -1)),
      folder_fd_(std::exchange(other.folder_fd_, -1)) {}

KeeperPlace::~KeeperPlace() {
  if (fd_ >= 0) ::close(fd_);
  if (folder_fd_ >= 0) ::close(folder_fd_);
}

base::Result<int, Failure> KeeperPlace::listen() {
  const auto address = address_of(path_);
  if (!address) return base::error(address.error());
  const int fd = ::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) return base::error(failure_at(path_));
  ::unlink(path_.c_str());  // Of a keeper that was killed.
  if (::bind(fd, reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0 ||
      ::listen(fd, kConnectionsWaiting) != 0) {
    const Failure failure = failure_at(path_);
    ::close(fd);
    return base::error(failure);
  }
  return fd;
}

void KeeperPlace::leave() {
  if (fd_ < 0) return;
  ::unlink(path_.c_str());
  ::unlink(lock_path(path_).c_str());
  ::close(std::exchange(fd_, -1));
}

namespace {

enum class State { missing, ours, open_to_others, of_another_user };

State state_of(const std::string& folder) {
  struct stat found {};
  if (::lstat(folder.c_str(), &found) != 0) return State::missing;
  if (found.st_uid != ::geteuid()) return State::of_another_user;
  return S_ISDIR(found.st_mode) && (found.st_mode & 077) == 0 ? State::ours : State::open_to_others;
}

Failure not_private(const std::string& folder) {
  return {kPermission,
          folder + " is not a private directory of this user; remove it, or chmod 700 it"};
}

std::string owner_of(const std::string& folder) {
  struct stat found {};
  if (::lstat(folder.c_str(), &found) != 0) return "another user";
  const passwd* user = ::getpwuid(found.st_uid);
  return user != nullptr ? user->pw_name : "user " + std::to_string(found.st_uid);
}

std::string usual_name(const std::string& shared) {
  return shared + "/lockctl-" + std::to_string(::geteuid());
}

// Those that were made when the usual name was taken. Nobody else can make one that is ours.
std::vector<std::string> unusual(const std::string& shared) {
  const std::string begin = usual_name(shared) + ".";
  std::vector<std::string> found;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(shared, error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string path = entry->path().string();
    if (path.starts_with(begin) && state_of(path) == State::ours) found.push_back(path);
  }
  std::ranges::sort(found);
  return found;
}

std::vector<std::string> of_logins() {
  std::vector<std::string> found;
  const char* given = std::getenv("XDG_RUNTIME_DIR");
  if (given != nullptr && *given == '/') found.push_back(std::string(given) + "/lockctl");
  const std::string usual = "/run/user/" + std::to_string(::geteuid()) + "/lockctl";
  if (!std::ranges::contains(found, usual)) found.push_back(usual);
  return found;
}

}  // namespace

base::Result<std::string, Failure> KeeperFolders::own(
    const std::function<void(const std::string&)>& tell) const {
  const auto there = all();
  if (!there) return base::error(there.error());
  std::string why;
  for (const std::string& shared : shared_) {
    const std::string usual = usual_name(shared);
    if (state_of(usual) == State::ours) return usual;
    if (const auto others = unusual(shared); !others.empty()) return others.front();
    if (::mkdir(usual.c_str(), 0700) == 0) return usual;
    if (errno != EEXIST) {
      why += (why.empty() ? "" : "; ") + usual + ": " + std::strerror(errno);
      continue;
    }
    if (state_of(usual) == State::ours) return usual;  // Another lockctl has just made it.
    std::string unusual_name = usual + ".XXXXXX";
    if (::mkdtemp(unusual_name.data()) == nullptr) {
      why += (why.empty() ? "" : "; ") + usual + " belongs to " + owner_of(usual);
      continue;
    }
    tell(usual + " belongs to " + owner_of(usual) + ": " + unusual_name + " is used instead");
    return unusual(shared).front();  // The same one for all who make one now.
  }
  for (const std::string& folder : of_logins()) {
    if (state_of(folder) == State::ours || ::mkdir(folder.c_str(), 0700) == 0) return folder;
  }
  return base::error(Failure{
      kInternal, "cannot create a directory for the background process that holds the lock: " +
                     why + ". Set XDG_RUNTIME_DIR to a writable directory, or use lockctl run"});
}

base::Result<std::vector<std::string>, Failure> KeeperFolders::all() const {
  std::vector<std::string> found;
  const auto add = [&](const std::string& folder) {
    const State state = state_of(folder);
    if (state == State::ours) found.push_back(folder);
    return state;
  };
  for (const std::string& shared : shared_) {
    const State state = add(usual_name(shared));
    if (state == State::open_to_others) return base::error(not_private(usual_name(shared)));
    if (state == State::ours) continue;
    for (const std::string& folder : unusual(shared)) found.push_back(folder);
  }
  for (const std::string& folder : of_logins()) {
    if (add(folder) == State::open_to_others) return base::error(not_private(folder));
  }
  return found;
}

}  // namespace tools::lockctl
