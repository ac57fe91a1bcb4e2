// Identifies the caller of lockctl, by LOCKCTL_SESSION or by its ancestor processes, and finds the
// locks that the caller may act on.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/lockctl/hold/ancestry.h"
#include "tools/lockctl/hold/keeper_place.h"

namespace tools::lockctl {

// A connection to the keeper of a lock.
struct FoundKeeper {
  int connection;
  std::string socket_path;
  std::string whose;  // KeeperId::text()
};

class Caller {
 public:
  static Caller find();

  // The KeeperId::session of the locks that the caller takes.
  const std::string& session() const { return session_; }

  // Null if there is no owner, in which case nobody() gives the reason.
  const Process* owner() const { return callers_ ? &callers_->owners.front() : nullptr; }
  Nobody nobody() const { return callers_.error(); }

  // The subshells between the command and its shell, and what may have been one, by id_of().
  const std::set<std::string>& subshells() const { return subshells_; }

  // The subshells that run concurrently with their shell, or might.
  const std::set<std::string>& workers() const { return workers_; }

  // Whether the command was typed at a terminal rather than run by a script or program.
  bool is_typed() const { return is_typed_; }

  // Finds the keeper of a lock that the caller took, or that its shell held when the caller
  // started. `id` lacks the session.
  std::optional<FoundKeeper> find_keeper(const std::vector<std::string>& folders,
                                         KeeperId id) const;

  // Like find_keeper(), but also finds a lock that the caller may not act on because its own
  // request for that lock was refused.
  std::optional<FoundKeeper> find_taken(const std::vector<std::string>& folders, KeeperId id) const;

  // The values of KeeperId::session under which the caller's locks may have been taken.
  std::vector<std::string> possible_sessions() const;

 private:
  explicit Caller(base::Result<Callers, Nobody> callers) : callers_(std::move(callers)) {}

  // A possible owner of the lock. Locks that it took after `since` started are not the caller's.
  struct Session {
    std::string name;
    std::optional<Process> since = std::nullopt;
  };

  std::optional<FoundKeeper> find(const std::vector<std::string>& folders, KeeperId id,
                                  bool also_refused) const;
  bool had(const Session& session, const PlaceRecord& record, int connection) const;

  base::Result<Callers, Nobody> callers_;
  std::string session_;
  std::vector<Session> sessions_;
  std::set<std::string> subshells_;
  std::set<std::string> workers_;
  bool is_typed_ = false;
};

}  // namespace tools::lockctl
