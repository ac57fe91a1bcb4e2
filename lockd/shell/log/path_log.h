#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "lockd/paths/sizes.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class PathLog {
 public:
  static constexpr base::Duration kPause = std::chrono::minutes(1);

  explicit PathLog(const Log& log) : log_(log) {}

  // Call this about once a second, with all paths.
  void attend(base::Duration now, const std::vector<PathState>& paths);

 private:
  struct Told {
    bool narrow = false;
    std::optional<base::Duration> at;  // When the loss was logged.
  };

  const Log& log_;
  std::map<PathPlace, Told> told_;
};

}  // namespace lockd
