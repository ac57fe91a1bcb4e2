#include "tools/lockctl/hold/revocation_notes.h"

#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <system_error>

namespace tools::lockctl {
namespace {

constexpr const char* kNoteExtension = ".revoked";
constexpr std::chrono::hours kNoteAgeMax{24};

KeeperId as_detached(KeeperId id) {
  id.session = RevocationNotes::kDetached;
  return id;
}

}  // namespace

void RevocationNotes::write(const KeeperId& id, bool detached,
                            const std::string& revocation) const {
  remove_old();
  std::ofstream(path_of(id)) << revocation;
  if (detached) std::ofstream(path_of(as_detached(id))) << revocation;
}

std::string RevocationNotes::read(const KeeperId& id) const {
  std::ifstream file(path_of(id));
  std::string revocation;
  std::getline(file, revocation);
  return revocation;
}

void RevocationNotes::remove(const KeeperId& id) const {
  ::unlink(path_of(id).c_str());
  ::unlink(path_of(as_detached(id)).c_str());
}

std::string RevocationNotes::path_of(const KeeperId& id) const {
  return KeeperPlace::socket_path(folder_, id) + kNoteExtension;
}

void RevocationNotes::remove_old() const {
  namespace fs = std::filesystem;
  const auto oldest = fs::file_time_type::clock::now() - kNoteAgeMax;
  std::error_code error;
  for (fs::directory_iterator entry(folder_, error), end; !error && entry != end;
       entry.increment(error)) {
    std::error_code ignored;
    if (entry->path().extension() == kNoteExtension && entry->last_write_time(ignored) < oldest)
      fs::remove(entry->path(), ignored);
  }
}

}  // namespace tools::lockctl
