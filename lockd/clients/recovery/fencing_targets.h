// Decides which machines a failure gives a reason to fence or to reboot [safety rule 136]. The
// fencing service only times and runs the attempts.
#pragma once

#include <span>
#include <vector>

#include "liblock/protocol/retention_messages.h"
#include "lockd/state/state.h"

namespace lockd {

// Where the machine of the failure's holder is now.
liblock::protocol::Presence presence_of_holder(const State& table, SessionId failure);

// `here` lists the disks of the ring's members. The node `self` is never a target.
std::vector<liblock::protocol::FencingTarget> fencing_targets(const State& table, SessionId failure,
                                                              base::NodeId self,
                                                              std::span<const Disk> here);

}  // namespace lockd
