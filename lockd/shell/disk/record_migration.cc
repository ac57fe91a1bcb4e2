#include "lockd/shell/disk/record_migration.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>

#include "base/os/durable_file.h"
#include "lockd/admin/files.h"
#include "lockd/migrate/migration.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

using MigrationStep = base::Result<void, RecordFile::Error>;

auto migration_error(RecordFile::Trouble trouble, std::string text) {
  return base::error(RecordFile::Error{trouble, std::move(text)});
}

auto not_migrated(const std::string& path, int code) {
  return migration_error(
      RecordFile::Trouble::unwritten,
      path + " cannot be changed: " + reason(code) + "; check the disk, and run the command again");
}

// A converted copy would look like an original, so it is refused [safety rule 41].
std::string refusal_of(const RecordStore& store, const std::string& state_dir) {
  const std::string discard =
      "remove the files " + record_path(state_dir) + "* and run " +
      (founds_again(store.record())
           ? "\"lockd init\""
           : "\"lockd init --join\", and then on a member: lockctl members replace " +
                 base::to_string(store.record().node));
  if (store.loss() == RecordStore::Loss::outdated) {
    return "the voting record in " + state_dir +
           " is older than one that this node has written there, so it must not vote; nothing was "
           "changed. To start without it, " +
           discard;
  }
  return "the voting record in " + state_dir +
         " was copied or restored from a backup, so it may be out of date; nothing was changed. If "
         "it was moved on purpose and the original is permanently gone, run \"lockd init --migrate "
         "--moved\". Otherwise " +
         discard;
}

MigrationStep migrate_inheritance(const std::string& state_dir, const Record& inherited) {
  const std::string path = state_dir + kInheritanceFile;
  const Record record = migrated(inherited, inherited.store);
  const int code = base::replace_private_file(path, encode_set_record(record, {}));
  if (code != 0) return not_migrated(path, code);
  return {};
}

MigrationStep migrate_record(const std::string& state_dir, RecordStore& store) {
  const auto new_store = draw_store();
  if (!new_store) return migration_error(RecordFile::Trouble::unusable, new_store.error());
  Record record = migrated(store.record(), *new_store);

  // A daemon of format 1 reads only that file, and may have run since an interrupted migration.
  if (const std::optional<Record>& first = store.format1_record()) {
    record.token_ceiling = std::max(record.token_ceiling, first->token_ceiling);
    record.lease_max = std::max(record.lease_max, first->lease_max);
  }

  // With this file, the founding would not wait for the old cluster's leases [safety rule 91].
  if (const std::string path = new_uuid_path(state_dir); founds_again(store.record())) {
    const int code =
        unlink(path.c_str()) == 0 || errno == ENOENT ? base::sync_folder_of(path) : errno;
    if (code != 0) return not_migrated(path, code);
  }
  if (const auto stored = store.replace(std::move(record)); !stored)
    return migration_error(RecordFile::Trouble::unwritten, stored.error());
  return {};
}

std::string what_follows_migration(const Record& record) {
  if (!is_unused(record)) return "Migrate the other nodes too, and then start lockd";
  if (record.role == RecordRole::voter) {
    return "The nodes in the configuration file will found the cluster again, as soon as all of "
           "them have been migrated and are running";
  }
  return "This node has no vote, so the nodes in the configuration file cannot found the cluster "
         "again with it. Remove its files record*, and run \"lockd init\"";
}

}  // namespace

base::Result<std::string, RecordFile::Error> migrate_state(const std::string& state_dir,
                                                           const ClusterId& cluster,
                                                           base::NodeId self, bool moved) {
  if (!has_record(state_dir))
    return "there is no voting record in " + state_dir + ", so there is nothing to migrate";
  auto store = RecordStore::read(state_dir, cluster, self);
  if (!store) return base::error(store.error());
  std::string accepted;
  if (moved && store->has_copy()) {
    const auto done = store->accept_copy();
    if (!done) return migration_error(RecordFile::Trouble::unwritten, done.error());
    accepted = *done + "\n";
  }

  const auto inherited = read_inherited_file(state_dir);
  if (!inherited) return migration_error(RecordFile::Trouble::unusable, inherited.error());
  const bool has_old_inheritance = *inherited && needs_migration(**inherited);
  const bool has_old_record = store->oldest_format() < base::kOldestFormat;
  if (has_old_record && store->loss() != RecordStore::Loss::none)
    return migration_error(RecordFile::Trouble::obsolete, refusal_of(*store, state_dir));

  MigrationStep done;
  if (has_old_inheritance) done = migrate_inheritance(state_dir, **inherited);
  if (done && has_old_record) done = migrate_record(state_dir, *store);
  if (!done) return base::error(done.error());

  const std::string subject = accepted + "the voting record in " + state_dir;
  const std::string converted =
      subject + " was migrated to cluster format " + std::to_string(base::kOldestFormat);
  if (has_old_record) return converted + ". " + what_follows_migration(store->record());
  if (store->loss() != RecordStore::Loss::none)
    return "there is nothing to migrate, but " + store->advice();
  return has_old_inheritance ? converted : subject + " needs no migration";
}

}  // namespace lockd
