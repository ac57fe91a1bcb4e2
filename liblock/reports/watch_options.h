// Selects the events that a watch reports.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace liblock::reports {

struct WatchOptions {
  std::vector<std::string> types;  // watch_json.h lists the types. An empty list selects all.
  std::string name;                // An empty name selects all.
  bool prefix = false;             // If true, `name` is a prefix.
  std::uint64_t count = 0;         // The watch ends after this many events, unless it is 0.
};

}  // namespace liblock::reports
