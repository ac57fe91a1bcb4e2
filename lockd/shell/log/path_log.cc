#include "lockd/shell/log/path_log.h"

#include <string>
#include <utility>

namespace lockd {

namespace {

std::string advice_on(const PathState& path) {
  if (path.fits == 0) return "check the network: even the smallest packets are being dropped";
  return "set datagram_bytes = " + std::to_string(path.fits) +
         " in [network] of lockd.toml on every node, and send SIGHUP to each lockd";
}

}  // namespace

void PathLog::attend(base::Duration now, const std::vector<PathState>& paths) {
  const std::map<PathPlace, Told> before = std::exchange(told_, {});
  for (const PathState& path : paths) {
    const auto known = before.find(path.place);
    Told& told = told_[path.place] = known == before.end() ? Told{} : known->second;
    const bool may_tell = !told.at || now >= *told.at + kPause;
    if (path.passage == Passage::narrow && !told.narrow && may_tell) {
      told = {true, now};
      log_.warning("large datagrams are being dropped, but small ones arrive",
                   {{"node", base::value(path.place.node)},
                    {"address", path.place.address},
                    {"datagram_bytes", path.lost},
                    {"advice", advice_on(path)}});
    } else if (path.passage == Passage::wide && told.narrow) {
      told.narrow = false;
      log_.info("large datagrams are arriving again",
                {{"node", base::value(path.place.node)}, {"address", path.place.address}});
    }
  }
}

}  // namespace lockd
