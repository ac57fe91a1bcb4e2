// Implements --inventory, which lists what another version must understand to replace a daemon.
// Each line has a kind, a name and a place. Before a downgrade, the packages look these up in the
// table debian/lib/since.
#pragma once

#include <string>

#include "base/result.h"
#include "lockd/shell/config.h"

namespace lockd {

// Lists the tables and keys of a configuration file, and the values that could be keywords. Longer
// values are left out, because they can be secrets.
base::Result<std::string, std::string> inventory_of_configuration(const std::string& path);

// Lists the state directory, and the highest cluster format in the voting record. It takes no lock,
// so it works while the daemon runs.
base::Result<std::string, std::string> inventory_of_state(const Config& config);

}  // namespace lockd
