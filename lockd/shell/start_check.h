// Implements `lockd --check-config`, which checks whether the daemon would start.
#pragma once

#include <string>
#include <vector>

#include "lockd/shell/config.h"

namespace lockd {

struct StartCheck {
  std::vector<std::string> errors;    // Each makes the start fail, and says what to do.
  std::vector<std::string> warnings;  // Problems that do not prevent the start.
};

// Checks everything that start-up needs, and changes nothing. If a daemon is running with this
// configuration, its addresses and socket are assumed to be usable.
StartCheck check_start(const Config& config);

// Returns advice if another user, apart from root, could modify the voting record. Otherwise the
// result is empty.
std::string advice_on_state_folder(const std::string& state_dir);

// Returns the kernel's clock status, as reported by adjtimex(2).
int clock_status();

// Returns advice if the clock is not synchronised, and otherwise an empty string.
std::string advice_on_clock(int status);

}  // namespace lockd
