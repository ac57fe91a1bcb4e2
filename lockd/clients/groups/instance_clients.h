// Serves clients with an EVS instance, which are connections without a session.
// lockd/clients/groups/instances.h tracks their groups and messages.
#pragma once

#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/replica/replica.h"

namespace lockd {

class InstanceClients {
 public:
  InstanceClients(const SessionsConfig& config, base::Processor self, const AccessRules& access,
                  const Replica& replica, Instances& instances, Connections& connections,
                  SessionsStatistics& statistics)
      : config_(config),
        self_(self),
        access_(access),
        replica_(replica),
        instances_(instances),
        connections_(connections),
        statistics_(statistics) {}

  // The client has said Hello, and wants an instance.
  void open(Instant now, ConnectionId id, bool is_privileged);

  // See Instances::follow(). It returns false and refuses a connection that has no instance.
  bool follow_quietly(Instant now, ConnectionId id);

  void on(Instant now, ConnectionId id, const liblock::protocol::EvsJoin& join);
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsLeave& leave);
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsMulticastView& message);
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsMulticast& message) {
    on(now, id,
       liblock::protocol::EvsMulticastView{message.guarantee, message.groups, message.payload});
  }
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsPosted& posted);

  void on(Instant now, ConnectionId id, const liblock::protocol::EvsEnter& wish);
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsFollow& wish);
  void on(Instant now, ConnectionId id, const liblock::protocol::GroupSend& message);

  // These answer the client, and return whether the request has taken effect.
  bool enter(Instant now, ConnectionId id, const liblock::protocol::GroupEnter& wish);
  bool exit(Instant now, ConnectionId id, const liblock::protocol::EvsExit& wish);

  // It returns false and refuses a member that a rule now keeps out of its group.
  bool may_use_own_group(Instant now, ConnectionId id);

  // Any client may ask. Groups that it may not read are omitted.
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsGroupsQuery& query);
  void on(Instant now, ConnectionId id, const liblock::protocol::EvsProcessesQuery& query);

  // Forwards the ring's deliveries, and notifies the instances that may send again.
  void tell(const InstanceNews& news);
  void tell_credits();

  // Queues the messages that tell() has collected. Call it before writing.
  void send_batches();

  // How far it has read.
  GroupFlow::Reading reading(ConnectionId id) const;

 private:
  // Consecutive messages for the same large set of receivers are queued as one. No connection is in
  // two batches, and anything else for it sends the batches first.
  struct Batch {
    std::vector<ConnectionId> to;
    base::Buffer frames;
  };

  Batch& batch_for(const std::vector<ConnectionId>& to);
  Connection* instance_to_tell(ConnectionId id);
  bool is_instance(Instant now, ConnectionId id);
  bool may_use(Instant now, ConnectionId id, std::span<const base::GroupKey> groups);
  bool may_use(Instant now, ConnectionId id, const base::GroupKey& group, const std::string& title);
  bool take_tray(Instant now, ConnectionId id, std::size_t number);
  void answer(ConnectionId id, std::uint32_t query,
              const std::optional<liblock::protocol::EvsDenial>& denial);
  template <typename Response>
  void tell(ConnectionId id, const Response& response);
  void cut_off(ConnectionId id);
  void end(ConnectionId id, const liblock::protocol::Refused& why);
  void tell_many(std::span<const ConnectionId> to, const base::Buffer& frame);
  void prepare_entry(ConnectionId id);
  void refuse(Instant now, ConnectionId id, MulticastError error);
  bool has_room(ConnectionId id, const Connection& connection) const;

  const SessionsConfig& config_;
  base::Processor self_;
  const AccessRules& access_;
  const Replica& replica_;
  Instances& instances_;
  Connections& connections_;
  SessionsStatistics& statistics_;
  std::vector<Batch> batches_;
};

}  // namespace lockd
