// Sees to it that the ring has the members that the replica wants: tells the ring member who may be
// in it, lets it form anew for a change, and exchanges notices with daemons outside. It decides
// nothing.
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

namespace lockd {

class RingSteward {
 public:
  // The names of the nodes outside the ring are looked up again just as often.
  static constexpr base::Duration kNoticeInterval = std::chrono::seconds(1);

  // All outlive it. `version` is the program's.
  RingSteward(evs::net::Member& member, Daemon& daemon, RingAddresses& addresses,
              std::string version, Log& log);

  // After each input of the daemon.
  void attend(base::Instant now);

  void hear(base::Instant now, base::NodeId from, base::Bytes text);

  // When attend() is wanted at the latest.
  base::Duration next_timeout() const {
    return std::min(told_at_ + kNoticeInterval, paths_.next_timeout());
  }

  // Which of the neighbours do not get large datagrams.
  const PathWatch& paths() const { return paths_; }

  // The file has been read again.
  void learn(AddressBook::Addresses of_file);
  void use_datagram_bytes(std::size_t bytes);

 private:
  void follow(base::Instant now);
  void apply_policy();
  void let_floor_move(base::Instant now);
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
  std::vector<base::NodeId> nodes_;              // As the ring member knows them.
  std::vector<evs::net::NodeAddresses> placed_;  // And where.
  std::uint64_t set_ = 0;                        // Whose addresses are known.
  std::uint64_t names_ = 0;                      // The changes of names that are taken in.
  bool unplaced_ = true;                         // Something has changed.
  std::string refused_;                          // Why an address is not used.
  std::uint64_t table_ = 0;                      // Version of the one whose ring was looked at.
  base::Duration told_at_{0};
};

}  // namespace lockd
