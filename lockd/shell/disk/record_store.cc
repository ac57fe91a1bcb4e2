#include "lockd/shell/disk/record_store.h"

#include <fcntl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "lockd/admin/files.h"
#include "lockd/migrate/migration.h"
#include "lockd/shell/disk/marked_file.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

using liblock::Descriptor;

std::string second_path(const std::string& state_dir) {
  return state_dir + kRecordFile;
}

struct Found {
  std::optional<Record> record;
  bool is_original = false;  // It lies in the file that it was written into.
};

base::Result<Found, std::string> find_record(const std::string& path) {
  const auto content = read_content(path);
  if (!content) return base::error(read_failure(path, content.error()));
  std::optional<SetRecord> found = choose_set_record(content->bytes);
  if (!found) return Found{};
  return Found{std::move(found->record), is_same_file(found->file, content->mark)};
}

// Errno of what failed; 0 if it is durable.
int write_slot(int fd, const Record& record) {
  return write_and_sync(fd, slot_of(record.generation) * kSetRecordSlotBytes,
                        encode_set_record(record, mark_of(fd)));
}

// Writes a new file of the same name, so that an older copy which is put there later is in the
// wrong file. Returns errno, or 0 once it is durable.
int write_new_file(const std::string& state_dir, const Record& record) {
  const std::string path = second_path(state_dir);
  const std::string temporary = path + ".new";
  unlink(temporary.c_str());
  const Descriptor file(
      ::open(temporary.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (const int error = file ? write_slot(file.get(), record) : errno; error != 0) return error;
  return rename(temporary.c_str(), path.c_str()) == 0 ? sync_folder(state_dir) : errno;
}

RecordFile::Error obsolete_record(const std::string& state_dir, base::Format format) {
  return {RecordFile::Trouble::obsolete,
          "the voting record in " + state_dir + " is in cluster format " + std::to_string(format) +
              ", but this version needs format " + std::to_string(base::kOldestFormat) +
              " or later; nothing was changed. Either update all nodes to version 0.11.0 first and "
              "run \"lockctl format confirm\", or stop lockd on all nodes and run \"lockd init "
              "--migrate\" on each"};
}

// A generation marker is an empty file whose name has the store id and the generation of the last
// durable record. A restore into the existing files ("cp -a") keeps their inodes and birth times,
// but cannot take back a name that the backup does not have [safety rule 41].
constexpr std::string_view kMarkerPrefix = "record.generation.";

std::string marker_prefix(const StoreId& store) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string prefix(kMarkerPrefix);
  for (const std::uint8_t byte : store) prefix += {kDigits[byte >> 4], kDigits[byte & 15]};
  return prefix + ".";
}

base::Result<std::vector<std::string>, std::string> list_markers(const std::string& state_dir) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(state_dir, error), end; !error && entry != end;
       entry.increment(error)) {
    std::string name = entry->path().filename();
    if (name.starts_with(kMarkerPrefix)) names.push_back(std::move(name));
  }
  if (error) return base::error(read_failure("directory " + state_dir, error.value()));
  return names;
}

// Whether this disk has made a later record durable than this one.
base::Result<bool, std::string> is_outdated(const std::string& state_dir, const Record& record) {
  const auto names = list_markers(state_dir);
  if (!names) return base::error(names.error());
  const std::string prefix = marker_prefix(record.store);
  return std::ranges::any_of(*names, [&](const std::string& name) {
    if (!name.starts_with(prefix)) return false;
    std::uint64_t generation = 0;
    std::from_chars(name.data() + prefix.size(), name.data() + name.size(), generation);
    return generation > record.generation;
  });
}

}  // namespace

base::Result<StoreId, std::string> draw_store() {
  StoreId store{};
  if (getrandom(store.data(), store.size(), 0) != static_cast<ssize_t>(store.size())) {
    return base::error("cannot get random bytes from the kernel: " + reason(errno));
  }
  return store;
}

std::string unconfirmed_path(const std::string& state_dir) {
  return state_dir + "/record.unconfirmed";
}

std::string new_uuid_path(const std::string& state_dir) {
  return state_dir + "/record.new-uuid";
}

// `lockd init` creates the lock file last. A file that cannot be examined is not a missing one.
bool has_record(const std::string& state_dir) {
  const auto may_exist = [](const std::string& path) {
    struct stat status {};
    return lstat(path.c_str(), &status) == 0 || (errno != ENOENT && errno != ENOTDIR);
  };
  if (may_exist(record_path(state_dir))) return true;
  if (!may_exist(second_path(state_dir))) return false;
  const auto found = find_record(second_path(state_dir));
  return !found || !found->record || !is_unused(*found->record);
}

base::Result<std::optional<Record>, std::string> read_inherited_file(const std::string& state_dir) {
  const std::string path = state_dir + kInheritanceFile;
  const auto content = read_content(path);
  if (!content) return base::error(read_failure(path, content.error()));
  return decode_set_record(content->bytes).transform([](SetRecord found) {
    return std::move(found.record);
  });
}

