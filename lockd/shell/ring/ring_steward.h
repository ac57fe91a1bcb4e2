// Keeps the ring's membership in line with the replica. It passes the allowed nodes to the ring
// member, re-forms the ring for a change, and exchanges notices with daemons outside the ring. It
// contains no policy.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "evs/net/member.h"
#include "lockd/daemon.h"
#include "lockd/members/address_book.h"
#include "lockd/shell/log/link_log.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/ring/path_watch.h"
#include "lockd/shell/ring/ring_addresses.h"
#include "lockd/shell/ring/unplanned_changes.h"

namespace lockd {

class RingSteward {
 public:
  // The names of the nodes outside the ring are looked up again just as often.
  static constexpr base::Duration kNoticeInterval = std::chrono::seconds(1);

  // The referenced objects must outlive this one. `version` is the program's version.
  RingSteward(evs::net::Member& member, Daemon& daemon, RingAddresses& addresses,
              std::string version, Log& log);

  // Call this after each input to the daemon.
  void attend(base::Instant now);

  void hear(base::Instant now, base::NodeId from, base::Bytes text);

  // The deadline for the next call of attend().
  base::Duration next_timeout() const {
    return std::min(told_at_ + kNoticeInterval, paths_.next_timeout());
  }

  // Which of the neighbours do not get large datagrams.
  const PathWatch& paths() const { return paths_; }

  std::uint64_t unplanned_changes() const { return unplanned_.count(); }

  // Applies the addresses of a reloaded configuration file.
  void learn(AddressBook::Addresses of_file);
  void use_datagram_bytes(std::size_t bytes);

 private:
  void follow(base::Instant now);
  void apply_policy();
  void let_floor_move();
  void place(std::vector<evs::net::NodeAddresses> nodes);
  std::string cannot_take(const std::vector<std::string>& own) const;
  void tell(base::Instant now);

  evs::net::Member& member_;
  Daemon& daemon_;
  RingAddresses& addresses_;
  std::string version_;
  Log& log_;
  LinkLog links_;
  PathWatch paths_;
  UnplannedChanges unplanned_;
  std::uint64_t installs_ = 0;                   // The rings that unplanned_ has seen.
  std::vector<base::NodeId> nodes_;              // As the ring member knows them.
  std::vector<evs::net::NodeAddresses> placed_;  // Their addresses.
  std::uint64_t set_ = 0;                        // The member set whose addresses are known.
  std::uint64_t names_ = 0;                      // The name changes applied so far.
  bool unplaced_ = true;                         // Something has changed.
  std::string refused_;                          // Why an address is not used.
  base::Duration told_at_{0};
};

}  // namespace lockd
