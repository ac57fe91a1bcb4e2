#include "tools/lockctl/common/machine.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>

#include "base/check.h"
#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kFileBytesMax = std::size_t{1024} * 1024;
constexpr std::size_t kSaidMax = std::size_t{64} * 1024;

std::string read_all(int fd) {
  std::string text;
  std::array<char, 4096> part{};
  for (;;) {
    const ssize_t size = read(fd, part.data(), part.size());
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) break;
    if (text.size() < kSaidMax) text.append(part.data(), static_cast<std::size_t>(size));
  }
  while (text.ends_with('\n')) text.pop_back();
  return text;
}

bool write_whole(int fd, base::Bytes content) {
  return write(fd, content.data(), content.size()) == static_cast<ssize_t>(content.size()) &&
         fsync(fd) == 0;
}

}  // namespace

std::optional<Account> find_account(const std::string& name) {
  const passwd* entry = getpwnam(name.c_str());
  if (entry == nullptr) return std::nullopt;
  return Account{name, entry->pw_uid, entry->pw_gid};
}

bool become(const Account& account) {
  return initgroups(account.name.c_str(), account.gid) == 0 && setgid(account.gid) == 0 &&
         setuid(account.uid) == 0;
}

std::string random_bytes(std::size_t count) {
  std::string bytes(count, '\0');
  CHECK(getentropy(bytes.data(), count) == 0);
  return bytes;
}

bool file_exists(const std::string& path) {
  std::error_code ignored;
  return fs::exists(fs::symlink_status(path, ignored));
}

base::Result<std::string, std::string> read_file(const std::string& path) {
  // The size of a pipe, such as /dev/stdin, is not known in advance.
  std::ifstream in(path, std::ios::binary);
  std::string text(kFileBytesMax + 1, '\0');
  in.read(text.data(), static_cast<std::streamsize>(text.size()));
  const auto size = static_cast<std::size_t>(in.gcount());
  if (size > kFileBytesMax) return base::error(path + " is larger than 1 MiB");
  if (!in.eof()) return base::error(path + " cannot be read");
  return text.substr(0, size);
}

int write_new(const std::string& path, base::Bytes content, mode_t mode,
              const std::optional<Account>& owner) {
  const liblock::Descriptor fd(
      open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!fd) return errno;
  const bool written = (!owner || fchown(fd.get(), owner->uid, owner->gid) == 0) &&
                       fchmod(fd.get(), mode) == 0 && write_whole(fd.get(), content);
  if (written) return 0;
  const int reason = errno;
  unlink(path.c_str());
  return reason;
}

int replace_file(const std::string& path, base::Bytes content, mode_t mode,
                 const std::optional<Account>& owner) {
  const std::string fresh = path + ".new";
  if (const int failed = write_new(fresh, content, mode, owner); failed != 0) return failed;
  if (rename(fresh.c_str(), path.c_str()) != 0) {
    const int reason = errno;
    unlink(fresh.c_str());
    return reason;
  }
  base::sync_folder_of(path);
  return 0;
}

Ended run_program(const std::vector<std::string>& words, const std::optional<Account>& as) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (const std::string& word : words) arguments.push_back(const_cast<char*>(word.c_str()));
  arguments.push_back(nullptr);

  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return {kInternal, "cannot create a pipe"};
  const liblock::Descriptor from(ends[0]);
  liblock::Descriptor to(ends[1]);
  const pid_t child = fork();
  if (child < 0) return {kInternal, "cannot start a process"};
  if (child == 0) {
    dup2(to.get(), STDOUT_FILENO);
    dup2(to.get(), STDERR_FILENO);
    if (as && !become(*as)) _exit(kPermission);
    execvp(arguments[0], arguments.data());
    _exit(kNotFound);
  }
  to.close();
  Ended ended{0, read_all(from.get())};
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  ended.exit_code = WIFEXITED(status) ? WEXITSTATUS(status) : kSignal + WTERMSIG(status);
  return ended;
}

std::string find_daemon(const std::string& name) {
  std::error_code code;
  const fs::path own = fs::read_symlink("/proc/self/exe", code).parent_path();
  for (const fs::path& path : {own / name, own / "../sbin" / name, own / "../lockd" / name}) {
    if (fs::is_regular_file(path, code)) return fs::weakly_canonical(path, code);
  }
  return name;
}

bool systemd_runs() {
  return access("/run/systemd/system", F_OK) == 0;
}

}  // namespace tools::lockctl
