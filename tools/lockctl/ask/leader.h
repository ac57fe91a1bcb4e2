// The output of `lockctl leader`. liblock/client/succession.h decides who leads.
#pragma once

#include <string>
#include <string_view>

#include "liblock/client/succession.h"

namespace tools::lockctl {

using liblock::Leadership;

// The value on one line, which is empty if there is no leader. Only JSON gives every value
// unchanged.
std::string text_of(const Leadership& leadership);
std::string json_of(std::string_view name, const Leadership& leadership);

// Returns an error message, or an empty string if the value is valid.
std::string checked_leader_value(const std::string& value);

}  // namespace tools::lockctl
