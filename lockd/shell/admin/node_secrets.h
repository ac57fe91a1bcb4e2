// Stores the keys and the agents' certificate authority that lockctl sends to this node. All
// functions block on the disk, and their errors include advice.
#pragma once

#include <string>

#include "base/result.h"
#include "evs/net/keyring.h"
#include "lockd/admin/operations.h"
#include "lockd/shell/config.h"

namespace lockd {

// Reads the key file, or what an interrupted write was about to put into it.
base::Result<evs::net::Keyring, std::string> load_keys(const Config& config);

// Completes such a write, if there was one.
void finish_storing_keys(const Config& config);

bool can_store_keys(const Config& config);

// Applies add_key, use_key or remove_key to `keys`, and stores and returns the result.
base::Result<evs::net::Keyring, std::string> store_key_change(const Config& config,
                                                              evs::net::Keyring keys,
                                                              const AdminOperation& operation);

base::Result<void, std::string> store_authority(const Config& config,
                                                const AdminOperation& operation);

// A stored authority overrides the configured one. A stored address applies only if the
// configuration has no `listen`.
void use_stored_authority(Config& config);

// Removes an unusable stored address, which would keep the daemon from starting.
void forget_stored_address(const Config& config);

}  // namespace lockd
