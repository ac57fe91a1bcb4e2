#include "lockd/shell/disk/note_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <cerrno>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "base/os/durable_file.h"
#include "base/os/note_file.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {
namespace {

using base::NoteName;
using base::NoteState;
using liblock::Descriptor;

constexpr int kOpenFlags = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK;

// A marker is stored like the note of a session 0.
NoteName marker_of(const std::string& lockspace) {
  return {SessionId{}, lockspace};
}

std::string hex_digits(std::uint64_t number, std::size_t digits) {
  std::string text(digits, '0');
  for (; digits > 0; number >>= 4U) text[--digits] = "0123456789abcdef"[number & 15U];
  return text;
}

// The name of a file is the session's id, a dot, and the lockspace in hexadecimal.
std::optional<NoteName> parse_file_name(const std::string& text) {
  const char* const end = text.data() + text.size();
  std::uint64_t session = 0;
  const char* next = std::from_chars(text.data(), end, session).ptr;
  if (next == text.data() || next == end || *next++ != '.') return std::nullopt;
  NoteName name{SessionId{session}, {}};
  for (std::uint8_t byte = 0; next != end; next += 2) {
    if (end - next < 2 || std::from_chars(next, next + 2, byte, 16).ptr != next + 2)
      return std::nullopt;
    name.lockspace += static_cast<char>(byte);
  }
  return name;
}

std::uint64_t inode_of(int fd) {
  struct stat status {};
  return fstat(fd, &status) == 0 ? status.st_ino : 0;
}

}  // namespace

NoteFolder::NoteFolder(const Config& config, const Host& host, Log& log, Pass pass,
                       const std::string& kind)
    : folder_(config.socket + "." + kind + "." + hex_digits(host.machine, 16)),
      boot_file_(config.state_dir + "/boot"),
      boot_(host.boot),
      is_in_memory_(lockd::is_in_memory(config.socket)),
      log_(log),
      pass_(std::move(pass)) {}

bool NoteFolder::report_failure(const std::string& path, int error) const {
  log_.repeated(LogLevel::warning, "a note about holders cannot be kept",
                {{"file", path},
                 {"cause", std::generic_category().message(error)},
                 {"effect",
                  "retained locks and absent copies of groups may need a reboot of this node or an "
                  "administrator"},
                 {"advice", "check the free space and the permissions"}});
  return false;
}

std::optional<std::uint64_t> NoteFolder::recorded_boot() const {
  std::uint64_t boot = 0;
  if (std::ifstream(boot_file_) >> std::hex >> boot) return boot;
  return std::nullopt;
}

// An old id must not stay, because a deleted folder would then look like a reboot.
void NoteFolder::record_boot() {
  const std::string text = hex_digits(boot_, 16) + "\n";
  if (const int error = base::replace_private_file(boot_file_, base::bytes_of(text))) {
    unlink(boot_file_.c_str());
    report_failure(boot_file_, error);
  }
}

bool NoteFolder::has_folder() const {
  struct stat status {};
  return lstat(folder_.c_str(), &status) == 0 || errno != ENOENT;
}

// The socket's directory may be writable for all, like /dev/shm.
bool NoteFolder::is_private() const {
  struct stat status {};
  if (lstat(folder_.c_str(), &status) != 0) return false;
  errno = EPERM;
  return S_ISDIR(status.st_mode) && status.st_uid == geteuid() && (status.st_mode & 0077) == 0;
}

std::optional<NoteStore::Listing> NoteFolder::open_folder() {
  if ((mkdir(folder_.c_str(), 0700) != 0 && errno != EEXIST) || !is_private()) {
    report_failure(folder_, errno);
    return std::nullopt;
  }
  Listing listing;
  std::error_code error;
  for (std::filesystem::directory_iterator file(folder_, error), end; !error && file != end;
       file.increment(error)) {
    auto name = parse_file_name(file->path().filename().string());
    if (!name) continue;
    if (name->session == SessionId{}) {
      listing.markers.push_back(std::move(name->lockspace));
    } else {
      listing.notes.push_back(std::move(*name));
    }
  }
  if (!error) return listing;
  report_failure(folder_, error.value());
  return std::nullopt;
}

std::string NoteFolder::path_of(const NoteName& name) const {
  std::string path = folder_ + "/" + std::to_string(base::value(name.session)) + ".";
  for (const char byte : name.lockspace) path += hex_digits(static_cast<std::uint8_t>(byte), 2);
  return path;
}

// The file is rewritten in place, so that earlier descriptors keep their locks.
bool NoteFolder::add_note(const NoteName& name, std::optional<ConnectionId> client) {
  const std::string path = path_of(name);
  if (!is_private()) return report_failure(folder_, errno);
  Descriptor file(open(path.c_str(), O_RDWR | O_CREAT | kOpenFlags, 0600));
  if (!file) return report_failure(path, errno);
  const std::uint64_t inode = inode_of(file.get());
  const auto old = base::read_note(file.get());
  const bool stays =
      old && old->boot == boot_ && old->inode == inode && old->state < NoteState::job_ended;
  if (!stays && !base::write_note(file.get(), {NoteState::unknown, boot_, inode, name}))
    return report_failure(path, errno);
  if (client && flock(file.get(), LOCK_SH | LOCK_NB) == 0) pass_(*client, std::move(file));
  return true;
}

// The lock is tested first, because the last process may still change the state.
std::optional<NoteStore::Note> NoteFolder::read_note(const NoteName& name) const {
  const Descriptor file(is_private() ? open(path_of(name).c_str(), O_RDONLY | kOpenFlags) : -1);
  if (!file) return errno == ENOENT ? std::nullopt : std::optional(Note{NoteState::unknown, true});
  const bool is_locked = flock(file.get(), LOCK_EX | LOCK_NB) != 0;
  const auto note = base::read_note(file.get());
  if (!note || note->name != name) return Note{NoteState::unknown, is_locked, false, true};
  return Note{note->state, is_locked, note->boot != boot_, note->inode != inode_of(file.get())};
}

void NoteFolder::remove_note(const NoteName& name) {
  const std::string path = path_of(name);
  if (is_private() && unlink(path.c_str()) != 0 && errno != ENOENT) report_failure(path, errno);
}

void NoteFolder::add_marker(const std::string& lockspace) {
  add_note(marker_of(lockspace), std::nullopt);
}

bool NoteFolder::has_valid_marker(const std::string& lockspace) const {
  const auto marker = read_note(marker_of(lockspace));
  return marker && !marker->is_locked && !marker->is_of_other_boot && !marker->is_copy;
}

void NoteFolder::remove_marker(const std::string& lockspace) {
  remove_note(marker_of(lockspace));
}

}  // namespace lockd
