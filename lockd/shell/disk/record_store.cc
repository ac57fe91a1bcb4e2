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

#include "liblock/api/descriptor.h"
#include "lockd/shell/disk/format1_proof.h"
#include "lockd/shell/disk/marked_file.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

using liblock::Descriptor;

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
  const base::Buffer slot = encode_set_record(record, mark_of(fd));
  base::Bytes left = slot;
  std::size_t at = slot_of(record.generation) * kSetRecordSlotBytes;
  while (!left.empty()) {
    const ssize_t written = pwrite(fd, left.data(), left.size(), static_cast<off_t>(at));
    if (written < 0 && errno == EINTR) continue;
    if (written < 0) return errno;
    at += static_cast<std::size_t>(written);
    left = left.subspan(static_cast<std::size_t>(written));
  }
  return fdatasync(fd) == 0 ? 0 : errno;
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

bool RecordStore::has_new_uuid() const {
  return loss_ == Loss::none && record_.last_active.number == 0 &&
         access(new_uuid_path(state_dir_).c_str(), F_OK) == 0;
}

bool RecordStore::is_founding_unconfirmed() const {
  return access(unconfirmed_path(state_dir_).c_str(), F_OK) == 0;
}

base::Result<RecordStore, RecordFile::Error> RecordStore::examine(const std::string& state_dir,
                                                                  const ClusterId& cluster,
                                                                  base::NodeId self,
                                                                  RecordFile::Lock lock) {
  using Trouble = RecordFile::Trouble;
  auto first = RecordFile::open(state_dir, cluster, self, lock);
  if (!first) return base::error(first.error());
  RecordStore store(state_dir, std::move(*first));
  std::optional<Record> best = store.first_.record();
  store.uses_first_ = best.has_value() || access(store.proof_path().c_str(), F_OK) == 0;

  auto second = find_record(store.second_path());
  if (!second) return base::error(RecordFile::Error{Trouble::unusable, second.error()});
  if (std::optional<Record>& found = second->record) {
    if (found->cluster != cluster || found->node != self) {
      return base::error(RecordFile::Error{
          Trouble::foreign, "voting record " + store.second_path() +
                                " belongs to another node or cluster; choose another state_dir, or "
                                "correct node_id and the uuid in [cluster]"});
    }
    store.is_second_ = !best || found->generation > best->generation;
    if (store.is_second_ && !second->is_original) store.loss_ = Loss::copied;
    if (store.is_second_) best = std::move(found);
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

base::Result<RecordStore, RecordFile::Error> RecordStore::open(const std::string& state_dir,
                                                               const ClusterId& cluster,
                                                               base::NodeId self) {
  auto store = examine(state_dir, cluster, self);
  if (!store) return store;
  base::Result<void, std::string> written;
  if (store->loss_ != Loss::none) {
    written = store->begin_anew(cluster, self, Record(store->record_));
    // What is written from here on must not take its place: a person may still say that it counts.
    if (written && store->loss_ == Loss::copied) {
      rename(store->second_path().c_str(), store->copy_path().c_str());
    }
    if (written && store->loss_ == Loss::outdated) unlink(store->second_path().c_str());
  } else {
    written = store->is_second_ ? store->renew_second() : store->renew_first();
  }
  if (!written) {
    return base::error(RecordFile::Error{RecordFile::Trouble::unwritten, written.error()});
  }
  store->move_marker(store->record_);
  return store;
}

// In the first file. Tokens and leases go on [safety rule 39].
base::Result<void, std::string> RecordStore::begin_anew(const ClusterId& cluster, base::NodeId self,
                                                        const Record& lost) {
  const auto store = draw_store();
  if (!store) return base::error(store.error());
  record_ = initial_record(cluster, *store, self);
  record_.role = RecordRole::amnesiac;
  record_.generation = lost.generation + 1;
  record_.token_ceiling = lost.token_ceiling;
  record_.lease_max = lost.lease_max;
  return write(record_);
}

// It does not say which file it was written into, so a copy of it looks the same. So it keeps its
// store id only with the proof beside it, and a copy is no disk that a member set names. The
// original needs its id to show that it has not written the first set [safety rules 41, 46].
//
// What was read may not be on the disk, if a write of it had failed before: it is written again in
// its own slot, before the other one, which may have the last record that is there for certain.
base::Result<void, std::string> RecordStore::renew_first() {
  if (auto again = first_.write(record_); !again) return again;
  const auto proven = proves(proof_path(), record_.store);
  if (!proven) return base::error(proven.error());
  is_proven_ = *proven;
  if (is_proven_) return {};
  const auto store = draw_store();
  if (!store) return base::error(store.error());
  record_.store = *store;
  ++record_.generation;
  return write(record_);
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
  base::Result<void, std::string> written;
  if (record.has_sets()) {
    written = write_second(record);
    if (written && uses_first_) {
      written = leave_first();
      uses_first_ = !written;
    }
  } else {
    uses_first_ = true;
    // A full disk may have no room for the proof. Then the next start draws a new id.
    if (!is_proven_) is_proven_ = write_proof(state_dir_, proof_path(), record.store);
    written = first_.write(record);
  }
  if (written) move_marker(record);
  return written;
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

// Neither a copy of the first file nor an older version finds a vote after this [safety rule 46].
base::Result<void, std::string> RecordStore::leave_first() {
  is_proven_ = false;
  const bool gone = unlink(proof_path().c_str()) == 0 || errno == ENOENT;
  if (const int error = gone ? sync_folder(state_dir_) : errno; error != 0) {
    return base::error(
        proof_path() + " cannot be removed: " + reason(error) +
        "; make the state directory writable for the user that runs lockd, or check its disk");
  }
  return first_.retire("the record of this node is in record2\n");
}

base::Result<void, std::string> RecordStore::write_second(const Record& record) {
  const Descriptor file(
      ::open(second_path().c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  int error = file ? write_slot(file.get(), record) : errno;
  if (error == 0 && uses_first_) error = sync_folder(state_dir_);  // It may be new.
  if (error == 0) return {};
  return base::error("voting record " + second_path() + " cannot be written: " + reason(error) +
                     "; free some disk space, or check the disk");
}

// Into a new file of the same name: whoever puts an older copy there later puts it into the wrong
// one.
base::Result<void, std::string> RecordStore::renew_second() {
  const std::string temporary = second_path() + ".new";
  unlink(temporary.c_str());
  const Descriptor file(
      ::open(temporary.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600));
  int error = file ? write_slot(file.get(), record_) : errno;
  if (error == 0 && rename(temporary.c_str(), second_path().c_str()) != 0) error = errno;
  if (error == 0) error = sync_folder(state_dir_);
  if (error == 0) return {};
  return base::error(
      "voting record " + second_path() + " cannot be written: " + reason(error) +
      "; make the state directory writable for the user that runs lockd, and free some disk space");
}

base::Result<std::string, std::string> RecordStore::accept_copy(const std::string& state_dir,
                                                                const ClusterId& cluster,
                                                                base::NodeId self) {
  auto first = RecordFile::open(state_dir, cluster, self);
  if (!first) return base::error(first.error().text);
  RecordStore store(state_dir, std::move(*first));
  // A daemon that was started with the copy has put it aside, and begun a new record, which
  // promised nothing before it got the vote.
  const auto second = find_record(store.second_path());
  if (!second) return base::error(second.error());
  const auto copy = find_record(store.copy_path());
  if (!copy) return base::error(copy.error());
  const bool votes =
      second->record && second->is_original && second->record->role == RecordRole::voter;
  const Found& found = copy->record && !votes ? *copy : *second;
  if (!found.record || found.record->cluster != cluster || found.record->node != self) {
    return base::error("the directory " + state_dir +
                       " contains no moved voting record; nothing was changed");
  }
  const auto outdated = is_outdated(state_dir, *found.record);
  if (!outdated) return base::error(outdated.error());
  if (*outdated) {
    return base::error("the voting record in " + state_dir +
                       " is older than one that this node has written there, so it must not vote; "
                       "nothing was changed. Start lockd, and run on a member: lockctl members "
                       "replace " +
                       base::to_string(self));
  }
  if (found.is_original) {
    return base::error("the voting record in " + state_dir +
                       " was not moved and is already valid; nothing was changed");
  }
  store.record_ = *found.record;
  const auto stay_above = [&record = store.record_](const std::optional<Record>& begun) {
    if (!begun) return;
    record.generation = std::max(record.generation, begun->generation + 1);
    record.token_ceiling = std::max(record.token_ceiling, begun->token_ceiling);
  };
  stay_above(store.first_.record());
  stay_above(second->record);
  if (const auto written = store.renew_second(); !written) return base::error(written.error());
  unlink(store.copy_path().c_str());
  return "the voting record in " + state_dir + " is now valid for node " + base::to_string(self) +
         ". Never use the original that it was copied from again";
}

}  // namespace lockd
