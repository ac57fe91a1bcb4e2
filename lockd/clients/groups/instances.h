// The EVS instances of this daemon's clients: which groups each has joined or entered, what each
// has sent that the ring has not taken yet, and who is told of what the ring delivers. It owns the
// windows and the turns of the senders; connections and their bytes belong to
// lockd/clients/connections/connections.h, the words to docs/internals/wire.md, "Client protocol".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "evs/config.h"
#include "evs/event.h"
#include "evs/groups.h"
#include "evs/process_groups.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/clients/corosync/quorum_word.h"
#include "lockd/clients/groups/group_flow.h"
#include "lockd/clients/groups/message_router.h"

namespace lockd {

struct InstancesConfig {
  // Each may keep its window in this daemon, and its unread deliveries
  // (lockd/clients/sessions/sessions_config.h). Users and agents share the first number.
  std::size_t instances_max = 1024;
  std::size_t instances_per_user_max = 600;

  // The limit of a user whom corosync would admit. Only the first 600 count against other users.
  std::size_t instances_per_privileged_user_max = 1024;

  // Unprivileged users share this memory for the messages that the ring has not taken yet.
  std::size_t unsent_bytes_max = std::size_t{768} * 1024 * 1024;

  // Of the ring member's send queue (evs::Config). Messages to groups are added while less than
  // `ring_backlog_bytes` wait in it: more would not be sooner ordered, and locks would wait behind.
  std::size_t ring_queue_bytes_max = evs::Config().send_queue_bytes_max;
  std::size_t ring_backlog_bytes = 256 * 1024;
};

struct InstancesStatistics {
  std::uint64_t sent = 0;       // Messages handed to the ring.
  std::uint64_t delivered = 0;  // Messages that concerned somebody here.
  std::uint64_t pauses = 0;     // Words that a reader here is behind.
  std::uint64_t malformed = 0;  // Of the ring: each is a bug somewhere.
};

// A message for the ring.
struct GroupMulticast {
  evs::Service service = evs::Service::agreed;
  base::Buffer message;  // evs/group_message.h
  bool of_member = false;
};

enum class OpenInstanceError : std::uint8_t { too_many, too_many_of_user };
enum class MulticastError : std::uint8_t { window, memory, invalid };

class Instances {
 public:
  Instances(const InstancesConfig& config, const base::Processor& self)
      : config_(config), processes_(self) {}

  base::Result<void, OpenInstanceError> open(ConnectionId connection, std::uint32_t uid,
                                             bool is_privileged = false);

  // False: it would be in more groups than there may be, and is in those of before.
  bool join(ConnectionId connection, std::span<const base::GroupKey> groups);
  void leave(ConnectionId connection, std::span<const base::GroupKey> groups);

  // See evs::ProcessGroups.
  void on_member_set() { processes_.on_member_set(); }

  // Process groups. The answers are at once; views follow by poll_news().
  std::optional<liblock::protocol::EvsDenial> enter(ConnectionId connection, const Peer& peer,
                                                    const liblock::protocol::EvsEnter& wish);
  std::optional<liblock::protocol::EvsDenial> enter(ConnectionId connection,
                                                    const liblock::protocol::GroupEnter& wish);
  std::optional<liblock::protocol::EvsDenial> exit(ConnectionId connection,
                                                   const base::GroupKey& group);
  const evs::ProcessGroups& processes() const { return processes_; }

  // The title with which the instance entered this group, or an empty string.
  const std::string& title_of(ConnectionId connection, const base::GroupKey& group) const;

  // See evs::ProcessGroups.
  bool order_stop(base::NodeId node, const std::string& reason) {
    return processes_.order_stop(node, reason);
  }

  // It is told from now on when views and quorum are settled. A quiet instance belongs to a program
  // that takes a readable socket for an event. It gets no EvsQuorum, and credit only in portions.
  void follow(ConnectionId connection, bool is_quiet = false);

