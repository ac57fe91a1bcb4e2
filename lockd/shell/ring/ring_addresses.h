// The numbers at which the ring member listens and reaches the others: what the address book says,
// with host names looked up.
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
  // `loop` and `log` as of NameResolver.
  RingAddresses(uv_loop_t& loop, const Log& log, base::NodeId self, AddressBook book)
      : log_(log), book_(std::move(book)), names_(loop, log), self_(self) {}

  AddressBook& book() { return book_; }
  const AddressBook& book() const { return book_; }
  NameResolver& names() { return names_; }

  // From now on the node listens at this number on its first link, whatever the book says, so its
  // own name need not resolve. An empty number changes nothing.
  void bind_to(std::string number) { bind_ = std::move(number); }

  // From now on wrong_number() refuses every address, so no change of members can use one.
  void isolate() { isolated_ = true; }

  // For the start: this node's own names are waited for, and those of others are not. The error
  // says what is wrong with this node's first address. If this machine has none of those that the
  // cluster knows it has moved, and that of the file is used.
  base::Result<std::vector<evs::net::NodeAddresses>, std::string> first(
      const std::vector<base::NodeId>& nodes);

  // Of those nodes whose address anybody has named. One whose name has no number so far is the one
  // that it had before, or empty; empty is also one of another kind than this node's own.
  std::vector<evs::net::NodeAddresses> of(const std::vector<base::NodeId>& nodes);

  // What is wrong with the number of an address that a node is to have; empty: nothing is known.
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
