// Records which daemons have run on each node since its machine booted, and whether the last one is
// in the ring. A daemon inherits the orphan locks and lockspaces of its predecessors, but nothing
// from before a reboot [safety rule 85].
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"

namespace lockd {

class NodeBoots {
 public:
  // Beyond these limits, an absent node or the oldest daemon is forgotten. A daemon matters only
  // until its sessions have expired.
  static constexpr std::size_t kNodesMax = 1024;
  static constexpr std::size_t kDaemonsMax = 255;

  // Returns false if the daemon was already known to be present.
  bool arrive(const base::Processor& daemon, std::uint64_t boot);
  void depart(base::NodeId node);
  bool is_present(base::NodeId node) const {
    const auto found = nodes_.find(node);
    return found != nodes_.end() && found->second.present;
  }

  // Returns the daemon that is now in the ring for this one, on the same boot of its machine. That
  // can be the same daemon.
  std::optional<base::Processor> successor_of(const base::Processor& daemon) const;

  // Whether this daemon has left the ring, and no other one has been present on its node since.
  bool is_last_to_depart(const base::Processor& daemon) const;

  // It is 0 while no node is known.
  std::uint64_t digest() const;

  void serialize(base::ByteWriter& out) const;

  // Marks the reader as failed if the bytes are invalid.
  static NodeBoots deserialize(base::ByteReader& in);

 private:
  struct Node {
    std::uint64_t boot = 0;
    bool present = false;
    std::vector<base::Incarnation> daemons;  // The oldest comes first.
  };

  std::map<base::NodeId, Node> nodes_;
};

}  // namespace lockd
