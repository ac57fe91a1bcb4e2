// The addresses of the daemons. In order of precedence they come from an administrator's setting in
// the member set, this node's configuration file, the rest of the member set, and other daemons'
// notices.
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

  // Returns one address per link, or none if they are unknown.
  std::vector<std::string> of(base::NodeId node) const;

  // Returns the addresses in the configuration file.
  std::vector<std::string> of_file(base::NodeId node) const;

  // Returns the addresses of all known nodes.
  Addresses all() const;

 private:
  Addresses of_file_;
  Addresses of_set_;
  Addresses placed_;                          // Set by an administrator in the member set.
  std::map<base::NodeId, std::string> told_;  // Of at most Neighbours::kNeighboursMax.
};

}  // namespace lockd
