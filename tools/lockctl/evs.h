// Messages to groups from the shell, through an EVS instance of this machine's daemon.
#pragma once

#include <liblock/evs.h>

#include <functional>
#include <string>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

struct EvsPrinters {
  std::function<void(const lock_evs_delivery&)> message;
  std::function<void(const lock_evs_configuration&)> configuration;
  std::function<void(const lock_evs_view&)> view;
};

// Hands over what comes until the count is reached, or the instance ends.
base::Result<void, Failure> evs_join(const EvsJoinOptions& options, const std::string& socket,
                                     EvsPrinters printers);

// Returns when the daemon has handed all messages to the ring.
base::Result<void, Failure> evs_send(const EvsSendOptions& options, const std::string& socket);

// Who is there now, as it is printed.
base::Result<std::string, Failure> evs_members(const std::string& socket, bool json);

}  // namespace tools::lockctl
