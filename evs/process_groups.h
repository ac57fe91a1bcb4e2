// Tracks which processes, on which nodes, belong to each process group. All members of a group
// receive the same views in the same order, at the same positions in the message stream.
//
// Processes join and leave through ordered control messages ("words", evs/process_word.h). In a new
// ring, the members first list their processes. Once all have reported, the groups are settled:
// processes of departed nodes are removed, those of new nodes are added, and only then do control
// messages take effect again. A local control message that had no effect is sent again.
//
// This is a pure state machine. The caller multicasts poll_word(), passes in the ring's deliveries,
// and takes the events after each input. See docs/internals/protocol.md, "Process groups".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "evs/event.h"
#include "evs/groups.h"
#include "evs/process_word.h"

namespace evs {

using base::MemberId;

// A process in a group, as a view names it.
struct GroupProcess {
  Processor node;
  std::uint32_t pid = 0;
  std::string name;
  std::uint64_t number = 0;
  base::MemberRole role = base::MemberRole::stateless;
  std::uint8_t side = 0;

  friend bool operator<(const GroupProcess& a, const GroupProcess& b) {
    return std::tie(a.node, a.pid, a.number) < std::tie(b.node, b.pid, b.number);
  }
};

enum class ViewCause : std::uint8_t {
  entered = 1,
  left = 2,
  node_lost = 3,
  node_came = 4,
  ended = 5,  // The process exited without leaving.
};

// The membership of a group from this point on.
struct GroupView {
  GroupKey group;
  RingId ring;
  ViewCause cause = ViewCause::entered;
  std::vector<GroupProcess> members;  // Each list is sorted.
  std::vector<GroupProcess> left;
  std::vector<GroupProcess> joined;  // In `members` too.
  std::vector<ReceiverId> to;        // Local receivers that are members or have just left.
};

// All views caused by this ring have been delivered.
struct GroupsSettled {
  RingId ring;
};

// A receiver with Entrant::is_member gets these two instead of GroupView.
struct WholeView {
  base::ViewId id;
  bool transitional = false;
  std::uint64_t epoch = 0;
  std::uint64_t own_number = 0;       // It is set in the receiver's first view.
  std::vector<GroupProcess> members;  // They are sorted by id.
  std::vector<ReceiverId> to;
  bool uses_grants = false;  // See ProcessGroups::uses_grants().
};
struct ViewChange {
  base::ViewId id;
  bool transitional = false;
  ViewCause cause = ViewCause::entered;
  GroupProcess member;
  std::vector<ReceiverId> to;
  bool uses_grants = false;
};

// The receiver's process has no place in a full group. The receiver must end.
struct Evicted {
  ReceiverId receiver{};
};

using ProcessGroupEvent = std::variant<GroupView, GroupsSettled, WholeView, ViewChange, Evicted>;

enum class EnterError : std::uint8_t {
  there_already,  // The group already has a process with this id.
  leaving,        // Its earlier departure has not been ordered yet.
  too_many,
};

class ProcessGroups {
 public:
  explicit ProcessGroups(const Processor& self) : self_(self), known_{self} {}

  // The node has a member set, which it needs before a process may enter. Until then it does not
  // know the cluster's format, so its empty lists do not claim that the ring uses copy ids.
  void on_member_set() { has_member_set_ = true; }

  struct Entrant {
    ReceiverId receiver{};
    std::uint32_t user = 0;  // It is stored only for usage().

    // Receivers with the same value and the same process id exclude each other from a group.
    std::optional<std::uint64_t> process{};

    bool is_member = false;  // It wants the views of docs/concepts/groups.md.
  };

  // Requests that a local process enter a group, and returns its number. A view reports completion.
  base::Result<std::uint64_t, EnterError> enter(const Entrant& entrant, ProcessEntry process);
  std::optional<EnterError> conflict(const Entrant& entrant, const ProcessPlace& place) const;

  // Counts the processes of this node, from enter() until their end has been ordered.
  struct Usage {
    std::size_t all = 0;
    std::size_t of_user = 0;
    std::size_t in_group = 0;
    std::size_t of_user_in_group = 0;
  };
  Usage usage(std::uint32_t user, const GroupKey& group) const;

  void leave(ReceiverId receiver, const GroupKey& group);

  // The receiver is gone, and its processes with it.
  void forget(ReceiverId receiver);

  // Whether this receiver's messages must wait. They follow the view that adds it, and the views
  // caused by a new ring.
  bool must_wait(ReceiverId receiver) const;

  // Orders the daemon of a ring member to stop. Returns false if the node is not in the ring.
  bool order_stop(base::NodeId node, const std::string& reason);

  // The reason why this daemon was ordered to stop, if it was.
  const std::optional<std::string>& stop_order() const { return stop_order_; }

  void on_configuration(const ConfigurationChange& change);

  // Handles a control message delivered by the ring.
  void on_word(const Processor& sender, base::Bytes bytes);

  // Notes any other message from the sender in this ring. A member with processes lists them first.
  void on_other(const Processor& sender, const RingId& ring);

  // Call this once in each ring, at the safe message that decides its quorum, after on_other().
  // `attempt` is the number of the epoch that the ring tries to begin, or 0 without a quorum.
  // A node of 0.11.0 that has missed the rise to format 13 withholds its copy ids. If the ring uses
  // them, the groups settle only after its second list.
  void on_quorum(std::uint64_t attempt);
  bool knows_quorum() const { return epoch_.has_value(); }

  // Returns the next control message to multicast, if it fits into `most` bytes.
  std::optional<base::Buffer> poll_word(std::size_t most);

