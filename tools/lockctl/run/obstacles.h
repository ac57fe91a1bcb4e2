// Finds out which holders and failures keep a request of `lockctl run` or `lockctl lock` waiting.
#pragma once

#include <optional>
#include <vector>

#include "liblock/reports/showing.h"
#include "tools/lockctl/run/acquire.h"

namespace tools::lockctl {

struct Obstacles {
  std::vector<ShownLock> holders;  // They block the request, or one that it has to wait for.
  std::vector<ShownFailure> failures;
  std::optional<ShownLock> adoptable;  // A recovery request can take this retained lock over.
};

// Returns the locks on the wanted name, or nothing if the daemon cannot show them now.
std::optional<Showing> show_wanted(const Wanted& wanted);

// The request need not be queued. The result is empty if the daemon cannot show the locks now.
Obstacles find_obstacles(lock_client* client, const Wanted& wanted);

// Returns one of the holders in the way, if they are all jobs whose commands have exited.
std::optional<ShownLock> find_background_holder(lock_client* client, const Wanted& wanted);

// This is a cheap test of whether find_obstacles() could find any failures.
bool lockspace_has_failures(lock_client* client, const Wanted& wanted);

}  // namespace tools::lockctl
