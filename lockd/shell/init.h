// `lockd init`: makes the state folder of a node, with the record of one that has promised nothing.
// A record that is there is never touched. Root does this as the user whose node it is.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "lockd/record/legacy.h"
#include "lockd/record/record.h"
#include "lockd/shell/config.h"

namespace lockd {

// What is created, for the words to the user, or why it was not. A voter founds a cluster with
// others; who comes to one that is there, or comes back without its record, is made an amnesiac. A
// record that is there stays, unless it is that of a node which was removed, and is to join again.
base::Result<std::string, std::string> initialize(const std::string& state_dir,
                                                  const ClusterId& cluster, base::NodeId self,
                                                  RecordRole role, const Legacy& legacy = {});

// Whether `lockd init` has nothing left to do. With `joins` that is so only for a record without a
// vote, because a person who means to discard an old record must learn that it is still there.
bool is_initialized(const Config& config, bool joins);

// The legacy of a plain `lockd init`, which has to assume that there was an earlier cluster.
Legacy assumed_legacy(const Config& config);

// `lockd --auto-init`: creates the record if there is none, and returns whether it did. The node
// founds a cluster only together with all others of its list, and only if all their records are
// empty [safety rule 27]. If the cluster exists, the new disk has no vote [safety rule 31]. A list
// of fewer than three nodes is refused, because there a lost volume too easily looks like a first
// start.
base::Result<bool, std::string> initialize_if_empty(const Config& config);

// Root looks at a node, or makes its record, as the user whose it is: the owner of its state
// folder, or else of its key. Others, and root where both are root's, stay who they are.
void become_owner(const Config& config);

// For that user, if root is to make a record, and there is no folder for it.
void make_state_folder(const Config& config);

}  // namespace lockd
