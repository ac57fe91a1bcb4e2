// Faults of single links in the simulated network. Each node has one fault at a time, which says
// what is lost on the way from and to that node. When a node has which fault is in fault_plan.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/random.h"
#include "tests/sim/node_set.h"

namespace sim {

// What is lost in one direction.
struct LinkLoss {
  NodeSet peers = 0;  // The other ends of the links that are hit.
  std::uint32_t percent = 0;
  std::size_t bytes_min = 0;  // Shorter datagrams always arrive.

  bool hits(std::size_t peer, std::size_t bytes) const {
    return contains(peers, peer) && percent > 0 && bytes >= bytes_min;
  }
  bool cuts(std::size_t peer) const { return hits(peer, 0) && percent == 100; }
};

struct LinkFault {
  LinkLoss out;
  LinkLoss in;

  static LinkFault cut_from(NodeSet peers) { return {{peers, 100}, {peers, 100}}; }
};

class LinkFaults {
 public:
  explicit LinkFaults(std::size_t nodes) : faults_(nodes) {}

  void set(std::size_t node, const LinkFault& fault) { faults_[node] = fault; }

  // Whether nothing gets through.
  bool dead(std::size_t from, std::size_t to) const {
    return faults_[from].out.cuts(to) || faults_[to].in.cuts(from);
  }

  // Whether this datagram is lost. A link without a fault draws no random number.
  bool drops(std::size_t from, std::size_t to, std::size_t bytes, base::Random& random) const {
    const LinkLoss& out = faults_[from].out;
    const LinkLoss& in = faults_[to].in;
    return (out.hits(to, bytes) && random.chance(out.percent, 100)) ||
           (in.hits(from, bytes) && random.chance(in.percent, 100));
  }

 private:
  std::vector<LinkFault> faults_;
};

}  // namespace sim
