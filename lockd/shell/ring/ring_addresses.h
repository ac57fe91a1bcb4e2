// The IP addresses at which the ring member listens and reaches other nodes. They come from the
// address book, with host names resolved.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/result.h"
#include "evs/net/node_addresses.h"
#include "lockd/members/address_book.h"
#include "lockd/shell/ring/name_resolver.h"

namespace lockd {

class RingAddresses {
 public:
  // `loop` and `log` have the same requirements as for NameResolver.
  RingAddresses(uv_loop_t& loop, const Log& log, base::NodeId self, AddressBook book)
      : log_(log), book_(std::move(book)), names_(loop, log), self_(self) {}

  AddressBook& book() { return book_; }
  const AddressBook& book() const { return book_; }
  NameResolver& names() { return names_; }

  // Makes the node listen at this IP address on its first link, regardless of the address book, so
  // its own name need not resolve. An empty string changes nothing.
  void bind_to(std::string number) { bind_ = std::move(number); }

  // From now on wrong_number() refuses every address, so no change of members can use one.
  void isolate() { isolated_ = true; }

  // Returns the addresses for start-up, waiting only for this node's own names to resolve. The
  // error describes a problem with this node's first address. If the machine has none of the
  // addresses that the cluster stored for it, it has moved, and the configured address is used.
  base::Result<std::vector<evs::net::NodeAddresses>, std::string> first(
      const std::vector<base::NodeId>& nodes);

  // Returns the addresses of the nodes that have any. An unresolved name yields the previous
  // address, or an empty one. An address of a different family from this node's is also empty.
  std::vector<evs::net::NodeAddresses> of(const std::vector<base::NodeId>& nodes);

  // Checks the IP address proposed for a node. Returns the problem, or an empty string.
  std::string wrong_number(base::NodeId node, const std::string& address, const std::string& number,
                           const MemberSet& members);

 private:
  std::vector<evs::net::NodeAddresses> found(const std::vector<base::NodeId>& nodes);
  std::string before(base::NodeId node, std::size_t link) const;
  void leave_out_reassigned(std::vector<evs::net::NodeAddresses>& nodes);
  void leave_out_other_kinds(std::vector<evs::net::NodeAddresses>& nodes);

  const Log& log_;
  AddressBook book_;
  NameResolver names_;
  base::NodeId self_;
  std::string bind_;
  bool isolated_ = false;
  std::vector<evs::net::NodeAddresses> given_;  // The last answer.
  std::set<std::string> left_out_;              // Addresses that were named in the log.
};

}  // namespace lockd