  // Of all instances; as evs::Groups has it.
  std::vector<base::GroupKey> joined_behind(const base::GroupKey& after) const {
    return groups_.joined_behind(after);
  }

  // Returns the group of an instance that has sent GroupEnter and has not left, or else null.
  const base::GroupKey* group_of_member(ConnectionId connection) const;

  // Returns the id of such an instance.
  base::MemberId id_of_member(ConnectionId connection) const;

  // Returns the instances with GroupEnter that have ended since the last call.
  std::vector<ConnectionId> take_ended_members() { return std::exchange(ended_members_, {}); }

  // These take a message for the ring, or nothing after an error.
  base::Result<void, MulticastError> multicast(ConnectionId connection,
                                               const liblock::protocol::EvsMulticastView& message);
  base::Result<void, MulticastError> send(ConnectionId connection,
                                          const liblock::protocol::GroupSend& message);

  // It is told nothing more, but still counts.
  void mute(ConnectionId connection);

  // It is gone. What it had sent goes to the ring all the same, and until then it counts.
  void close(ConnectionId connection);

  // GroupFlow::kBehindBytes are unread. Only such readers are watched, until they have caught up.
  void note_backlog(ConnectionId reader) { backlogged_.insert(reader); }

  // See GroupFlow.
  void request_pause(Instant now, ConnectionId reader, bool is_needed) {
    flow_.request_pause(now, reader, is_needed);
  }

  // How far each has read; to be called before poll_word() and poll_multicast().
  void watch_readers(Instant now,
                     const std::function<GroupFlow::Reading(ConnectionId)>& reading_of);

  // Whether poll_word() may have something as soon as somebody has read.
  bool waits_for_readers() const { return flow_.waits(now_); }

  bool is_left_behind(ConnectionId reader) const { return flow_.is_left_behind(now_, reader); }

  // A word about readers, to be multicast; and one that was delivered
  // (lockd/clients/groups/group_flow.h). The word has at most `most` bytes.
  std::optional<base::Buffer> poll_word(std::size_t most);
  void on_word(Instant now, const base::Processor& sender, base::Bytes bytes);

  // The same for words of process groups (evs/process_word.h). on_other() is for what else a member
  // sent, and in which ring.
  std::optional<base::Buffer> poll_process_word(std::size_t most) {
    return processes_.poll_word(most);
  }
  void on_process_word(const base::Processor& sender, base::Bytes word) {
    processes_.on_word(sender, word);
  }
  void on_other(const base::Processor& sender, const base::RingId& ring) {
    processes_.on_other(sender, ring);
  }
  void on_quorum(std::uint64_t attempt) { processes_.on_quorum(attempt); }

  // What processes are told after each input from the ring.
  std::optional<InstanceNews> poll_news();
  std::optional<InstanceNews> review_quorum(Instant now, ReplicaPhase phase);

  // When handle_timeout() is wanted, on the boot clock.
  std::optional<base::Duration> next_timeout() const;
  void handle_timeout(Instant now) { flow_.handle_timeout(now); }

  // The next message for the ring, if it is time for one. Users take turns, and so do the instances
  // of one user. `room` is Node::send_room().
  std::optional<GroupMulticast> poll_multicast(std::size_t room);

  // Who may send again.
  std::optional<InstanceNews> poll_credit();

  // The result borrows from the delivery, and is valid until the next call.
  std::span<const InstanceNews> on_delivery(const evs::Delivery& delivery, bool of_member);
  InstanceNews on_configuration(Instant now, const evs::ConfigurationChange& change);

  // The last one, without who left or joined: it begins the stream of a new instance.
  const liblock::protocol::EvsConfiguration& configuration() const { return configuration_; }

  std::size_t size() const { return instances_.size(); }
  const InstancesStatistics& statistics() const { return statistics_; }

  // For tests and simulation: CHECKs on a state that must not be.
  void check_invariants() const;

