// What happens in a daemon that people should read of, as values; lockd/shell/log/event_log.h
// writes them. Single locks and requests are only counted, unless they are denied.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "base/ids.h"
#include "evs/event.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/replica/replica.h"

namespace lockd {

// A new client was turned away, with this advice.
struct ClientRefused {
  Peer peer;
  std::string advice;
};

// The daemon hung up on a client. Its session, if it has one, is abandoned: it can be resumed for a
// while.
struct ClientDropped {
  Peer peer;
  std::string_view why;
  std::optional<base::SessionId> session;
};

// The access rules have denied a request.
struct RequestDenied {
  Peer peer;
  std::string lockspace;
  std::string name;
  std::string why;
};

// A session has ended without its client's will.
struct SessionLost {
  base::SessionId session{};
  std::uint32_t uid = 0;
  std::string_view why;
};

struct ConfigurationChanged {
  evs::ConfigurationChange change;
};

struct PhaseChanged {
  ReplicaPhase from{};
  ReplicaStatus to;
};

// An administrator has changed the quorum of corosync's programs.
struct QuorumRuleChanged {
  std::string change;
  base::NodeId node{};
};

// This daemon has asked the table to end entries of copies that may still exist.
struct CopiesGivenUp {
  base::GroupKey group;
  UpdateCopies::Cause cause = UpdateCopies::Cause::given_up;
  std::size_t copies = 0;
  std::optional<Peer> by{};  // This client has asked for it.
};

struct DaemonStopping {
  std::size_t sessions = 0;
};

// The daemon must stop at once.
struct DaemonFailed {
  std::string reason;
};

// More happened than was read.
struct EventsDropped {
  std::uint64_t count = 0;
};

using DaemonEvent =
    std::variant<ClientRefused, ClientDropped, RequestDenied, SessionLost, ConfigurationChanged,
                 PhaseChanged, QuorumRuleChanged, DaemonStopping, DaemonFailed, EventsDropped,
                 ExpiredOrphans, LostLocks, RevokedGrant, NewFailure, RecoveryStep, CopiesGivenUp>;

}  // namespace lockd
