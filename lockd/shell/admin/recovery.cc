#include "lockd/shell/admin/recovery.h"

#include <unistd.h>

#include <algorithm>

#include "base/os/durable_file.h"
#include "lockd/admin/files.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/init.h"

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
  if (found) return std::move(found->record);
  return base::error(
      inheritance_path(config) +
      " is damaged; delete it, and check \"lockctl rules\" once the cluster is running");
}

// A record has no set if an earlier recovery has made it, and that cluster was never founded.
base::Result<Record, std::string> record_to_inherit(const Config& old) {
  const auto store = RecordStore::examine(old.state_dir, old.cluster, old.self);
  if (store && is_member_set(store->record().set)) return store->record();
  if (!store && store.error().trouble != RecordFile::Trouble::missing)
    return base::error(store.error().text);
  if (auto earlier = read_inheritance(old)) return earlier;
  return base::error("the voting record in " + old.state_dir +
                     " lists no members, so this node cannot be a survivor; specify only the other "
                     "nodes, and add this node afterwards");
}

}  // namespace

base::Result<std::string, std::string> recover_record(const Config& old, const Config& config,
                                                      std::uint64_t above) {
  if (old.cluster == config.cluster || old.state_dir != config.state_dir)
    return base::error(
        std::string("the new configuration needs a new uuid and the same state_dir"));
  if (RecordStore::examine(config.state_dir, config.cluster, config.self))
    return std::string("the voting record already belongs to the new cluster");
  auto record = record_to_inherit(old);
  if (!record) return base::error(record.error());
  record->cluster = config.cluster;
  record->token_ceiling = std::max(record->token_ceiling, above);
  const std::string path = inheritance_path(config);
  if (const int code = base::replace_private_file(path, encode_set_record(*record, {})); code != 0)
    return base::error(path + " cannot be written: " + reason(code) + "; check the disk");

  // The lost nodes may have gone on beyond this record. The clock allows for that, unless the old
  // tokens were ahead of it.
  constexpr std::uint64_t kHeadroom = std::uint64_t{1} << 32;
  Legacy legacy = assumed_legacy(config);
  if (record->token_ceiling >= legacy.token_ceiling)
    legacy.token_ceiling = record->token_ceiling + kHeadroom;
  legacy.lease = std::max(legacy.lease, record->lease_max);
  legacy.may_be_running = false;
  for (const char* suffix : {"", "2"}) unlink((record_path(config.state_dir) + suffix).c_str());
  return initialize(config.state_dir, config.cluster, config.self, RecordRole::voter, legacy);
}

base::Result<MemberSetPtr, std::string> inherited_members(const Config& config) {
  if (access(inheritance_path(config).c_str(), F_OK) != 0) return MemberSetPtr();
  const auto record = read_inheritance(config);
  if (!record) return base::error(record.error());
  return record->cluster == config.cluster ? record->set : nullptr;
}

}  // namespace lockd
