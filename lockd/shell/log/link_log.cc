#include "lockd/shell/log/link_log.h"

#include <utility>

namespace lockd {

void LinkLog::attend() {
  for (const base::NodeId node : member_.node().config().nodes) {
    const std::size_t broken = member_.broken_link(node);
    const std::size_t before = std::exchange(broken_[node], broken);
    if (broken == before) continue;
    if (before != 0) {
      log_.info("a link has recovered", {{"node", base::value(node)}, {"link", before}});
    }
    if (broken != 0) {
      log_.warning("a link has failed; traffic continues on the other link",
                   {{"node", base::value(node)},
                    {"link", broken},
                    {"advice", "check that network between the two nodes"}});
    }
  }
  if (member_.link_trouble() == trouble_) return;
  trouble_ = member_.link_trouble();
  if (!trouble_.empty()) log_.warning("one of the two links cannot be used", {{"cause", trouble_}});
}

}  // namespace lockd
