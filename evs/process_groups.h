// Process groups over a ring: which processes are in a group, on which nodes. Every member of a
// group is told the same views in the same order, at the same places between the messages.
//
// Processes enter and leave by words in the order of the ring (evs/process_word.h). When a ring
// begins, its members first tell whom they have. Once all have spoken the groups are settled: who
// was lost with a node is taken out, who came with one is put in, and only then words count again.
// A process that this member has, and whose word did not count, is told of again.
//
// A pure state machine: the layer above multicasts poll_word(), hands in what the ring delivers,
// and after each input takes the events. docs/protocol.md, "Process groups", has the rules.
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
  ended = 5,  // The process, without having left.
};

// Who is in a group from here on.
struct GroupView {
  GroupKey group;
  RingId ring;
  ViewCause cause = ViewCause::entered;
  std::vector<GroupProcess> members;  // Each list is sorted.
  std::vector<GroupProcess> left;
  std::vector<GroupProcess> joined;  // In `members` too.
  std::vector<ReceiverId> to;        // Those of this node that are in it, or have just left it.
};

// All views that this ring brought have been told.
struct GroupsSettled {
  RingId ring;
};

using ProcessGroupEvent = std::variant<GroupView, GroupsSettled>;

enum class EnterError : std::uint8_t {
  there_already,  // A process of this id, in this group.
  leaving,        // It was there, and its end is not in the order yet.
  too_many,
};

class ProcessGroups {
 public:
  explicit ProcessGroups(const Processor& self) : self_(self), known_{self} {}

  // Asks for a process of this node to be put into a group, or taken out. The view says when it is.
  // `user` is only remembered for usage().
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

  // Whether leave() would do anything: it has entered there, and does not leave yet.
  bool can_leave(ReceiverId receiver, const GroupKey& group) const;
  void leave(ReceiverId receiver, const GroupKey& group);

  // The receiver is gone, and its processes with it.
  void forget(ReceiverId receiver);

  // Whether messages of this receiver have to wait: they come behind the view that shows it, and
  // behind those that a new ring brings.
  bool must_wait(ReceiverId receiver) const;

  // Tells a member of this ring that its daemon is to end. False: there is none of this node.
  bool order_stop(base::NodeId node, const std::string& reason);

  // Why this member's daemon is to end, if it is.
  const std::optional<std::string>& stop_order() const { return stop_order_; }

  void on_configuration(const ConfigurationChange& change);

  // A word of a member, as the ring delivered it.
  void on_word(const Processor& sender, base::Bytes bytes);

  // Something else that this member sent in this ring: whoever has processes says so before it.
  void on_other(const Processor& sender, const RingId& ring);

  // The next word to be multicast, if it has at most so many bytes.
  std::optional<base::Buffer> poll_word(std::size_t most);

  // Nothing else may be sent before this word.
  bool list_due() const { return list_due_; }

  std::optional<ProcessGroupEvent> poll_event();

  // Whether the views of the ring that stands have been told.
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

  // Everybody in these groups, behind this place: for people.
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
    bool in = false;                     // Its view has been told.
    bool leaves = false;
    std::uint32_t user = 0;
  };
  struct Wanted {
    ProcessWord::Body body;
    bool sent = false;  // In the ring that stands.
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

  // Whose processes are in `groups_` as they are: who came all the way with this member.
  std::set<Processor> known_;
  std::set<Processor> departed_;  // In the transitional configuration that stands.

  // What members of this ring have told of theirs.
  std::map<Processor, std::vector<ProcessEntry>> told_;

  std::map<GroupKey, Members> groups_;
  std::map<ProcessPlace, Own> own_;  // From the wish to enter until the end is in the order.
  std::deque<Wanted> wanted_;        // Words of this member that do not count yet.
  Groups entered_;
  std::deque<ProcessGroupEvent> events_;
  std::optional<std::string> stop_order_;
  std::uint64_t malformed_ = 0;
};

}  // namespace evs
