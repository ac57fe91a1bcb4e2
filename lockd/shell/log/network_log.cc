#include "lockd/shell/log/network_log.h"

#include <string>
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

namespace {

std::string advice_on(const PathState& path) {
  if (path.fits == 0) return "look after the network, which drops even the shortest ones";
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
      log_.warning("large datagrams get lost, and small ones arrive",
                   {{"node", base::value(path.place.node)},
                    {"address", path.place.address},
                    {"datagram_bytes", path.lost},
                    {"advice", advice_on(path)}});
    } else if (path.passage == Passage::wide && told.narrow) {
      told.narrow = false;
      log_.info("large datagrams arrive again",
                {{"node", base::value(path.place.node)}, {"address", path.place.address}});
    }
  }
}

namespace {

using evs::net::Refusal;

// Null: nothing that people can mend.
const char* advice(Refusal why) {
  switch (why) {
    case Refusal::wrong_cipher:
      return "give [cluster] the same cipher on all nodes, and restart lockd there";
    case Refusal::wrong_key_id:
    case Refusal::forged:
      return "if this is a node of the cluster: copy the key file of the others to it, compare the "
             "uuid in [cluster], and restart lockd there";
    case Refusal::wrong_version:
      return "if this is a node of the cluster: install the same version of lockd there";
    case Refusal::unproved:
      return "this node's answers do not reach it. If its address has changed, correct its host "
             "name or run lockctl members set-addresses. Otherwise check the firewall, and that "
             "node_id in its lockd.toml is not that of another machine";
    default:
      return nullptr;
  }
}

}  // namespace

bool RefusalLog::is_unproved_long(base::Duration now, const std::string& from) {
  std::erase_if(unproved_, [&](const auto& one) { return now >= one.second.last + kUnprovedLong; });
  if (unproved_.size() >= kToldMax && !unproved_.contains(from)) return false;
  Span& span = unproved_.try_emplace(from, Span{now, now}).first->second;
  span.last = now;
  return now >= span.first + kUnprovedLong;
}

void RefusalLog::tell(base::Instant now, Refusal why, const std::string& from) {
  const char* const what_to_do = advice(why);
  if (what_to_do == nullptr) return;
  if (why == Refusal::unproved && !is_unproved_long(now.boot, from)) return;
  std::erase_if(told_, [&](const auto& one) { return now.boot >= one.second + kPause; });
  if (told_.size() >= kToldMax || !told_.try_emplace({why, from}, now.boot).second) return;
  log_.warning(why == Refusal::unproved ? "another machine is not let into the ring"
                                        : "datagrams from another machine can not be opened",
               {{"from", from}, {"cause", evs::net::to_string(why)}, {"advice", what_to_do}});
}

}  // namespace lockd
