// The daemons that this one hears of outside its ring, and whom it lets into it for that reason, or
// keeps out. It decides nothing that locks rest upon: only who may meet whom [safety rules 37, 44,
// 45].
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "lockd/members/notice.h"

namespace lockd {

// What this node knows of its own cluster.
struct OwnCluster {
  base::Processor self;
  base::RingId founded;     // Sequence 0: it belongs to none.
  std::uint64_t epoch = 0;  // The number of the last one known active.
  Format in_use = kFormatOfLists;
  bool settled = false;  // It is in an active epoch, and no change of members is under way.
};

// The sender has our key and uuid, but its cluster was founded separately.
inline bool is_of_another_cluster(const OwnCluster& own, const Notice& notice) {
  return notice.founded.sequence != 0 && own.founded.sequence != 0 && notice.founded != own.founded;
}

class Neighbours {
 public:
  // Of more than these the one that was not heard for the longest time is forgotten.
  static constexpr std::size_t kNeighboursMax = 64;

  struct Heard {
    Notice notice;
    base::Instant at;
    bool met = false;  // It was in a ring with this node since, and told more there.
  };

  void hear(base::Instant now, const Notice& notice);

  // This node is in the ring of an epoch that has just begun.
  void meet(base::NodeId node);

  // A member of the ring has stated the highest format that it reads. This replaces the format in
  // its last notice, which it may have sent before an update.
  void learn_format(base::NodeId node, Format reads);

  // Changes `nodes`, who may be in a ring with this one, by what others know better. Somebody who
  // belongs to a later epoch of this cluster, or to a cluster while this node is in none, names the
  // members; if this node is none of them it stays alone. Until all is settled a member lets in
  // whom another member may need: else two parts could each wait for the other.
  void correct(const OwnCluster& own, std::vector<base::NodeId>& nodes) const;

  // Whoever knows more of the cluster than this node, and does not name it as a member; null if
  // there is nobody.
  const Notice* keeps_out(const OwnCluster& own) const;

  // Whether somebody belongs to this cluster and knows a later epoch than this node.
  bool know_cluster(const OwnCluster& own) const { return knows_better(own) != nullptr; }

  const std::map<base::NodeId, Heard>& heard() const { return heard_; }

 private:
  const Notice* knows_better(const OwnCluster& own) const;
  std::vector<base::NodeId> needed_by(const std::vector<base::NodeId>& nodes,
                                      const OwnCluster& own) const;
  bool is_named_by_member(const Notice& latest, base::NodeId node) const;
  bool is_stranger(const OwnCluster& own, base::NodeId node) const;

  std::map<base::NodeId, Heard> heard_;
  std::set<base::NodeId> too_old_;
};

}  // namespace lockd
