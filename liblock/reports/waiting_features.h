// What an updated program cannot use until the cluster format rises.
#pragma once

#include <span>
#include <string>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

struct Improvement {
  const base::Feature& feature;
  const char* kind;  // This is "feature" or "fix".
  const char* description;
};

// Returns the features and fixes that need a format above base::kOldestFormat.
std::span<const Improvement> improvements();

// The text is empty if nothing is waiting and the node does not hold the format.
std::string waiting_features_text(const protocol::Status& status,
                                  std::span<const Improvement> all = improvements());
Json waiting_features_json(const protocol::Status& status,
                           std::span<const Improvement> all = improvements());

// A daemon of the previous release can still run a cluster in a format below base::kOldestFormat.
// This returns a clause that says so, or an empty string if the format is supported.
std::string unsupported_format(const protocol::Status& status);

}  // namespace liblock::reports
