// Asks the daemon about locks, the cluster and itself: by the messages of liblock/protocol, over a
// connection of liblock. Blocks as liblock/query.h says.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "liblock/client/succession.h"
#include "liblock/reports/client.h"
#include "liblock/reports/deadlocks.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/happenings.h"
#include "liblock/reports/lists.h"
#include "liblock/reports/members.h"
#include "liblock/reports/retention.h"
#include "liblock/reports/rules.h"
#include "liblock/reports/showing.h"
#include "liblock/reports/status.h"
#include "liblock/reports/watch_options.h"

namespace liblock::reports {

constexpr std::size_t kWaitsMax = 1000;

std::string group_name(const protocol::GroupKey& group);

struct LockPage {
  std::size_t found = 0;  // All that were chosen.
  std::vector<Showing> locks;
};

class Query {
 public:
  // 0: as patient as liblock is.
  static base::Result<Query, Failure> connect(const std::string& socket, int patience_ms = 0);

  // An empty lockspace: all of them.
  base::Result<LockList, Failure> list(const std::string& lockspace, const std::string& prefix);
  base::Result<Showing, Failure> show(const std::string& lockspace, const std::string& name,
                                      const base::Range& range = {});

  // The same without leases, failures and the programs' last calls, which cost further queries. If
  // `holders` gives the number of holders, only their first page is fetched.
  base::Result<Showing, Failure> locks_on(const std::string& lockspace, const std::string& name,
                                          std::uint32_t holders = 0, const base::Range& range = {});

  // Lists the marks, and the failures with ids above `after`. It fetches no further page once it
  // has `enough`. An empty lockspace selects all.
  base::Result<FailureList, Failure> failures(const std::string& lockspace,
                                              protocol::SessionId after = {},
                                              std::size_t enough = SIZE_MAX) const;

  // These two fail without a quorum.
  base::Result<std::optional<ShownFailure>, Failure> find_failure(protocol::SessionId id) const;
  base::Result<std::vector<protocol::RetainedLock>, Failure> retained_locks(
      protocol::SessionId id) const;

  // Adds the failures that affect these locks, and describes the failed holders. It adds nothing if
  // the daemon has no quorum.
  void add_failures(std::span<Showing> locks) const;

  // Adds the leases and the ends of minimum holds for the first 1,024 entries of each lock, with
  // one query for 64 sessions. It adds nothing if the daemon does not answer.
  void add_leases(std::span<Showing> locks) const;

  // Adds the names of nodes, agents and users. Call it after add_failures().
  void add_names(std::span<Showing> locks) const;

  // These two lack the names of the nodes if the daemon does not answer.
  Directory directory() const;
  protocol::Names node_names() const { return names().value_or(protocol::Names{}); }

  // The result is empty if the daemon does not answer.
  std::optional<protocol::WaitTimes> wait_times(
      std::vector<protocol::SessionId> sessions = {}) const;
  std::optional<protocol::ColdStart> cold_start() const;

  // This asks once, and does not wait for the outcome.
  base::Result<protocol::ChangeAnswer, Failure> end_wait(const protocol::Request& request) const;

  bool uses_agent() const;

  // Returns the oldest grant and the oldest waiter in one part of the table. The first cursor is 0.
  // The result is empty if the daemon does not answer.
  std::optional<protocol::Ages> ages(std::uint64_t cursor) const;

  // So many of the chosen locks, from this place on.
  base::Result<LockPage, Failure> page(const LockList& list, const LockChoice& choice,
                                       std::size_t first, std::size_t count);
  base::Result<Deadlocks, Failure> deadlocks();
  base::Result<LockspaceList, Failure> lockspaces();
  base::Result<BarrierList, Failure> barriers(const std::string& lockspace,
                                              const std::string& prefix);

  // Where somebody waits now, in any lockspace; at most kWaitsMax resources.
  base::Result<Waits, Failure> waits();
  base::Result<protocol::Status, Failure> status();
  base::Result<FullStatus, Failure> full_status();
  base::Result<RingLog, Failure> ring_log();
  base::Result<Reasons, Failure> why(bool all);
  base::Result<MemberList, Failure> members();
  base::Result<protocol::Outsiders, Failure> outsiders();

  // Fails with the remedy if the cluster's format is below base::kOldestFormat.
  base::Result<void, Failure> check_format();

  // What this status tells of them, with their addresses.
  std::vector<NarrowPath> narrow_paths(const protocol::Status& status);

  // This asks once, and does not wait for the outcome.
  base::Result<protocol::AdminAnswer, Failure> call(const protocol::AdminCall& call);

  // The quorum and the settings of programs that were written for corosync.
  base::Result<protocol::CorosyncInfo, Failure> corosync_info();
  base::Result<void, Failure> use_settings(const protocol::CorosyncSettings& settings);

  base::Result<RuleList, Failure> rules();
  base::Result<std::vector<base::AgentBan>, Failure> bans();
  base::Result<KeyUse, Failure> key_use();

  // How long things take there. The result is empty if the daemon does not answer.
  std::optional<protocol::Meters> meters() const;

  // Who is in which process group, on all nodes.
  base::Result<std::vector<protocol::EvsProcesses::Process>, Failure> processes();

  // Lists the copies of one group's state, or of all if the name is empty. It fails with
  // LOCK_ERROR_NOT_QUORATE without a quorum.
  base::Result<std::vector<protocol::ListedCopy>, Failure> copies(const std::string& group) const;

  // This asks once, and does not wait for the outcome. The copy 0 stands for all absent ones.
  base::Result<protocol::ChangeAnswer, Failure> give_up(const std::string& group,
                                                        std::uint64_t copy) const;

  // Names of the EVS groups that programs on this machine have joined.
  base::Result<std::vector<std::string>, Failure> groups();

  // Gives `tell` line after line, until it has had enough, the count is reached, or the daemon
  // refuses. An empty lockspace: all of them.
  base::Result<void, Failure> watch(const WatchOptions& options, const std::string& lockspace,
                                    const std::function<bool(const std::string& line)>& tell);

  // Who leads this election, now and after each change, until `tell` has had enough or, if `wait`
  // is given, that is over.
  base::Result<void, Failure> lead(const std::string& lockspace, const std::string& name,
                                   std::optional<base::Duration> wait,
                                   const std::function<bool(const liblock::Leadership&)>& tell);

  // Writes down what happens at the daemon, over connections of its own, for ever.
  [[noreturn]] static void follow(const std::string& socket, Happenings& happenings);

  lock_client* client() const { return client_.get(); }
  Failure failure(int error) const { return failure_of(error, client_.get(), socket_); }

 private:
  Query(Client client, std::string socket)
      : client_(std::move(client)), socket_(std::move(socket)) {}

  template <typename Answer>
  base::Result<Answer, Failure> ask(const protocol::Request& question) const;

  // Asks for page after page. `take` has each, moves the question on behind it, and answers false
  // if the daemon makes no progress.
  template <typename Page, typename Question, typename Take>
  base::Result<void, Failure> ask_all(Question question, Take take) const;

  // The results are empty if the daemon does not answer.
  std::optional<protocol::ClusterView> cluster() const;
  std::optional<protocol::Names> names() const;
  std::optional<protocol::Leases> leases(std::vector<protocol::SessionId> sessions) const;
  protocol::Health health() const;

  void add_last_calls(Showing& showing) const;

  Client client_;
  std::string socket_;
};

// Whether this machine's daemon can grant locks: for start scripts and health checks.

// Asks until it can, or the time to wait is over: then why not.
std::optional<Failure> await_ready(base::Duration wait, const std::string& socket);

}  // namespace liblock::reports
