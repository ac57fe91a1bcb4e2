// Tracks the daemons outside this node's ring, and decides which of them may join it. Lock safety
// does not depend on these decisions [safety rules 37, 44, 45, 143].
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <string>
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
  Format in_use = Notice::kNoCluster;
  bool settled = false;  // It is in an active epoch, and no change of members is under way.
};

// The sender has our key and uuid, but its cluster was founded separately.
inline bool is_of_another_cluster(const OwnCluster& own, const Notice& notice) {
  return notice.founded.sequence != 0 && own.founded.sequence != 0 && notice.founded != own.founded;
}

class Neighbours {
 public:
  // Beyond this limit, the neighbour that has been silent longest is evicted.
  static constexpr std::size_t kNeighboursMax = 64;

  struct Heard {
    Notice notice;
    base::Instant at;
    bool met = false;         // It has since shared a ring with this node, and reported more there.
    bool has_quorum = false;  // When it sent this notice.

    // Notices are sent once a second, so the sender of an older one may be gone.
    bool is_recent(base::Instant now) const {
      return now.boot - at.boot <= std::chrono::seconds(5);
    }
  };

  void hear(base::Instant now, const Notice& notice);

  // This node is in the ring of an epoch that has just begun.
  void meet(base::NodeId node);

  // A member of the ring has stated the highest format that it reads. This replaces the format in
  // its last notice, which it may have sent before an update. A node that is too old for `in_use`
  // stays outside until its next notice, because members of one ring send each other none.
  void learn_format(base::NodeId node, Format reads, Format in_use);

  // A member of the ring has made this node decline a round. It stays outside until its next
  // notice, or longer if it has a history without a member set, which a notice may not show.
  struct Excluded {
    base::Processor daemon;
    std::string program;
    bool has_history_without_set = false;
  };
  void exclude(Excluded excluded);

  // The nodes that have to be updated or migrated before they can join, with their versions if
  // those are known. Silent nodes are left out unless `set` is null or names them.
  std::map<base::NodeId, std::string> outdated(base::Instant now, const OwnCluster& own,
                                               const MemberSetPtr& set) const;

  // Updates `nodes`, the nodes allowed in this node's ring, from better-informed neighbours. A
  // neighbour determines the members if it is in a later epoch of this cluster, or in a cluster
  // while this node is in none. If it does not list this node, this node stays alone. Until the set
  // is settled, a member also admits nodes that another member may need, because two partitions
  // could otherwise wait for each other.
  void correct(const OwnCluster& own, std::vector<base::NodeId>& nodes) const;

  // Returns the notice of a better-informed neighbour that does not list this node as a member, or
  // null.
  const Notice* keeps_out(const OwnCluster& own) const;

  // Whether a neighbour in this cluster knows a later epoch than this node.
  bool know_cluster(const OwnCluster& own) const { return knows_better(own) != nullptr; }

  const std::map<base::NodeId, Heard>& heard() const { return heard_; }

 private:
  const Notice* knows_better(const OwnCluster& own) const;
  std::vector<base::NodeId> needed_by(const std::vector<base::NodeId>& nodes,
                                      const OwnCluster& own) const;
  bool is_named_by_member(const Notice& latest, base::NodeId node) const;
  bool is_stranger(const OwnCluster& own, base::NodeId node) const;

  std::map<base::NodeId, Heard> heard_;
  std::set<base::NodeId> too_old_;  // For the format in use.
  std::map<base::NodeId, Excluded> excluded_;
};

}  // namespace lockd
