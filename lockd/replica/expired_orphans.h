// A report for the log: the orphan locks of one process were freed because its node did not return.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/ids.h"

namespace lockd {

struct ExpiredOrphans {
  base::NodeId node{};
  std::uint32_t pid = 0;
  std::string program;
  std::size_t locks = 0;

  // These name one of the locks.
  std::string lockspace;
  std::string resource;
};

}  // namespace lockd