  // Whether the process list is due. Nothing else may be sent before it.
  bool list_due() const { return list_due_; }

  std::optional<ProcessGroupEvent> poll_event();

  // Whether the views of the current ring have been delivered.
  bool settled() const { return settled_; }
  const RingId& ring() const { return ring_; }
  const Processor& self() const { return self_; }
  bool is_transitional() const { return transitional_; }

  // Whether the node has been in all our configurations since the groups were last settled.
  bool has_stayed(const Processor& node) const { return known_.contains(node); }

  // The groups of a receiver are those in which a view has shown its process.
  bool is_in_any(ReceiverId receiver) const { return entered_.joined(receiver) > 0; }
  const std::set<GroupKey>& groups_of(ReceiverId receiver) const {
    return (is_in_any(receiver) ? entered_ : local_members_).groups_of(receiver);
  }
  const std::vector<ReceiverId>& receivers(std::span<const GroupKey> groups) {
    return entered_.receivers(groups);
  }

  // The receivers with Entrant::is_member are listed here, and not by receivers() or is_in_any().
  const std::vector<ReceiverId>& local_members(const GroupKey& group) {
    return local_members_.receivers(std::span(&group, 1));
  }
  bool has_local_members(std::span<const GroupKey> groups) {
    return !local_members_.empty() && !local_members_.receivers(groups).empty();
  }

  struct Process {
    std::uint32_t pid = 0;
    std::string name;
    std::string title;
    base::MemberRole role = base::MemberRole::stateless;
    base::CopyId copy{};  // It is empty unless the node's last word about the process had it.

    // These are set only for a process of this node. The receiver may be gone.
    std::optional<ReceiverId> receiver{};
    bool is_member = false;

    bool has_state() const { return role != base::MemberRole::stateless; }
    bool lacks_copy_id() const { return has_state() && copy.number == 0; }
  };
  using Members = std::map<MemberId, Process>;

  // Returns the current view, or null if the group is empty.
  const Members* members_of(const GroupKey& group) const;
  const std::map<GroupKey, Members>& groups() const { return groups_; }

  // Whether every member with a state has a copy id. All nodes agree on this for each view.
  bool uses_grants(const GroupKey& group) const { return !without_copy_id_.contains(group); }

  // Lists the members of these groups after a given position, for display.
  struct Found {
    ProcessEntry process;
    Processor node;
  };
  std::vector<Found> find_behind(const ProcessPlace& after, const Processor& node,
                                 std::size_t most) const;

  std::uint64_t malformed() const { return malformed_; }

 private:
  struct Own {
    Entrant entrant;
    base::CopyId copy;
    bool gone = false;  // The receiver is gone.
    bool in = false;    // Its view has been delivered.
    bool leaves = false;
  };
  using Surplus = std::set<std::pair<GroupKey, MemberId>>;

  void on(const Processor& sender, ProcessEnters&& word);
  void on(const Processor& sender, ProcessLeaves&& word);
  void on(const Processor& sender, StopOrder&& word);
  void on_list(const Processor& sender, ProcessList&& list, bool has_copies);
  void hear(const Processor& sender, ProcessList&& list);
  void settle();
  Surplus remove_surplus();
  void evict(const ProcessPlace& place);
  std::optional<Entrant> remove_own(const ProcessPlace& place);
  void take_out_lost(const Surplus& surplus);
  void put_in_new();
  void refresh_copy_ids();
  void tell_change(const GroupKey& group, ViewCause cause, const GroupProcess& process);
  void tell_whole(const GroupKey& group, std::uint64_t own_number, std::vector<ReceiverId> to);
  void tell(const GroupKey& group, ViewCause cause, std::vector<GroupProcess> left,
            std::vector<GroupProcess> joined, std::optional<ReceiverId> leaver = std::nullopt);
  void applied_own();
  ProcessList own_list() const;

  Processor self_;
  RingId ring_;
  std::vector<Processor> members_;
  bool settled_ = false;
  bool list_due_ = false;
  bool transitional_ = false;
  base::ViewId view_id_;  // All groups share the counter.

  bool always_lists_ = false;
  bool has_member_set_ = false;
  std::uint64_t next_number_ = kFirstMemberNumber;
  std::uint64_t history_ = 0;  // See ProcessList.
  std::uint64_t highest_attempt_ = 0;

  // These describe the current ring.
  bool has_numbered_list_ = false;
  std::uint64_t listed_attempt_ = 0;
  std::optional<std::uint64_t> epoch_;
  bool has_list_with_copies_ = false;
  bool ring_uses_copies_ = false;
  std::set<Processor> withholders_;  // Their lists have members with a state, but no copy ids.

  // The members that stayed with this one throughout, whose entries in `groups_` are therefore
  // current.
  std::set<Processor> known_;
  std::set<Processor> departed_;  // In the current transitional configuration.

  // The processes that the members of this ring have reported.
  std::map<Processor, ProcessList> told_;

  std::map<GroupKey, Members> groups_;
  std::map<GroupKey, std::size_t> without_copy_id_;  // It counts such members with a state.
  std::map<ProcessPlace, Own> own_;                  // From enter() until the departure is ordered.
  std::map<ReceiverId, std::set<ProcessPlace>> places_;  // These two index `own_`.
  std::map<std::uint32_t, std::size_t> of_user_;
  std::deque<ProcessWord::Body> wanted_;  // Local words that have not taken effect.
  std::size_t sent_ = 0;                  // So many of them were sent in this ring.
  Groups entered_;
  Groups local_members_;
  std::deque<ProcessGroupEvent> events_;
  std::optional<std::string> stop_order_;
  std::uint64_t malformed_ = 0;
};

}  // namespace evs
