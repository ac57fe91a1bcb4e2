#include "lockd/shell/admin/node_secrets.h"

#include <unistd.h>

#include <algorithm>

#include "base/os/durable_file.h"
#include "evs/net/address.h"
#include "evs/net/key_file.h"
#include "evs/net/psa_lock.h"
#include "lockd/admin/files.h"
#include "lockd/shell/tls/authority.h"

namespace lockd {

namespace {

using evs::net::ClusterKey;
using evs::net::Keyring;

std::unexpected<std::string> not_stored(const std::string& path, int code) {
  return base::error(path + " cannot be written: " + reason(code) +
                     "; check the disk and the permissions");
}

// The daemon owns the key file but not its folder, so it cannot rename a new file into place. The
// pending file is the journal that makes the overwrite safe.
int commit_pending_keys(const Config& config, base::Bytes content) {
  const std::string pending = config.state_dir + kPendingKeyFile;
  if (const int code = base::overwrite_file(config.key_file, content); code != 0) return code;
  return unlink(pending.c_str()) == 0 ? base::sync_folder_of(pending) : errno;
}

base::Result<void, std::string> store_keys(const Config& config, const Keyring& keys) {
  if (!can_store_keys(config)) return not_stored(config.key_file, errno);
  base::KeySet set;
  set.in_use = base::value(keys.in_use);
  for (const ClusterKey& key : keys.keys) {
    set.keys.push_back({base::value(key.id), {}});
    std::ranges::copy(key.master.view(), set.keys.back().secret.begin());
  }
  base::Buffer content = base::format_key_set(set);
  const std::string pending = config.state_dir + kPendingKeyFile;
  const int journal_code = base::replace_private_file(pending, content);
  const int code = journal_code != 0 ? journal_code : commit_pending_keys(config, content);
  base::wipe(content);
  if (code != 0) return not_stored(journal_code != 0 ? pending : config.key_file, code);
  return {};
}

}  // namespace

base::Result<Keyring, std::string> load_keys(const Config& config) {
  const std::string pending = config.state_dir + kPendingKeyFile;
  return evs::net::read_key_file(access(pending.c_str(), F_OK) == 0 ? pending : config.key_file);
}

// If this fails, load_keys() goes on reading the pending file.
void finish_storing_keys(const Config& config) {
  if (const auto content = read_private_file(config.state_dir + kPendingKeyFile))
    commit_pending_keys(config, base::bytes_of(*content));
}

bool can_store_keys(const Config& config) {
  return access(config.key_file.c_str(), W_OK) == 0;
}

base::Result<Keyring, std::string> store_key_change(const Config& config, Keyring keys,
                                                    const AdminOperation& operation) {
  const evs::net::KeyId id{operation.key};
  const std::string name = "key " + std::to_string(operation.key);
  if (operation.kind == AdminOperation::Kind::add_key) {
    if (keys.keys.size() == base::kKeysMax || id <= keys.keys.back().id)
      return base::error(config.key_file + " has no room for " + name + "; remove an unused key");
    ClusterKey& key = keys.keys.emplace_back();
    key.id = id;
    std::ranges::copy(operation.secret, key.master.bytes().begin());
  } else if (operation.kind == AdminOperation::Kind::use_key) {
    keys.in_use = id;
  } else {
    std::erase_if(keys.keys, [id](const ClusterKey& key) { return key.id == id; });
  }
  if (!keys.valid())
    return base::error("a reload has changed " + name + " in the meantime; run the command again");
  if (const auto stored = store_keys(config, keys); !stored) return base::error(stored.error());
  return keys;
}

base::Result<void, std::string> store_authority(const Config& config,
                                                const AdminOperation& operation) {
  if (const auto address = evs::net::Address::parse(operation.listen); !address)
    return base::error(address.error());
  {
    const auto lock = evs::net::lock_psa();
    if (const auto authority = Authority::read(operation.authority); !authority)
      return base::error(authority.error());
  }
  const auto store = [&](const char* name, const std::string& text) {
    return base::replace_private_file(config.state_dir + name, base::bytes_of(text));
  };
  int code = store(kStoredAuthorityFile, operation.authority);
  if (code == 0 && config.agents_listen.empty()) code = store(kStoredListenFile, operation.listen);
  if (code != 0) return not_stored(config.state_dir, code);
  return {};
}

void use_stored_authority(Config& config) {
  const std::string authority = config.state_dir + kStoredAuthorityFile;
  if (config.refuses_agents || access(authority.c_str(), F_OK) != 0) return;
  config.agents_authority = authority;
  if (config.agents_listen.empty())
    config.agents_listen = read_private_file(config.state_dir + kStoredListenFile).value_or("");
}

void forget_stored_address(const Config& config) {
  unlink((config.state_dir + kStoredListenFile).c_str());
}

}  // namespace lockd
