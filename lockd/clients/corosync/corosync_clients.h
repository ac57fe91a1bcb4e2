// Serves the libraries that stand in for corosync's: their quorum, the keys that programs write,
// and the events for both. Their process groups are in lockd/clients/groups/instance_clients.h.
#pragma once

#include <chrono>
#include <optional>
#include <set>

#include "lockd/clients/access/access_rules.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/corosync/program_keys.h"
#include "lockd/clients/corosync/vote_quorum.h"
#include "lockd/clients/groups/instance_clients.h"
#include "lockd/replica/replica.h"

namespace lockd {

class CorosyncClients {
 public:
  static constexpr base::Duration kStatisticsInterval = std::chrono::seconds(1);

  // All references must outlive it.
  CorosyncClients(const SessionsConfig& config, base::NodeId self, const AccessRules& access,
                  const Replica& replica, InstanceClients& instances, Connections& connections,
                  SessionsStatistics& statistics);

  // Whether corosync would let this user connect. Such a user may write keys, and has more handles.
  bool is_privileged(const Peer& peer) const;

  void on(Instant now, ConnectionId id, const liblock::protocol::CorosyncCall& call);
  void on(Instant now, ConnectionId id, const liblock::protocol::ChangeKey& change);
  void on(Instant now, ConnectionId id, const liblock::protocol::KeysQuery& query);

  VoteQuorum& quorum() { return quorum_; }

  // Returns false if the message is malformed.
  bool on_delivery(base::NodeId sender, base::Bytes payload);

  // Sends the events that are due. The driver calls it after every input.
  void review(Instant now);
  std::optional<base::Duration> next_timeout() const;

 private:
  using Followers = std::set<ConnectionId>;

  VoteQuorum::Majority majority() const;
  void add(Followers& followers, ConnectionId id);
  void send_to(Instant now, Followers& followers, const liblock::protocol::Response& event);
  void answer(Instant now, ConnectionId id, std::uint32_t query,
              liblock::protocol::NodeOutcome outcome);
  void announce_statistics(Instant now);

  const SessionsConfig& config_;
  base::NodeId self_;
  const AccessRules& access_;
  const Replica& replica_;
  InstanceClients& instances_;
  Connections& connections_;
  SessionsStatistics& statistics_;

  VoteQuorum quorum_;
  ProgramKeys keys_;
  Followers vote_followers_;
  Followers key_followers_;
  Followers statistics_followers_;
  base::Duration statistics_due_{};

  // As of the last review.
  MemberSetPtr members_;
  VoteQuorum::Settings settings_;
};

}  // namespace lockd
