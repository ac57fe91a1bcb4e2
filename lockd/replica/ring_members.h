// Manages cluster membership: what this node reports about member sets, which nodes it admits to
// its ring, and how a membership change completes [safety rules 27 to 45].
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "lockd/members/neighbours.h"
#include "lockd/replica/activation.h"

namespace lockd {

class RingMembers : private ReplicaContext {
 public:
  RingMembers(const ReplicaContext& context, const Activation& activation, RecordKeeper& keeper)
      : ReplicaContext(context), activation_(activation), keeper_(keeper) {}

  // The steps of a ring, in their order. The first one sends this node's EXCHANGE.
  void begin_ring();
  void on_exchanges();
  void on_activate();
  void on_epoch_confirmed();
  void after_written();
  void on(const Processor& origin, Confirmed&& m);
  void change_by_itself();
  void allow_another_change() { change_sent_ = false; }  // The table may have dropped the last one.
  bool poll_new_ring();

  // See Replica::set_format_hold().
  void set_format_hold(bool held);
  void confirm_update();
  bool holds_format() const;
  void share_format_hold();
  Format known_format() const;

  // Notices are exchanged with nodes outside the ring.
  Notice notice() const;
  void handle_notice(Instant now, const Notice& notice);
  void handle_relative(Instant now, const Notice& notice) { relatives_.hear(now, notice); }

  const std::vector<base::NodeId>& ring_nodes() const { return ring_nodes_; }
  const Neighbours& neighbours() const { return neighbours_; }
  const Relatives& relatives() const { return relatives_; }
  OwnCluster own_cluster() const;
  MemberSetPtr member_set() const;
  MembersStatus members() const;
  bool listens_first() const;

 private:
  bool knows_sets() const;
  Format format_to_advertise() const;
  SetsClaim sets_claim() const;
  void exclude_outdated();
  void tell_confirmed();
  void end_change();
  void record_removal();
  void send_change(MemberSet next);
  void find_ring_nodes();
  void add_ring_nodes(std::set<base::NodeId>& nodes) const;
  bool is_removed() const;
  bool wants_another_ring() const;
  bool must_yield_to(const Notice& other) const;

  const Activation& activation_;
  RecordKeeper& keeper_;

  // The last epoch that was active here, and its set; the record may not say so yet.
  struct LastJoined {
    std::uint64_t epoch = 0;
    MemberSetPtr set;
  };
  LastJoined last_joined_;

  bool holds_format_ = false;                 // This node has a hold of its own.
  bool update_confirmed_ = false;             // The hold in the member set is still to be removed.
  Format advertised_format_ = config_.reads;  // In this ring.
  Format format_in_notices_ = 0;

  bool removed_ = false;  // A change that removes this node has completed.
  bool yielded_ = false;  // To another cluster. The node counts as removed.
  Neighbours neighbours_;
  Relatives relatives_;
  std::vector<base::NodeId> ring_nodes_;  // The nodes allowed in this node's ring. Sorted.
  bool new_ring_asked_ = false;           // In this ring.
  std::optional<Instant> began_;          // Its first ring.
  bool listened_ = false;                 // When this ring began.

  // The members whose records say that the epoch was active, and whether they are a majority of its
  // votes [safety rule 36].
  std::set<Processor> confirmed_by_;
  bool done_ = false;
  bool confirmed_sent_ = false;
  bool change_sent_ = false;
};

}  // namespace lockd