bool RecordStore::has_new_uuid() const {
  return loss_ == Loss::none && record_.last_active.number == 0 &&
         access(new_uuid_path(state_dir_).c_str(), F_OK) == 0;
}

bool RecordStore::is_founding_unconfirmed() const {
  return access(unconfirmed_path(state_dir_).c_str(), F_OK) == 0;
}

base::Result<RecordStore, RecordFile::Error> RecordStore::read(const std::string& state_dir,
                                                               const ClusterId& cluster,
                                                               base::NodeId self,
                                                               RecordFile::Lock lock) {
  using Trouble = RecordFile::Trouble;
  auto first = RecordFile::open(state_dir, cluster, self, lock);
  if (!first) return base::error(first.error());
  RecordStore store(state_dir, cluster, std::move(*first));
  std::optional<Record> best = store.first_.record();

  auto second = find_record(second_path(state_dir));
  if (!second) return base::error(RecordFile::Error{Trouble::unusable, second.error()});
  if (std::optional<Record>& found = second->record) {
    if (const auto foreign = RecordFile::if_foreign(*found, second_path(state_dir), cluster, self))
      return base::error(*foreign);
    if (!best || found->generation > best->generation) {
      store.is_original_ = second->is_original;
      if (!store.is_original_ && !is_unused(*found)) store.loss_ = Loss::copied;
      best = std::move(found);
    }
  }
  if (best) {
    const auto outdated = is_outdated(state_dir, *best);
    if (!outdated) return base::error(RecordFile::Error{Trouble::unusable, outdated.error()});
    if (*outdated) store.loss_ = Loss::outdated;
  } else {
    store.loss_ = Loss::damaged;
  }
  store.record_ = best ? std::move(*best) : Record{};
  store.record_.node = self;
  return store;
}

base::Format RecordStore::oldest_format() const {
  return std::min(oldest_format_in(record_), oldest_format_in(first_.record().value_or(Record{})));
}

// [safety rule 142]
base::Result<RecordStore, RecordFile::Error> RecordStore::examine(const std::string& state_dir,
                                                                  const ClusterId& cluster,
                                                                  base::NodeId self,
                                                                  RecordFile::Lock lock) {
  auto store = read(state_dir, cluster, self, lock);
  if (!store) return store;
  base::Format format = store->oldest_format();
  const Record& record = store->record_;
  const bool founds = store->loss_ == Loss::none && record.role == RecordRole::voter &&
                      record.last_active.number == 0;
  if (founds) {
    const auto inherited = read_inherited_file(state_dir);
    if (!inherited)
      return base::error(RecordFile::Error{RecordFile::Trouble::unusable, inherited.error()});
    if (*inherited && (*inherited)->cluster == cluster)
      format = std::min(format, oldest_format_in(**inherited));
  }
  if (format < base::kOldestFormat) return base::error(obsolete_record(state_dir, format));
  return store;
}

base::Result<RecordStore, RecordFile::Error> RecordStore::open(const std::string& state_dir,
                                                               const ClusterId& cluster,
                                                               base::NodeId self) {
  auto store = examine(state_dir, cluster, self);
  if (!store) return store;
  if (store->loss_ == Loss::copied) store->keep_copy();
  const auto written = store->record_to_start_with().and_then(
      [&](Record record) { return store->replace(std::move(record)); });
  if (!written) {
    return base::error(RecordFile::Error{RecordFile::Trouble::unwritten, written.error()});
  }
  return store;
}

// A copy of an unused record has promised nothing itself, but its original may have. The same holds
// for a disk image that was taken before the first start. Both keep their role and get a new store
// id, so that no set names them [safety rule 41].
base::Result<Record, std::string> RecordStore::record_to_start_with() const {
  const bool has_started = record_.generation > Record().generation;
  if (loss_ == Loss::none && is_original_ && (has_started || !is_unused(record_))) return record_;
  const auto store = draw_store();
  if (!store) return base::error(store.error());
  Record record = initial_record(cluster_, *store, record_.node);
  record.role = loss_ == Loss::none ? record_.role : RecordRole::amnesiac;
  record.generation = record_.generation + 1;
  record.token_ceiling = record_.token_ceiling;  // [safety rule 39]
  record.lease_max = record_.lease_max;
  return record;
}

// An administrator may still declare that it counts. With a link, a crash cannot leave the
// directory without a record.
void RecordStore::keep_copy() const {
  const std::string path = second_path(state_dir_);
  unlink(copy_path().c_str());
  if (link(path.c_str(), copy_path().c_str()) != 0) rename(path.c_str(), copy_path().c_str());
}

int RecordStore::create(const std::string& state_dir, const Record& record) {
  if (const int error = write_new_file(state_dir, record); error != 0) return error;
  return base::replace_private_file(record_path(state_dir), RecordFile::retired_content());
}

