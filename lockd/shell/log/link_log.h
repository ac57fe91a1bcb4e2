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
  // Both outlive it.
  LinkLog(const evs::net::Member& member, const Log& log) : member_(member), log_(log) {}

  // To be called about once a second.
  void attend();

 private:
  const evs::net::Member& member_;
  const Log& log_;
  std::map<base::NodeId, std::size_t> broken_;  // As told last; 0: none.
  std::string trouble_;
};

}  // namespace lockd
