#include "tools/lockctl/setup/keys.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {
namespace {

Failure refusal(const std::string& file, int reason) {
  const bool refused = reason == EACCES || reason == EPERM || reason == EROFS;
  return {refused ? kPermission : kUsage, file + ": " + std::strerror(reason)};
}

Failure usage(const std::string& file, const std::string& what) {
  return {kUsage, file + ": " + what};
}

struct KeyFile {
  std::string path;
  struct stat status {};
  base::KeySet keys;
};

base::Result<KeyFile, Failure> read_keys(const std::string& path) {
  // Without O_NONBLOCK a fifo in its place would hang us.
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  if (fd < 0) return base::error(refusal(path, errno));
  KeyFile file;
  file.path = path;
  base::Buffer content(base::kKeyFileBytesMax + 1);
  ssize_t size = -1;
  if (fstat(fd, &file.status) == 0 && S_ISREG(file.status.st_mode)) {
    size = ::read(fd, content.data(), content.size());
  }
  const int reason = errno;
  close(fd);
  if (!S_ISREG(file.status.st_mode)) return base::error(usage(path, "is not a regular file"));
  if (size < 0) return base::error(refusal(path, reason));
  auto keys = base::parse_key_set(base::Bytes(content).first(static_cast<std::size_t>(size)));
  base::wipe(content);
  if (!keys) return base::error(usage(path, keys.error()));
  return KeyFile{path, file.status, std::move(*keys)};
}

base::Result<void, Failure> replace(const KeyFile& file) {
  base::Buffer content = base::format_key_set(file.keys);
  const Account owner{{}, file.status.st_uid, file.status.st_gid};
  const int failed = replace_file(file.path, content, file.status.st_mode & 07777, owner);
  base::wipe(content);
  if (failed == 0) return {};
  if (failed != EEXIST) return base::error(refusal(file.path, failed));
  return base::error(usage(file.path + ".new",
                           "is left over from an interrupted change, or another change is in "
                           "progress; if none is, remove it"));
}

KeyListing listing_of(const KeyFile& file) {
  KeyListing listing;
  listing.file = file.path;
  listing.in_use = file.keys.in_use;
  for (const auto& key : file.keys.keys) listing.ids.push_back(key.id);
  return listing;
}

template <typename Change>
base::Result<KeyListing, Failure> change(const std::string& path, Change what) {
  auto file = read_keys(path);
  if (!file) return base::error(file.error());
  const KeyListing before = listing_of(*file);
  if (const auto changed = what(file->keys); !changed) return base::error(changed.error());
  if (const auto replaced = replace(*file); !replaced) return base::error(replaced.error());
  KeyListing after = listing_of(*file);
  after.changed = after.ids != before.ids || after.in_use != before.in_use;
  return after;
}

std::string no_such_key(std::uint16_t id) {
  return "has no key " + std::to_string(id);
}

}  // namespace

base::Result<void, Failure> write_key(const std::string& file) {
  std::array<char, kKeyFileBytes> key{};
  // So few bytes come whole, or not at all.
  if (getrandom(key.data(), key.size(), 0) != static_cast<ssize_t>(key.size())) {
    return base::error(
        Failure{kInternal, std::string("cannot get random numbers: ") + std::strerror(errno)});
  }
  const int failed = write_new(file, std::as_bytes(std::span(key)), 0600);
  base::wipe(std::as_writable_bytes(std::span(key)));
  if (failed == 0) return {};
  if (failed != EEXIST) return base::error(refusal(file, failed));
  return base::error(
      Failure{kUsage, file + " exists and may be in use; move it away, or choose another file"});
}

base::Result<KeyListing, Failure> list_keys(const std::string& file) {
  const auto read_file = read_keys(file);
  if (!read_file) return base::error(read_file.error());
  return listing_of(*read_file);
}

base::Result<KeyListing, Failure> add_key(const std::string& file) {
  return change(file, [&](base::KeySet& set) -> base::Result<void, Failure> {
    if (set.keys.size() == base::kKeysMax || set.keys.back().id == 65535) {
      return base::error(usage(file, "has no room for another key; remove one that no node uses"));
    }
    base::KeySet::Key& key = set.keys.emplace_back();
    key.id = static_cast<std::uint16_t>(set.keys[set.keys.size() - 2].id + 1);
    // So few bytes come whole, or not at all.
    if (getrandom(key.secret.data(), key.secret.size(), 0) !=
        static_cast<ssize_t>(key.secret.size())) {
      return base::error(
          Failure{kInternal, std::string("cannot get random numbers: ") + std::strerror(errno)});
    }
    return {};
  });
}

base::Result<KeyListing, Failure> use_key(const std::string& file, std::uint16_t id) {
  return change(file, [&](base::KeySet& set) -> base::Result<void, Failure> {
    if (set.find(id) == nullptr) return base::error(usage(file, no_such_key(id)));
    set.in_use = id;
    return {};
  });
}

base::Result<KeyListing, Failure> remove_key(const std::string& file, std::uint16_t id) {
  return change(file, [&](base::KeySet& set) -> base::Result<void, Failure> {
    if (set.find(id) == nullptr) return base::error(usage(file, no_such_key(id)));
    if (set.in_use == id) {
      return base::error(usage(
          file,
          "key " + std::to_string(id) + " is in use here; switch every node to another key first"));
    }
    const auto old = std::ranges::find(set.keys, id, &base::KeySet::Key::id);
    std::rotate(old, old + 1, set.keys.end());
    base::wipe(set.keys.back().secret);
    set.keys.pop_back();
    return {};
  });
}

}  // namespace tools::lockctl
