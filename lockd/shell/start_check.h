// Checks whether the daemon would start, for `lockd --check-config` and `lockctl doctor`.
#pragma once

#include <string>
#include <vector>

#include "lockd/admin/inspection.h"
#include "lockd/shell/config.h"

namespace lockd {

struct StartCheck {
  std::vector<std::string> errors;  // Each costs the start or the saved table, and says what to do.
  std::vector<std::string> warnings;  // Problems that do not prevent the start.
};

// Checks everything that start-up needs, and changes nothing. If a daemon is running with this
// configuration, the result is that of check_restart().
StartCheck check_start(const Config& config);

// The same for a daemon that is running, so its ports are assumed to become free. It blocks on the
// disk and on the name service, and can run in any thread.
std::vector<StartObstacle> check_restart(const Config& config);

// Returns advice if another user, apart from root, could modify the voting record. Otherwise the
// result is empty.
std::string advice_on_state_folder(const std::string& state_dir);

// Returns the kernel's clock status, as reported by adjtimex(2).
int clock_status();

// Returns advice if the clock is not synchronised, and otherwise an empty string.
std::string advice_on_clock(int status);

}  // namespace lockd
