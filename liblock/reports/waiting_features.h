// The features and fixes that an updated daemon cannot use until the cluster format rises.
#pragma once

#include <string>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

// The text is empty if nothing is waiting and the node does not hold the format.
std::string waiting_features_text(const protocol::Status& status);
Json waiting_features_json(const protocol::Status& status);

}  // namespace liblock::reports
