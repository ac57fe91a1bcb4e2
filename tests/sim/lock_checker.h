// Judges a run of a whole cluster by what locks promise: ME, ME-T, TM, LIN, NPG, NLR, RX, FIFO, LF,
// NFE, NLW, NLO, LVB, NDL, BLK, ALL, ONE, RES, HOLD, REVOKE, ORPHAN, SPACE, RETAIN and FREE for
// locks and lockspaces, E10 to E12 for the replicas. It knows what clients, daemons and replicas
// told, and nothing of how they work. The properties are stated in docs/internals/testing.md.
//
// Reports are made in the order of true time. Times are true time: the simulator's own clock, or
// one boot clock where all processes run on one machine. Memory is a record a request, a session
// and an ordered command.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/retention.h"
#include "base/time.h"
#include "dlm/lock.h"
#include "evs/event.h"
#include "tests/sim/evs_checker.h"

namespace sim {

struct Applied;

// Hears the one order of commands that the judge of locks finds from what all replicas tell: each
// command once, also those of transitional configurations that a later epoch builds upon.
class OrderListener {
 public:
  virtual ~OrderListener() = default;

  // Also of an epoch before the last cold start, by a member that had not heard of that.
  virtual void ordered(const Applied& applied) = 0;

  virtual void began_empty(std::uint64_t epoch) = 0;
};

using TrueTime = base::Duration;

// A command's place in the order of one epoch.
struct OrderedPlace {
  std::uint64_t epoch = 0;
  base::RingId ring;  // The regular configuration in which it was sent.
  std::uint64_t sequence = 0;
  std::uint32_t index = 0;

  friend auto operator<=>(const OrderedPlace&, const OrderedPlace&) = default;
};

// What a command did to one lock. `resource` is any text that names it; needed with queued and
// granted.
struct OrderedEffect {
  dlm::Effect effect;
  std::string resource;
  bool of_right = false;     // The lock is a right of a node,
  std::uint64_t tokens = 0;  // and is given with so many. A placeholder has none.
};

// What a client asks for, with all that decides what it may be granted.
struct Asked {
  std::string resource;
  dlm::Mode mode{};
  dlm::LockFlags flags = 0;
  dlm::Owner owner{};

  // Of a request for several locks: the first of them, and how many.
  dlm::RequestId first{};
  std::size_t parts = 1;

  std::uint16_t slots = 0;  // Of a semaphore.

  std::string lockspace{};
  base::Range range{};
  bool recovery = false;
  std::optional<dlm::LockName> adopts{};  // This is a retained lock.
  std::string machine{};                  // The program runs there. An HTTP caller has none.
};

// What a client is told that it holds.
struct Told {
  base::Token token{};
  dlm::Mode mode{};
  dlm::GrantNotes notes = 0;
  std::optional<dlm::ValueBlock> value{};
  base::Range range{};
};

// Why a request or a conversion failed, as the program sees it.
struct ToldFailure {
  dlm::Status why{};
  dlm::GrantNotes notes = 0;
  std::vector<dlm::DeadlockStep> cycle{};
};

// A minimum hold begins. `request` names the session and the request that asked for it.
struct OrderedHold {
  dlm::LockName hold;
  dlm::LockName request;
};

// A command that asks for the revocation of a grant.
struct OrderedRevoke {
  // nothing_to_do: the answer says that the grant has ended, or was revoked before.
  enum class Outcome : std::uint8_t { refused, nothing_to_do, revoked };

  dlm::LockName lock;
  base::Token token{};
  bool force = false;
  bool by_root = true;
  Outcome outcome = Outcome::refused;
};

// Another mode for a lock, as its client asks for it.
struct AskedConversion {
  dlm::RequestId operation{};
  dlm::Mode mode{};
  dlm::LockFlags flags = 0;
  std::optional<dlm::ValueBlock> value{};
  std::optional<base::Range> range{};
};

// A lockspace as the order has it, or as a client is told: members and those who failed, by node.
struct LockspaceSeen {
  std::string name;
  std::uint64_t generation = 0;
  bool recovered = true;
  std::vector<std::pair<base::NodeId, std::uint32_t>> members;  // With their slots.
  std::vector<std::pair<base::NodeId, std::uint32_t>> failed;

  friend auto operator<=>(const LockspaceSeen&, const LockspaceSeen&) = default;
};

// A session ended in the order, by this command. Its locks may be released by later ones.
struct OrderedEnd {
  // closed: by its client's wish or end of file. expired: its lease was waited out. forced: by
  // a forced leave of a lockspace.
  enum class How : std::uint8_t { closed, expired, forced };

  base::SessionId session{};
  How how{};
  bool with_node = false;  // No lock of it stays as an orphan.
};

// An administrator states that the holder of a failure is harmless, or that its data is repaired.
struct OrderedStatement {
  base::SessionId failure{};
  bool repaired = false;
};

// What a command means for retaining lockspaces.
struct OrderedRetention {
  std::vector<std::string> lockspaces{};      // An administrator has asked to mark these.
  std::vector<std::string> repaired_first{};  // Recovery requests pass the waiters in these.
  std::map<dlm::LockName, dlm::LockName> retained{};  // It maps old names to new ones.
  std::optional<OrderedStatement> statement{};
  std::vector<base::SessionId> unreachable{};  // No further grant is reported to these sessions.

