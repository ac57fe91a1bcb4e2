// Locks that a shell holds beyond one command: `lockctl lock`, `convert`, `unlock` and `held`. What
// keeps them is keeper.h; whose they are, caller.h.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/keeper_message.h"
#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

// Which lock, of which cluster.
struct HoldPlace {
  std::string socket;
  std::string lockspace;  // Empty: "default".
  base::Range range{};
};

// `tell` prints the answer; the lock is the shell's once that has succeeded. Blocks as long as
// options.wait says. What a person has to know besides goes to standard error.
base::Result<void, Failure> hold(const LockOptions& options, const HoldPlace& place,
                                 const std::function<bool(const KeeperAnswer&)>& tell);

// Asks the keeper. `detached`: that of a detached lock of this user, whoever took it.
base::Result<KeeperAnswer, Failure> ask_keeper(const std::string& name, const HoldPlace& place,
                                               KeeperRequest request, bool detached);

}  // namespace tools::lockctl
