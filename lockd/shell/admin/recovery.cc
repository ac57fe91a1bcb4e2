#include "lockd/shell/admin/recovery.h"

#include <unistd.h>

#include <algorithm>

#include "base/os/durable_file.h"
#include "lockd/admin/files.h"
#include "lockd/migrate/migration.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/init.h"
#include "lockd/shell/ring/ring_member.h"

namespace lockd {

namespace {

// It holds the old record, with the id of the cluster that is to inherit from it.
std::string inheritance_path(const Config& config) {
  return config.state_dir + kInheritanceFile;
}

base::Result<Record, std::string> read_inheritance(const Config& config) {
  const auto content = read_private_file(inheritance_path(config));
  if (!content) return base::error(content.error());
  auto found = decode_set_record(base::bytes_of(*content));
  if (found && found->record.set != nullptr) return std::move(found->record);
  return base::error(
      inheritance_path(config) +
      " is damaged; delete it, and check \"lockctl rules\" once the cluster is running");
}

// A record has no set if an earlier recovery has made it, and that cluster was never founded.
base::Result<Record, std::string> record_to_inherit(const Config& old) {
  const auto store = RecordStore::examine(old.state_dir, old.cluster, old.self);
  if (store && store->record().set != nullptr) return store->record();
  if (!store && store.error().trouble != RecordFile::Trouble::missing)
    return base::error(store.error().text);
  if (auto earlier = read_inheritance(old)) return migrated(*earlier, earlier->store);
  return base::error("the voting record in " + old.state_dir +
                     " lists no members, so this node cannot be a survivor; specify only the other "
                     "nodes, and add this node afterwards");
}

base::Result<void, std::string> store_file(const std::string& path, base::Bytes content) {
  const int code = base::replace_private_file(path, content);
  if (code == 0) return {};
  return base::error(path + " cannot be written: " + reason(code) + "; check the disk");
}

Ancestry extended_ancestry(const Config& old, const Config& config, const MemberSet& members) {
  AddressBook book(addresses_in(old));
  book.learn(members);
  AddressBook::Addresses others = book.all();
  others.erase(config.self);
  Ancestry ancestry = read_ancestry(old).value_or(Ancestry());
  ancestry.add(old.cluster);
  ancestry.add(config.cluster);
  ancestry.add(others);
  return ancestry;
}

}  // namespace

base::Result<std::string, std::string> recover_record(const Config& old, const Config& config,
                                                      std::uint64_t above) {
  if (old.cluster == config.cluster || old.state_dir != config.state_dir)
    return base::error(
        std::string("the new configuration needs a new uuid and the same state_dir"));
  if (RecordStore::read(config.state_dir, config.cluster, config.self))
    return std::string("the voting record already belongs to the new cluster");
  auto record = record_to_inherit(old);
  if (!record) return base::error(record.error());
  record->cluster = config.cluster;
  record->token_ceiling = std::max(record->token_ceiling, above);
  auto stored = store_file(config.state_dir + kAncestryFile,
                           encode(extended_ancestry(old, config, *record->set)));
  if (stored) stored = store_file(inheritance_path(config), encode_set_record(*record, {}));
  if (!stored) return base::error(stored.error());

  const Legacy legacy = recovered_legacy(*record, assumed_legacy(config));
  for (const char* suffix : {"", "2"}) unlink((record_path(config.state_dir) + suffix).c_str());
  return initialize(config.state_dir, config.cluster, config.self, RecordRole::voter, legacy);
}

base::Result<Record, std::string> inherited_record(const Config& config) {
  if (access(inheritance_path(config).c_str(), F_OK) != 0) return Record();
  auto record = read_inheritance(config);
  // A founder does not start with an old file, and no other node needs it [safety rule 142].
  if (record && (record->cluster != config.cluster || needs_migration(*record))) return Record();
  return record;
}

base::Result<Ancestry, std::string> read_ancestry(const Config& config) {
  const std::string path = config.state_dir + kAncestryFile;
  if (access(path.c_str(), F_OK) != 0) return Ancestry();
  const auto content = read_private_file(path);
  if (!content) return base::error(content.error());
  const auto ancestry = decode_ancestry(base::bytes_of(*content));
  if (!ancestry) return base::error(path + " is damaged; delete it once the lost nodes are wiped");
  return std::ranges::count(ancestry->clusters, config.cluster) != 0 ? *ancestry : Ancestry();
}

}  // namespace lockd