  // These are the failures of a cold start by lockspace, and their requests with the resources.
  std::map<std::string, base::SessionId> closed{};
  std::map<dlm::LockName, std::string> gates{};
};

struct OrderedBarriers;  // tests/sim/barrier_checker.h
struct OrderedHttp;      // tests/sim/http_checker.h

// A replica that holds a table applied a command.
struct Applied {
  TrueTime at{};
  base::Processor by;
  base::Processor sender;
  OrderedPlace place;
  evs::ConfigurationKind kind = evs::ConfigurationKind::regular;
  base::RingId configuration;  // The one in which it was delivered.
  std::uint64_t command = 0;   // Digest of its bytes.
  std::uint64_t state = 0;     // Digest of the replica's whole state after it.
  std::vector<OrderedEnd> ended;
  std::vector<OrderedEffect> effects;

  // Which daemon serves these sessions from now on, which deadlocks were found, how all
  // lockspaces are, and which failed processors they still wait for.
  std::vector<std::pair<base::SessionId, base::Processor>> attached{};
  std::vector<dlm::Deadlock> deadlocks{};
  std::vector<dlm::LockName> refused_as_deadlock{};  // Each is a session and a request.
  std::vector<LockspaceSeen> lockspaces{};

  // In which lockspaces the locks are that it granted.
  std::vector<std::pair<dlm::LockName, std::string>> granted_in{};

  // For who listens to the order; none if nobody asks about barriers.
  std::shared_ptr<const OrderedBarriers> barriers{};

  // The table has left grants or notifications to later steps (lock-table.md, "Work of one
  // command").
  bool postponed = false;

  // Counts the boots of the sender's machine. An ACTIVATE has none.
  std::optional<std::uint64_t> sender_boot{};

  bool drops_orphans = false;
  std::optional<OrderedHold> hold{};

  // These holds are restored from the disks, get their time from there, or are removed because no
  // majority has stored them. tests/sim/hold_checker.h judges that.
  std::vector<dlm::LockName> adjusted_holds{};

  // The new sessions behind agents, with a number for each agent.
  std::vector<std::pair<base::SessionId, std::uint32_t>> behind_agents{};

  // If the command adopts an orphan: the sessions that are still closing or wait for their node.
  std::vector<base::SessionId> unsettled{};

  std::optional<OrderedRevoke> revoke{};

  // It is null in a run without HTTP sessions.
  std::shared_ptr<const OrderedHttp> http{};

  OrderedRetention retention{};

  // The sessions whose node has left. Other requests go before theirs.
  std::set<base::SessionId> absent{};
};

// The content of the command that makes an epoch active.
struct Activation {
  std::uint64_t epoch = 0;
  base::RingId ring;
  std::vector<base::Processor> members;
  std::vector<base::NodeId> voters;  // Those whose records were written.

  // The table begins empty, or is the one that `donor` has of an epoch before.
  bool cold = false;
  base::Processor donor;
  std::uint64_t donor_epoch = 0;

  // Of the voters in the epoch's own member set, and of all its members; 0: each of the nodes has
  // one.
  std::uint32_t votes = 0;
  std::uint32_t votes_in_all = 0;

  std::vector<base::NodeId> departed{};  // Their daemons have been away since the donor's epoch.

  friend bool operator==(const Activation&, const Activation&) = default;
};

class LockChecker {
 public:
  static constexpr std::size_t kViolationsMax = 16;

  // Each of `nodes` configured nodes has one vote. `clocks_hold`: leases may be relied upon. If
  // not, beliefs are not judged; tokens, the order and what is told are. `margin` is the time
  // after a deadline in which nobody else may get the lock.
  explicit LockChecker(std::size_t nodes, bool clocks_hold = true, TrueTime margin = {});
  ~LockChecker();
  LockChecker(const LockChecker&) = delete;
  LockChecker& operator=(const LockChecker&) = delete;

  // Clients. A program may rely on a lock from client_ok until it asks for the release, until its
  // process ends, or until its deadline and the margin have passed. A report of the loss does not
  // end this time.
  void client_acquires(TrueTime at, dlm::LockName lock, std::string_view resource, dlm::Mode mode);
  void client_asks(TrueTime at, dlm::LockName lock, const Asked& asked);
  void client_ok(TrueTime at, dlm::LockName lock, base::Token token);
  void client_granted(TrueTime at, dlm::LockName lock, const Told& told);

  // Asks for it; `value` is what it leaves behind.
  void client_releases(TrueTime at, dlm::LockName lock, dlm::LockFlags flags = 0,
                       const std::optional<dlm::ValueBlock>& value = {});

