// Reports for the log about locks that have ended against their holder's will.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "base/ids.h"
#include "base/retention.h"
#include "lockd/state/effects.h"

namespace lockd {

class State;

// The orphan locks of one process have expired because its node did not return.
struct ExpiredOrphans {
  base::NodeId node{};
  std::uint32_t pid = 0;
  std::string program;
  std::size_t locks = 0;

  // These name one of the locks.
  std::string lockspace;
  std::string resource;

  bool some_retained = false;  // Some are in a retaining lockspace.
};

// The process of a session. It is empty if the table does not know the session.
struct SessionProcess {
  base::NodeId node{};
  std::uint32_t uid = 0;
  std::uint32_t pid = 0;
  std::string program{};
};

struct LostLocks {
  struct Lock {
    std::string lockspace;
    std::string resource;
    base::Token token{};
  };

  SessionProcess holder;
  std::string cause{};
  std::size_t count = 0;
  std::vector<Lock> named{};  // At most 16 of them.
};

struct RevokedGrant {
  LostLocks::Lock lock;
  SessionProcess holder;  // It is empty for a minimum hold.
  SessionProcess author;
};

struct NewFailure {
  base::SessionId failure{};
  std::string lockspace;
  base::FailureCause cause{};
  SessionProcess holder;
};

// A failure was confirmed, or has ended.
struct RecoveryStep {
  base::SessionId failure{};
  FailureChanged::Kind kind{};
  SessionProcess author;  // It is empty if the failure has ended by itself.
};

using TableReport = std::variant<ExpiredOrphans, LostLocks, RevokedGrant, NewFailure, RecoveryStep>;

std::size_t retained_locks_in(const State& table);

SessionProcess process_of(const State& table, base::SessionId session);

// Describes the locks that the table shows as granted to the session, without its orphan locks.
LostLocks granted_locks_of(const State& table, base::SessionId session);

// Explains why a session is not renewed. The result is empty unless the session is revoked.
std::string revocation_of(const State& table, base::SessionId session);

}  // namespace lockd
