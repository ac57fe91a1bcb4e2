// `lockd init --migrate`: converts the files of a state directory that an old release has written
// [safety rule 142]. lockd/migrate/migration.h decides what they become.
#pragma once

#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "lockd/shell/disk/record_store.h"

namespace lockd {

// Returns a message for the user, also if there was nothing to do. With `moved`, a copy is accepted
// first, as by RecordStore::accept_copy(). The call can be repeated after a crash at any point.
base::Result<std::string, RecordFile::Error> migrate_state(const std::string& state_dir,
                                                           const ClusterId& cluster,
                                                           base::NodeId self, bool moved = false);

}  // namespace lockd