std::string RecordStore::advice() const {
  const std::string then =
      " This node has no vote until you run on a member: lockctl members replace " +
      base::to_string(record_.node);
  if (loss_ == Loss::damaged) {
    return "the voting record in " + state_dir_ +
           " is damaged in both slots, so this node's voting state is lost. Check the disk." + then;
  }
  if (loss_ == Loss::outdated) {
    return "the voting record in " + state_dir_ +
           " was copied or restored from a backup, or the disk has lost a write: this node has "
           "written a newer record there." +
           then;
  }
  if (loss_ == Loss::copied) {
    return "the voting record in " + state_dir_ +
           " was copied or restored from a backup, so it may be out of date." + then +
           ". If the file was moved on purpose and the original is permanently gone, stop lockd "
           "and run \"lockd init --moved --config FILE\"";
  }
  return "";
}

base::Result<void, std::string> RecordStore::write(const Record& record) {
  const std::string path = second_path(state_dir_);
  const Descriptor file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (const int error = file ? write_slot(file.get(), record) : errno; error != 0) {
    return base::error("voting record " + path + " cannot be written: " + reason(error) +
                       "; free some disk space, or check the disk");
  }
  move_marker(record);
  return {};
}

base::Result<void, std::string> RecordStore::replace(Record record) {
  if (const int error = write_new_file(state_dir_, record); error != 0) {
    return base::error("voting record " + second_path(state_dir_) +
                       " cannot be written: " + reason(error) +
                       "; make the state directory writable for the user that runs lockd, and free "
                       "some disk space");
  }
  record_ = std::move(record);
  is_original_ = true;
  move_marker(record_);
  return first_.record() ? retire_first() : base::Result<void, std::string>();
}

// The marker must never be ahead of the disk, but it may lag behind. So it is not synced, and a
// failure is no error: it only lets a restore go unnoticed.
void RecordStore::move_marker(const Record& durable) {
  const std::string name = marker_prefix(durable.store) + std::to_string(durable.generation);
  const std::string path = state_dir_ + "/" + name;
  if (!marker_.empty() && rename(marker_.c_str(), path.c_str()) == 0) {
    marker_ = path;
    return;
  }
  if (!Descriptor(::open(path.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600))) return;
  marker_ = path;
  const auto names = list_markers(state_dir_);
  if (!names) return;
  for (const std::string& other : *names) {
    if (other != name) unlink((state_dir_ + "/" + other).c_str());
  }
}

// Afterwards no daemon finds a vote in that file, even if `record2` is lost.
base::Result<void, std::string> RecordStore::retire_first() {
  const std::string proof = record_path(state_dir_) + ".id";  // It belonged to that record.
  unlink(proof.c_str());
  return first_.retire();
}

bool RecordStore::has_copy() const {
  const bool votes = loss_ == Loss::none && record_.role == RecordRole::voter;
  return loss_ == Loss::copied || (!votes && access(copy_path().c_str(), F_OK) == 0);
}

base::Result<std::string, std::string> RecordStore::accept_copy() {
  const base::NodeId self = record_.node;
  // A daemon that was started with the copy has put it aside, and begun a new record, which
  // promised nothing before it got the vote.
  const auto second = find_record(second_path(state_dir_));
  if (!second) return base::error(second.error());
  const auto copy = find_record(copy_path());
  if (!copy) return base::error(copy.error());
  const bool votes =
      second->record && second->is_original && second->record->role == RecordRole::voter;
  const Found& found = copy->record && !votes ? *copy : *second;
  if (!found.record || found.record->cluster != cluster_ || found.record->node != self ||
      is_unused(*found.record)) {
    return base::error("the directory " + state_dir_ +
                       " contains no moved voting record; nothing was changed");
  }
  const auto outdated = is_outdated(state_dir_, *found.record);
  if (!outdated) return base::error(outdated.error());
  if (*outdated) {
    return base::error("the voting record in " + state_dir_ +
                       " is older than one that this node has written there, so it must not vote; "
                       "nothing was changed. Start lockd, and run on a member: lockctl members "
                       "replace " +
                       base::to_string(self));
  }
  if (found.is_original) {
    return base::error("the voting record in " + state_dir_ +
                       " was not moved and is already valid; nothing was changed");
  }
  Record record = *found.record;
  for (const std::optional<Record>& begun : {first_.record(), second->record}) {
    if (!begun) continue;
    record.generation = std::max(record.generation, begun->generation + 1);
    record.token_ceiling = std::max(record.token_ceiling, begun->token_ceiling);
  }
  if (const auto written = replace(std::move(record)); !written)
    return base::error(written.error());
  loss_ = Loss::none;
  unlink(copy_path().c_str());
  return "the voting record in " + state_dir_ + " is now valid for node " + base::to_string(self) +
         ". Never use the original that it was copied from again";
}

}  // namespace lockd
