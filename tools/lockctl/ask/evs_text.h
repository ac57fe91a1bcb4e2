// Formats group communication events as text and as JSON, one line per event.
#pragma once

#include <liblock/evs.h>

#include <string>
#include <vector>

#include "liblock/protocol/messages.h"

namespace tools::lockctl {

// Indexed by enum lock_evs_guarantee.
inline constexpr const char* kGuarantees[] = {"unordered", "fifo", "agreed", "safe"};

std::string text_of(const lock_evs_delivery& message);
std::string text_of(const lock_evs_configuration& configuration);
std::string text_of(const lock_evs_view& view);

std::string json_of(const lock_evs_delivery& message);
std::string json_of(const lock_evs_configuration& configuration);
std::string json_of(const lock_evs_view& view);

// The current members, with this daemon marked.
std::string members_text(const lock_evs_processor& self, const lock_evs_configuration& current,
                         const liblock::protocol::Names& names = {}, bool through_agent = false);
std::string members_json(const lock_evs_processor& self, const lock_evs_configuration& current);

// The members of each group, and the groups that local programs have joined without announcing it.
using ToldProcess = liblock::protocol::EvsProcesses::Process;
std::string groups_text(const std::vector<ToldProcess>& processes,
                        const std::vector<std::string>& joined,
                        const liblock::protocol::Names& names = {});
std::string groups_json(const std::vector<ToldProcess>& processes,
                        const std::vector<std::string>& joined);

}  // namespace tools::lockctl
