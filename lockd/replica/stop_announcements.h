// The announcements of orderly stops, this node's own and those of others. They keep a stopped node
// from being fenced, and decide whether it has to save the table [safety rules 112, 116].
#pragma once

#include <set>

#include "lockd/replica/ring_members.h"

namespace lockd {

class StopAnnouncements : private ReplicaContext {
 public:
  StopAnnouncements(const ReplicaContext& context, const Activation& activation,
                    const RingMembers& members)
      : ReplicaContext(context), activation_(activation), members_(members) {}

  // See Replica::announce_stop() and Replica::is_announcing_stop().
  void announce();
  bool is_announcing() const;

  void begin_ring();
  void on_epoch_confirmed();
  void on_command(const Processor& sender, const Command::Body& command);

  // Whether every majority includes a table holder that had not announced a stop before this node.
  bool others_keep_table() const { return others_keep_table_; }

  // The daemons that have announced their stop outside an epoch. A successor takes the list over.
  const std::set<Processor>& unrecorded() const { return unrecorded_; }
  void take_over(std::set<Processor> unrecorded) { unrecorded_ = std::move(unrecorded); }

 private:
  void send();
  bool enough_holders_stay() const;

  const Activation& activation_;
  const RingMembers& members_;
  bool announces_ = false;
  bool delivered_ = false;  // NODE_STOPPING has followed the last NODE_PRESENT.
  bool others_keep_table_ = false;
  std::set<Processor> stopping_;    // In the active epoch.
  std::set<Processor> unrecorded_;  // At most one for each member.
};

}  // namespace lockd
