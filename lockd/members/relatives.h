// Tracks the nodes of related clusters: those from which `lockctl recover` has derived this one,
// and other descendants of them or of this one [safety rule 83]. They never enter this node's ring.
#pragma once

#include <cstddef>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "lockd/members/neighbours.h"

namespace lockd {

// Wraps the notice of a recovered cluster, so that its ancestors do not take it for a member's.
base::Buffer encode_for_relatives(const ClusterId& own, const Notice& notice);

// Returns the notice in `text` if a relative has sent it. `of_ancestor` says that the datagram was
// encrypted for an ancestor of this cluster.
std::optional<Notice> decode_from_relative(const ClusterId& own, base::Bytes text,
                                           bool of_ancestor);

class Relatives {
 public:
  static constexpr std::size_t kMax = 32;  // While this many are heard, others are ignored.

  void hear(base::Instant now, const Notice& notice);
  void forget(base::NodeId node) { heard_.erase(node); }

  bool any_is_heard(base::Instant now) const;
  bool any_has_quorum(base::Instant now) const;
  const std::map<base::NodeId, Neighbours::Heard>& heard() const { return heard_; }

 private:
  std::map<base::NodeId, Neighbours::Heard> heard_;
};

}  // namespace lockd
