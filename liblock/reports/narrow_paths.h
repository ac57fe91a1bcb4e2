// Faults on the paths to other nodes, derived from the daemon's counters: one of the two links is
// broken, or large datagrams are lost while small ones arrive.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

using Counters = std::vector<protocol::Counter>;

struct BrokenLink {
  std::uint32_t node = 0;
  std::uint32_t link = 0;  // 1 or 2; the other one works.
};

// Whether there are two links to any node.
bool has_two_links(const Counters& counters);

std::vector<BrokenLink> broken_links_of(const Counters& counters);

// "link 1 to node 3 and link 2 to node 4"; empty if none is broken.
std::string in_words(const std::vector<BrokenLink>& links);
Json links_json(const std::vector<BrokenLink>& links);

struct NarrowPath {
  std::uint32_t node = 0;
  std::uint32_t link = 0;  // 1 or 2.
  std::string address;     // The node's address on this link, or empty if unknown.

  // The directions in which datagrams are lost.
  bool to = false;
  bool from = false;

  // A value of datagram_bytes that fails, and one that works (0 if none does).
  std::uint32_t lost = 0;
  std::uint32_t fits = 0;
};

// The result is sorted by node and link, and has no addresses.
std::vector<NarrowPath> narrow_paths_of(const Counters& counters);

// Returns advice as one sentence without a newline, or an empty string if `paths` is empty.
std::string in_words(const std::vector<NarrowPath>& paths);
Json paths_json(const std::vector<NarrowPath>& paths);

}  // namespace liblock::reports
