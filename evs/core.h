// The core of a node: the best majority that contains it and in which all links are usable. It is a
// snapshot that decides which candidate takes the blame when the ring is in trouble. Order and safe
// delivery do not depend on it.
#pragma once

#include <cstdint>
#include <vector>

#include "evs/config.h"
#include "evs/link_monitor.h"

namespace evs {

class Core {
 public:
  // Searches among the nodes of `among`. Of several majorities it takes the one with the most
  // steady nodes, then the largest, then the one with the most steady links, then with the most
  // nodes of `ring`, then the lowest ids. The members of the best majority in the cluster therefore
  // all choose that one. If some majorities have only steady links, the core contains the best one.
  Core(const Config& config, const LinkMonitor& links, Duration now, NodeMask among, NodeMask ring);

  bool exists() const { return nodes_ != 0; }
  NodeMask nodes() const { return nodes_; }

  // If the steady nodes of the core are a majority that contains this node, only they are trusted.
  // Otherwise the whole core is.
  enum class Standing : std::uint8_t { outside, unsteady, trusted };
  Standing standing(const Processor& processor) const;

  // Compares the standing. Among trusted nodes, those of the steady majority rank higher.
  bool outranks(const Processor& one, const Processor& other) const;

  // The least healthy of the candidates that are not trusted. There are none
  // without a core, or while a trusted node may be the one that is failing.
  std::vector<Processor> suspects(const std::vector<Processor>& candidates) const;

  // The suspects that are charged for a stall. If all links lose datagrams, some node has the worst
  // ones by chance. So a node that is not steady itself charges only the nodes whose links lose far
  // more than those of its core.
  std::vector<Processor> suspects_of_stall(const std::vector<Processor>& candidates) const;

 private:
  LinkGrade worst_link(const Processor& processor) const;

  const Config& config_;
  const LinkMonitor& links_;
  Duration now_;
  NodeMask nodes_ = 0;
  NodeMask trusted_ = 0;
  NodeMask steady_majority_ = 0;
};

}  // namespace evs