  // Asks for another mode. From now on the client relies only on what both modes exclude. Then it
  // is told that it has it, or how it holds the lock without it.
  void client_converts(TrueTime at, dlm::LockName lock, const AskedConversion& asked);
  void client_converted(TrueTime at, dlm::LockName lock, dlm::RequestId operation,
                        const Told& told);
  void client_not_converted(TrueTime at, dlm::LockName lock, dlm::RequestId operation,
                            const Told& told);

  // Is told that somebody waits for `mode`.
  void client_blocks(TrueTime at, dlm::LockName lock, base::Token token, dlm::Mode mode,
                     const base::Range& range = {});

  // An operation that is answered once; `client` is any number of a process.
  void client_operates(std::uint64_t client, dlm::RequestId operation);
  void client_answered(TrueTime at, std::uint64_t client, dlm::RequestId operation);
  void client_gone(std::uint64_t client);

  void client_told_of(TrueTime at, base::SessionId session, const LockspaceSeen& seen);
  void client_released(TrueTime at, dlm::LockName lock);  // Is told so.

  // Is told, in a session that goes on, that it did not hold what it gave back.
  void client_not_released(TrueTime at, dlm::LockName lock);

  // The request was refused, cancelled or given up, or the grant is lost. Final.
  void client_failed(TrueTime at, dlm::LockName lock);
  void client_lost(TrueTime at, dlm::LockName lock);

  // `request` names the session and the acquire or conversion that failed.
  void client_refused(TrueTime at, dlm::LockName request, const ToldFailure& told);

  // The client asks for a minimum hold on `lock` until this time, and is then told that it has it.
  void client_keeps(dlm::LockName lock, dlm::RequestId operation, TrueTime until);
  void client_kept(TrueTime at, dlm::LockName request);

  // The client closed its session, or died.
  void client_closed(TrueTime at, base::SessionId session, bool died = false);

  // The client ends its connection, and lives: what it does not believe in may be freed at once.
  void client_hangs_up(base::SessionId session);

  // The true time at which the client's own clock reaches the deadline that it knows. To be told
  // again when a new deadline comes, and when a fault changes the pace of that clock.
  void client_deadline(TrueTime at, base::SessionId session, TrueTime until);

  // The same for one lock, whose deadline can be earlier than that of its session.
  void client_deadline(TrueTime at, dlm::LockName lock, TrueTime until);

  // The library of a holder has set its next timer, by which it must notice a loss.
  void client_sets_timer(TrueTime at, TrueTime wakes, TrueTime deadline);

  // The client looked at its clocks, and relies on the lock.
  void client_uses(TrueTime at, dlm::LockName lock);

  // A resource that compares tokens was used. What it refuses is reported too.
  void access(TrueTime at, std::string_view resource, dlm::LockName lock, dlm::Mode mode,
              base::Token token, bool accepted);

  // Administrators. From now on, a lock in this lockspace is in use until it is given up in time.
  void mark_in_effect(TrueTime at, const base::RetainingLockspace& mark);

  // The machine has lost its power. Report this before the deaths of its programs.
  void machine_fenced(const std::string& machine);

  // The machine has lost its node's disk. The work on it goes on, although its programs are no
  // longer simulated.
  void machine_detached(const std::string& machine);

  // Nothing works under the session's locks in these lockspaces any more, except persistent ones.
  void work_ended(base::SessionId session, const std::function<bool(const std::string&)>& where);

  // All holders from before the cold start with this failure have stopped, and the data is sound.
  void cold_start_recovered(const std::string& lockspace, base::SessionId failure);

  // Daemons. `until`: the true time at which the longest duration ends that a daemon handed out to
  // this session, whether or not the client knows it.
  void lease_promised(TrueTime at, base::SessionId session, TrueTime until);

  // A daemon stopped, or its machine did.
  void somebody_failed();

  // A daemon begins with the table that an earlier daemon of its node has saved.
  void restored(const base::Processor& by, const base::Processor& predecessor);

  // From here on nothing goes wrong that daemons and clients would not have to bear.
  void undisturbed(TrueTime at);

  // A slow write ends at this time. If it reserves fencing tokens, all replies wait for it.
  void disk_is_slow_until(TrueTime at);

  // For longer than any wait nothing went wrong, one epoch was active, and all clients could talk:
  // whoever waits now will wait for ever.
  void settled(TrueTime at);

  // A configuration was delivered at a daemon.
  void installed(TrueTime at, const base::Processor& by, const evs::Configuration& configuration);

  // A daemon sends GRANTED to a client, with some of its lease left or not. How much of it that
  // client can use depends on its own last stamp, and is for lease_promised to say.
  void told(TrueTime at, const base::Processor& by, dlm::LockName lock, bool lease_live);

  // ACTIVATE was delivered, in a configuration of this kind.
  void activated(TrueTime at, const base::Processor& by, evs::ConfigurationKind kind,
                 const Activation& activation);

  void applied(const Applied& applied);

  // A listener receives the order as it is found. Add it before the first report.
  void add_listener(OrderListener* listener);

  // Whether this replica is in a regular configuration of an active epoch.
  bool is_active(const base::Processor& replica) const;

  bool violated() const;

  // To be called once, at the end.
  std::vector<Violation> finish();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sim
