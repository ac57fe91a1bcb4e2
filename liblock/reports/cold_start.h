// The words and the JSON for a cold start that is under way.
#pragma once

#include <optional>
#include <string>

#include "liblock/protocol/wait_messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

// Returns the time in whole seconds, rounded up.
std::string time_left(base::Duration left);

// Returns a clause that says what the cluster is waiting for, and for how long.
std::string in_words(const protocol::ColdStart& cold);

// Returns a paragraph with that clause and the command that ends the wait, or an empty string.
std::string cold_start_notice(const std::optional<protocol::ColdStart>& cold);

Json cold_start_json(const std::optional<protocol::ColdStart>& cold);

}  // namespace liblock::reports
