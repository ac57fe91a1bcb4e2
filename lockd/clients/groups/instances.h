// The EVS instances of this daemon's clients: which groups each has joined or entered, what each
// has sent that the ring has not taken yet, and who is told of what the ring delivers. It owns the
// windows and the turns of the senders; connections and their bytes belong to
// lockd/clients/connections/connections.h, the words to docs/wire.md, "Client protocol".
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

namespace lockd {

struct InstancesConfig {
  // Each may keep its window in this daemon, and its unread deliveries
  // (lockd/clients/sessions/sessions_config.h). Users and agents share the first number.
  std::size_t instances_max = 256;
  std::size_t instances_per_user_max = 48;

  // The limit of a user whom corosync would admit. Only the first 48 count against other users.
  std::size_t instances_per_privileged_user_max = 1024;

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
};

// What these connections are to be told.
struct InstanceNews {
  std::vector<ConnectionId> to;
  std::variant<liblock::protocol::EvsDeliveryView, liblock::protocol::EvsConfiguration,
               liblock::protocol::EvsCredit, liblock::protocol::EvsDelivery,
               liblock::protocol::EvsView, liblock::protocol::EvsSettled,
               liblock::protocol::EvsQuorum>
      response;  // An EvsDeliveryView borrows from the message it is made of.
};

enum class OpenInstanceError : std::uint8_t { too_many, too_many_of_user };

// Whether all members of the cluster know process groups: old ones would take their words for a
// fault.
bool knows_processes(const Replica& replica);

// Whether all members of the cluster understand a pause that lists its groups.
bool knows_group_pauses(const Replica& replica);

class Instances {
 public:
  Instances(const InstancesConfig& config, const base::Processor& self)
      : config_(config), processes_(self) {}

  base::Result<void, OpenInstanceError> open(ConnectionId connection, std::uint32_t uid,
                                             bool is_privileged = false);

  // False: it would be in more groups than there may be, and is in those of before.
  bool join(ConnectionId connection, std::span<const base::GroupKey> groups);
  void leave(ConnectionId connection, std::span<const base::GroupKey> groups);

  // Process groups. The answers are at once; views follow by poll_news().
  std::optional<liblock::protocol::EvsDenial> enter(ConnectionId connection,
                                                    const liblock::protocol::EvsEnter& wish);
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

  // Takes a message for the ring. False, and nothing is taken, if the window does not allow it.
  bool multicast(ConnectionId connection, const liblock::protocol::EvsMulticastView& message);

  // It is told nothing more, but still counts.
  void mute(ConnectionId connection);

  // It is gone. What it had sent goes to the ring all the same, and until then it counts.
  void close(ConnectionId connection);

  // How far each has read; to be called before poll_word() and poll_multicast().
  void watch_readers(Instant now,
                     const std::function<GroupFlow::Reading(ConnectionId)>& reading_of);

  // Whether poll_word() may have something as soon as somebody has read.
  bool waits_for_readers() const { return flow_.waits(now_); }

  bool is_left_behind(ConnectionId reader) const { return flow_.is_left_behind(now_, reader); }

  // A word about readers, to be multicast; and one that was delivered
  // (lockd/clients/groups/group_flow.h). The word has at most `most` bytes. Without `by_group` it
  // pauses all groups.
  std::optional<base::Buffer> poll_word(std::size_t most, bool by_group);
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

  // What the ring delivered; null if it concerns nobody here. `message` is the payload's. Borrowed
  // until the next call.
  const InstanceNews* on_delivery(const evs::Delivery& delivery, base::Bytes message);
  InstanceNews on_configuration(Instant now, const evs::ConfigurationChange& change);

  // The last one, without who left or joined: it begins the stream of a new instance.
  const liblock::protocol::EvsConfiguration& configuration() const { return configuration_; }

  std::size_t size() const { return instances_.size(); }
  template <typename Call>
  void for_each(Call call) const {
    for (const auto& [connection, instance] : instances_) call(connection, instance.uid);
  }
  const InstancesStatistics& statistics() const { return statistics_; }

  // For tests and simulation: CHECKs on a state that must not be.
  void check_invariants() const;

 private:
  struct Waiting {
    evs::Service service{};
    std::uint64_t cost = 0;
    base::Buffer message;
    std::optional<base::GroupKey> leaves{};  // No message: the instance leaves this group.
  };
  struct Instance {
    std::uint32_t uid = 0;
    bool muted = false;
    bool closed = false;
    bool follows = false;
    bool is_quiet = false;
    std::uint64_t given = 0;  // All that it ever sent, as evs_cost() counts.
    std::uint64_t taken = 0;  // Of that, handed to the ring.
    std::uint64_t told = 0;   // Of that, told to the client.
    std::deque<Waiting> waiting;
    base::Duration paused_until = base::Duration::min();  // Cached for the first waiting message.
    std::map<base::GroupKey, std::string> titles;         // Of the groups that it has entered.
  };

  struct User {
    std::size_t instances = 0;
    std::list<ConnectionId> turns;  // Its instances that have a message waiting, each once.
  };

  // Deliveries that come behind the views which the ring still has to bring.
  struct Held {
    std::vector<ConnectionId> to;
    liblock::protocol::EvsDelivery delivery;
  };

  std::size_t shared_instances() const;
  bool has_share_of_processes(std::uint32_t uid, const base::GroupKey& group) const;
  std::vector<base::GroupKey> groups_to_pause(const std::vector<ConnectionId>& readers) const;
  bool is_paused(ConnectionId connection);
  void forget_cached_pauses();
  GroupMulticast take_next(ConnectionId connection, Instance& instance);
  void hold(InstanceNews& news);
  std::vector<ConnectionId> followers() const;
  void credit(ConnectionId connection, Instance& instance);
  void remove(ConnectionId connection);

  InstancesConfig config_;
  std::map<ConnectionId, Instance> instances_;
  std::map<std::uint32_t, User> users_;
  evs::Groups groups_;
  evs::ProcessGroups processes_;
  std::deque<Held> held_;
  std::vector<base::Processor> departed_;  // From the ring before, or the one that ends.
  QuorumWord quorum_;
  std::deque<InstanceNews> news_;
  GroupFlow flow_;
  Instant now_;                     // Of the last watch_readers().
  std::list<std::uint32_t> turns_;  // The users that have a message waiting, each once.
  std::set<ConnectionId> credits_;
  liblock::protocol::EvsConfiguration configuration_;

  // Of the last delivery: there are so many that their memory is used again.
  evs::GroupMessage delivered_;
  InstanceNews delivery_news_;

  InstancesStatistics statistics_;
};

}  // namespace lockd
