// Where the daemons are reached: as people have set it in the member set, or else as this node's
// file says, as the member set does otherwise, or at least as a daemon has told.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/ids.h"
#include "lockd/members/member_set.h"
#include "lockd/members/notice.h"

namespace lockd {

class AddressBook {
 public:
  // By node. Each address belongs to one link.
  using Addresses = std::map<base::NodeId, std::vector<std::string>>;

  explicit AddressBook(Addresses of_file) { learn(std::move(of_file)); }

  // The file has been read again.
  void learn(Addresses of_file);
  void learn(const MemberSet& set);
  void learn(const Notice& notice);

  // One for each link to the node; none if nobody has said.
  std::vector<std::string> of(base::NodeId node) const;

  // As the file has it.
  std::vector<std::string> of_file(base::NodeId node) const;

  // Of each node that anybody has named.
  Addresses all() const;

 private:
  Addresses of_file_;
  Addresses of_set_;
  Addresses placed_;                          // Of those in the set that people have set.
  std::map<base::NodeId, std::string> told_;  // Of at most Neighbours::kNeighboursMax.
};

}  // namespace lockd
