// What `lockctl watch` prints: each event is one JSON object on a line that is ended, with its type
// in "event".
#pragma once

#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/directory.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

// The types that can be asked for.
const std::vector<std::string>& watch_words();

// Those of these words; all if there are none.
protocol::WatchEvents watch_events(const std::vector<std::string>& words);

// Empty if it is no news of a watch.
std::string json_of(const protocol::Response& news, const Directory& directory = {});

}  // namespace liblock::reports
