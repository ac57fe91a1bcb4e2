// Exchanges notices with the clusters that `lockctl recover` has separated from this one
// [safety rule 83]. Every node listens, but only survivors send.
#pragma once

#include <string>
#include <vector>

#include "evs/net/member.h"
#include "lockd/daemon.h"
#include "lockd/members/ancestry.h"
#include "lockd/shell/ring/ring_addresses.h"

namespace lockd {

class RelativeNotices {
 public:
  // The first three arguments must outlive this object.
  RelativeNotices(evs::net::Member& member, Daemon& daemon, RingAddresses& addresses,
                  const ClusterId& cluster, const Ancestry& ancestry);

  // Call this at least once a second.
  void attend(base::Instant now);

  // Ignores a text that is not a relative's notice.
  void hear(base::Instant now, base::Bytes text, bool of_ancestor);

 private:
  std::vector<std::string> receivers(std::size_t link);

  evs::net::Member& member_;
  Daemon& daemon_;
  RingAddresses& addresses_;
  ClusterId cluster_;
  std::vector<evs::net::ClusterId> ancestors_;
  std::vector<Ancestry::Address> former_members_;
  base::Duration sent_at_{0};
};

}  // namespace lockd