 private:
  struct Waiting {
    evs::Service service{};
    std::uint64_t cost = 0;
    base::Buffer message;
    std::optional<base::GroupKey> leaves{};  // No message: the instance leaves this group.
    bool of_member = false;
    std::uint64_t order = 0;  // It increases with each message of the instance.
  };
  struct Entered {
    std::uint64_t number = 0;
    std::string title;
  };
  struct Instance {
    std::uint32_t uid = 0;
    bool muted = false;
    bool closed = false;
    bool follows = false;
    bool is_quiet = false;
    bool is_privileged = false;
    bool has_entered = false;  // It has entered a group at some time.
    bool is_member = false;    // It did so with GroupEnter.
    bool has_state = false;
    bool wants_details = false;  // It has sent the long form of EvsEnter.
    MemoryBudget::Charge unsent;
    std::uint64_t given = 0;  // All that it ever sent, as evs_cost() counts.
    std::uint64_t taken = 0;  // Of that, handed to the ring.
    std::uint64_t told = 0;   // Of that, told to the client.
    std::deque<Waiting> waiting;
    std::list<Waiting> controls;  // These may overtake the others during a pause.
    base::Duration paused_until = base::Duration::min();  // Cached for the first waiting message.
    std::uint64_t paused_in = 0;  // The cache is valid while this equals `pause_changes_`.
    std::map<base::GroupKey, Entered> entered;  // A group is listed until the request to leave.

    bool has_waiting() const { return !waiting.empty() || !controls.empty(); }
  };

  struct User {
    std::size_t instances = 0;
    std::list<ConnectionId> turns;  // Its instances that have a message waiting, each once.

    // The senders up to this one cannot send, and are skipped until the next watch_readers().
    std::optional<std::list<ConnectionId>::iterator> last_blocked;
  };

  std::size_t shared_instances() const;
  bool has_share_of_processes(std::uint32_t uid, const base::GroupKey& group) const;
  std::vector<base::GroupKey> groups_to_pause(const std::vector<ConnectionId>& readers) const;
  bool is_paused(ConnectionId connection);
  std::optional<liblock::protocol::EvsDenial> admit(ConnectionId connection,
                                                    evs::ProcessGroups::Entrant entrant,
                                                    const evs::ProcessEntry& process);
  base::Result<Waiting*, MulticastError> enqueue(ConnectionId connection, Instance& instance,
                                                 std::uint64_t cost, bool may_overtake = false);
  bool is_control_next(ConnectionId connection);
  std::list<ConnectionId>::iterator next_sender(User& user);
  GroupMulticast take_next(ConnectionId connection, Instance& instance, bool is_control);
  void announce(const evs::GroupView& view);
  void announce(const evs::GroupsSettled& settled);
  void announce(const evs::WholeView& view);
  void announce(const evs::ViewChange& change);
  void announce(const evs::Evicted& evicted);
  std::vector<ConnectionId> followers() const;
  void credit(ConnectionId connection, Instance& instance);
  void remove(ConnectionId connection);

  InstancesConfig config_;
  MemoryBudget unsent_;
  std::map<ConnectionId, Instance> instances_;
  std::map<std::uint32_t, User> users_;
  evs::Groups groups_;
  evs::ProcessGroups processes_;
  MessageRouter router_{groups_, processes_};
  QuorumWord quorum_;
  std::deque<InstanceNews> news_;
  GroupFlow flow_;
  std::set<ConnectionId> backlogged_;
  bool word_polled_ = false;  // Since the last watch_readers().
  std::uint64_t pause_changes_ = 0;
  Instant now_;                     // Of the last watch_readers().
  std::list<std::uint32_t> turns_;  // The users that have a message waiting, each once.
  std::set<ConnectionId> credits_;
  std::vector<ConnectionId> ended_members_;
  liblock::protocol::EvsConfiguration configuration_;

  // Every message needs these, so their memory is reused.
  evs::GroupMessage delivered_;
  std::vector<std::uint64_t> senders_;

  InstancesStatistics statistics_;
};

}  // namespace lockd
