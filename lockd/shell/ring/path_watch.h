// Probes which datagram sizes reach the neighbours, and answers their probes. It connects
// lockd/paths/sizes.h to the ring member's sockets, and contains no policy.
#pragma once

#include <algorithm>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "evs/net/entropy.h"
#include "evs/net/member.h"
#include "evs/net/node_addresses.h"
#include "lockd/paths/sizes.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/log/path_log.h"

namespace lockd {

class PathWatch {
 public:
  // Both references must outlive this object.
  PathWatch(evs::net::Member& member, const Log& log);

  // Sets the addresses at which the ring member reaches the other nodes.
  void follow(base::Instant now, const std::vector<evs::net::NodeAddresses>& nodes);

  void set_datagram_bytes(std::size_t bytes) { sizes_.set_datagram_bytes(bytes); }

  // False if this notice is about something else.
  bool hear(base::Instant now, base::NodeId from, base::Bytes text);

  // Call this no later than next_timeout().
  void attend(base::Instant now);
  base::Duration next_timeout() const { return sizes_.next_due(); }

  // Call this about once a second.
  void write_log(base::Instant now) { log_.attend(now.boot, sizes_.states(now.boot)); }

  std::vector<PathState> states(base::Instant now) const { return sizes_.states(now.boot); }

 private:
  evs::net::Member& member_;
  PathSizes sizes_;
  PathLog log_;
};

inline PathWatch::PathWatch(evs::net::Member& member, const Log& log)
    : member_(member),
      sizes_(member.node().config().datagram_bytes_max, evs::net::draw_u64()),
      log_(log) {}

inline void PathWatch::follow(base::Instant now,
                              const std::vector<evs::net::NodeAddresses>& nodes) {
  std::vector<PathPlace> places;
  const std::size_t links = member_.has_two_links() ? evs::net::kLinksMax : 1;
  for (const evs::net::NodeAddresses& node : nodes) {
    if (node.id == member_.node().self().node) continue;
    for (std::size_t link = 0; link < std::min(links, node.addresses.size()); ++link) {
      if (!node.addresses[link].empty()) places.push_back({node.id, link, node.addresses[link]});
    }
  }
  sizes_.set_places(now.boot, places);
}

inline bool PathWatch::hear(base::Instant now, base::NodeId from, base::Bytes text) {
  if (const auto answer = decode_path_answer(text)) {
    sizes_.hear(now.boot, from, *answer);
    return true;
  }
  const auto question = decode_path_question(text);
  if (!question) return false;
  if (const auto reply = sizes_.answer(now.boot, from, *question)) {
    member_.notify({reply->to.address}, encode(reply->answer), reply->to.link);
  }
  return true;
}

inline void PathWatch::attend(base::Instant now) {
  while (const auto round = sizes_.poll(now.boot)) {
    for (const PathQuestion& question : round->questions) {
      member_.notify({round->to.address}, encode(question), round->to.link);
    }
  }
}

}  // namespace lockd
