// Tracks which processes, on which nodes, belong to each process group. All members of a group
// receive the same views in the same order, at the same positions in the message stream.
//
// Processes join and leave through ordered control messages ("words", evs/process_word.h). In a new
// ring, the members first list their processes. Once all have reported, the groups are settled:
// processes of departed nodes are removed, those of new nodes are added, and only then do control
// messages take effect again. A local control message that had no effect is sent again.
//
// This is a pure state machine. The caller multicasts poll_word(), passes in the ring's deliveries,
// and takes the events after each input. See docs/protocol.md, "Process groups".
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
#include "evs/event.h"
#include "evs/groups.h"
#include "evs/process_word.h"

namespace evs {

// A process in a group, as a view names it.
struct GroupProcess {
  Processor node;
  std::uint32_t pid = 0;
  std::string name;

  friend bool operator<(const GroupProcess& a, const GroupProcess& b) {
    return std::tie(a.node, a.pid) < std::tie(b.node, b.pid);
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

using ProcessGroupEvent = std::variant<GroupView, GroupsSettled>;

enum class EnterError : std::uint8_t {
  there_already,  // The group already has a process with this id.
  leaving,        // Its earlier departure has not been ordered yet.
  too_many,
};

class ProcessGroups {
 public:
  explicit ProcessGroups(const Processor& self) : self_(self), known_{self} {}

  // These request that a local process join or leave a group; a view reports completion. `user` is
  // stored only for usage().
  std::optional<EnterError> enter(ReceiverId receiver, const ProcessEntry& process,
                                  std::uint32_t user = 0);

  // Counts the processes of this node, from enter() until their end has been ordered.
  struct Usage {
    std::size_t all = 0;
    std::size_t of_user = 0;
    std::size_t in_group = 0;
    std::size_t of_user_in_group = 0;
  };
  Usage usage(std::uint32_t user, const GroupKey& group) const;
  bool has_own(const ProcessPlace& place) const { return own_.contains(place); }

  // Whether leave() would have an effect: the receiver has joined and is not already leaving.
  bool can_leave(ReceiverId receiver, const GroupKey& group) const;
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

  // Returns the next control message to multicast, if it fits into `most` bytes.
  std::optional<base::Buffer> poll_word(std::size_t most);

  // Whether the process list is due. Nothing else may be sent before it.
  bool list_due() const { return list_due_; }

  std::optional<ProcessGroupEvent> poll_event();

  // Whether the views of the current ring have been delivered.
  bool settled() const { return settled_; }
  const RingId& ring() const { return ring_; }

  // The groups of a receiver are those in which a view has shown its process.
  bool is_in_any(ReceiverId receiver) const { return entered_.joined(receiver) > 0; }
  const std::set<GroupKey>& groups_of(ReceiverId receiver) const {
    return entered_.groups_of(receiver);
  }
  const std::vector<ReceiverId>& receivers(std::span<const GroupKey> groups) {
    return entered_.receivers(groups);
  }

  // Lists the members of these groups after a given position, for display.
  struct Found {
    ProcessEntry process;
    Processor node;
  };
  std::vector<Found> find_behind(const ProcessPlace& after, const Processor& node,
                                 std::size_t most) const;

  std::uint64_t malformed() const { return malformed_; }

 private:
  // By group, then node and pid: the order of every view.
  using Id = std::pair<Processor, std::uint32_t>;
  struct Names {
    std::string name;
    std::string title;
  };
  using Members = std::map<Id, Names>;

  struct Own {
    std::optional<ReceiverId> receiver;  // None: it is gone.
    bool in = false;                     // Its view has been delivered.
    bool leaves = false;
    std::uint32_t user = 0;
  };
  struct Wanted {
    ProcessWord::Body body;
    bool sent = false;  // In the current ring.
  };

  void on(const Processor& sender, ProcessList&& list);
  void on(const Processor& sender, ProcessEnters&& word);
  void on(const Processor& sender, ProcessLeaves&& word);
  void on(const Processor& sender, StopOrder&& word);
  void hear(const Processor& sender, std::vector<ProcessEntry>&& processes);
  void settle();
  void take_out_lost();
  void put_in_new(const std::vector<Processor>& nodes);
  void tell(const GroupKey& group, ViewCause cause, std::vector<GroupProcess> left,
            std::vector<GroupProcess> joined, std::optional<ReceiverId> leaver = std::nullopt);
  void applied_own();
  std::size_t count(const Members& members, const Processor& node) const;
  ProcessList own_list() const;

  Processor self_;
  RingId ring_;
  std::vector<Processor> members_;
  bool settled_ = false;
  bool list_due_ = false;

  // The members that stayed with this one throughout, whose entries in `groups_` are therefore
  // current.
  std::set<Processor> known_;
  std::set<Processor> departed_;  // In the current transitional configuration.

  // The processes that the members of this ring have reported.
  std::map<Processor, std::vector<ProcessEntry>> told_;

  std::map<GroupKey, Members> groups_;
  std::map<ProcessPlace, Own> own_;  // From enter() until the departure is ordered.
  std::deque<Wanted> wanted_;        // Local control messages that have not taken effect.
  Groups entered_;
  std::deque<ProcessGroupEvent> events_;
  std::optional<std::string> stop_order_;
  std::uint64_t malformed_ = 0;
};

}  // namespace evs
