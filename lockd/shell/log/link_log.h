#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "base/ids.h"
#include "evs/net/member.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class LinkLog {
 public:
  // Both references must outlive this object.
  LinkLog(const evs::net::Member& member, const Log& log) : member_(member), log_(log) {}

  // Call this about once a second.
  void attend();

 private:
  const evs::net::Member& member_;
  const Log& log_;
  std::map<base::NodeId, std::size_t> broken_;  // The failed link last logged, or 0.
  std::string trouble_;
};

}  // namespace lockd
