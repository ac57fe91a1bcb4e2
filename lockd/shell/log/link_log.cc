#include "lockd/shell/log/link_log.h"

#include <utility>

namespace lockd {

void LinkLog::attend() {
  for (const base::NodeId node : member_.node().config().nodes) {
    const std::size_t broken = member_.broken_link(node);
    const std::size_t before = std::exchange(broken_[node], broken);
    if (broken == before) continue;
    if (before != 0) {
      log_.info("a link works again", {{"node", base::value(node)}, {"link", before}});
    }
    if (broken != 0) {
      log_.warning("a link is broken, and the other one goes on",
                   {{"node", base::value(node)},
                    {"link", broken},
                    {"advice", "look after that network, between this node and the other"}});
    }
  }
  if (member_.link_trouble() == trouble_) return;
  trouble_ = member_.link_trouble();
  if (!trouble_.empty()) log_.warning("one of two links can not work", {{"cause", trouble_}});
}

}  // namespace lockd
