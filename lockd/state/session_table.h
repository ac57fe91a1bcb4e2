// The sessions as all replicas know them, with their reply caches and the highest OPEN of each
// daemon. It owns look-up, limits, digest and bytes; what the ordered commands do to sessions is
// lockd/state/state.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/steps.h"
#include "base/time.h"
#include "dlm/mode.h"
#include "dlm/table.h"
#include "lockd/state/command.h"

namespace lockd {

// What becomes of a request. Those from `no_such_lock` on are refusals that changed nothing.
enum class Status : std::uint8_t {
  granted,  // With token and mode.
  queued,  // Waits; told again when granted. Its cached reply becomes `granted` or `cancelled` with
           // it.
  busy,    // A try that can not be granted now, also while the table is cold.
  released,
  cancelled,
  no_such_lock,       // The session has no lock of this name.
  wrong_token,        // It has, but granted with another token.
  still_waiting,      // A RELEASE of a request that waits: CANCEL it.
  already_granted,    // A CANCEL that came too late, with token and mode.
  too_many_locks,     // Of this session, or of the table.
  too_many_requests,  // Without an acknowledgement; send it again when earlier ones are
                      // acknowledged.
  already_answered,   // At or below the acknowledged mark.
  stale_generation,   // The session has been attached anew since.
  not_attached,       // Orphaned: RESUME first, then send it again.
  session_lost,       // Ended or never known; for ever.
  timed_out,          // Its patience was at an end.
  deadlock,           // To wait for it would be to wait for itself.
  in_progress,        // The lock waits or converts.
  invalid,            // Flags that do not go together, or parts that are none.
  done,
  not_found,
  exists,
  not_permitted,

  // Of barriers.
  arrived,   // Waits there: BarrierEnded follows, if the session lives to see it.
  too_late,  // A withdrawal: BarrierEnded came before.
  different,
  in_use,
  not_open,
  not_member,
  already_arrived,
  inside,
  full,
  too_many_arrivals,  // Or barriers, or bytes: a limit of the barrier table.

  // Of requests that have begun or ended minimum holds.
  storing,     // It becomes `done` when a majority has stored the change.
  not_stored,  // That took too long. A hold that the request has begun is removed again.
};
constexpr Status kLastStatus = Status::not_stored;

// The outcome of a request, kept until it is acknowledged.
struct Reply {
  RequestId request{};
  Status status{};
  dlm::Mode mode{};
  Token token{};
  dlm::GrantNotes notes = 0;
  std::optional<dlm::ValueBlock> value{};

  friend bool operator==(const Reply&, const Reply&) = default;
};

std::uint64_t reply_digest(SessionId session, const Reply& reply);
void write_reply(base::ByteWriter& out, const Reply& reply);
Reply read_reply(base::ByteReader& in);

struct Attached {
  friend bool operator==(const Attached&, const Attached&) = default;
};

constexpr Generation kFirstGeneration{1};

// Nobody serves it; its locks stay until RESUME, CLOSE or the EXPIRE of its mark.
struct Orphaned {
  RingId ring;
  bool absent = false;  // Its node has left the ring, so other requests pass its own.

  friend bool operator==(const Orphaned&, const Orphaned&) = default;
};

// Ended for ever; only what PURGE has not freed yet keeps it here.
struct Dead {
  dlm::Ending how{};

  friend bool operator==(const Dead&, const Dead&) = default;
};

// Its process has ended, and left persistent locks behind: they stay until they are adopted or
// dropped, or its node departs.
struct Bequeathed {
  friend bool operator==(const Bequeathed&, const Bequeathed&) = default;
};

// A forced leave has ended it. Its locks wait like those of an orphan, but nobody resumes it
// [safety rule 72].
struct BequeathedOrphan {
  RingId ring;
  friend bool operator==(const BequeathedOrphan&, const BequeathedOrphan&) = default;
};

// A closed session waits in this state when its node departs. It keeps
// its orphan locks if the node returns before the EXPIRE [safety rule 85].
struct AwaitsNode {
  RingId ring;
  friend bool operator==(const AwaitsNode&, const AwaitsNode&) = default;
};

// An open HTTP session. It always waits for the EXPIRE of its mark, and each renewal gives it a new
// one [safety rule 95].
struct Unattached {
  friend bool operator==(const Unattached&, const Unattached&) = default;
};

// An HTTP session counts towards the limits of the node that opened it. With this incarnation in
// Session::at, the departures and returns of that node's daemons do not affect it.
constexpr base::Incarnation kNoDaemon{~std::uint64_t{0}};

// A failure, which owns retained locks and also has no daemon [safety rule 101].
struct Failed {
  bool waits = false;  // It waits for the EXPIRE of its mark [safety rule 103].

  friend bool operator==(const Failed&, const Failed&) = default;
};

// No OPEN creates the sessions of these kinds. Their numbers identify them even while their last
// locks are being freed. An HTTP session differs from a program's first session by kNoDaemon.
constexpr OpenNumber kNumberOfCaches{0};
constexpr OpenNumber kNumberOfHttpSessions{1};
constexpr OpenNumber kNumberOfFailures{~std::uint64_t{0}};

using Standing = std::variant<Attached, Orphaned, Dead, Bequeathed, BequeathedOrphan, AwaitsNode,
                              Unattached, Failed>;

// The administrator who has revoked a session.
struct Revocation {
  base::NodeId node{};
  std::uint32_t uid = 0;
};

struct LeaseState {
  base::Duration length{0};  // S in docs/internals/safety.md.
  bool chosen = false;       // The program has asked for more than its node's lease.
  std::optional<Revocation> revoked{};
};

// Where the program of a session runs [safety rule 129].
struct Host {
  MachineId machine = 0;  // It is 0 if the machine is not known.
  std::uint64_t boot = 0;
  bool is_remote = false;  // The machine will never be known.

  friend bool operator==(const Host&, const Host&) = default;
};

// The kind of a session never changes, whatever its standing.
enum class SessionKind : std::uint8_t {
  program,  // A program on a node or behind an agent has opened it.
  cache,    // It is a daemon's own, and its locks are those that are cached at that node.
  http,     // An HTTP client has opened it [safety rule 95].
  failure,  // It owns retained locks [safety rule 101].
};

struct Session {
  SessionId id{};
  Secret secret;
  Instance instance;

  // The daemon that serves it, or did last, and the how-many-eth attachment that is.
  Processor at;
  Generation generation{};
  Standing standing;

  // The OPEN that made it.
  Processor opened_by;
  OpenNumber number{};

  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::uint32_t pid = 0;
  std::string program;
  std::vector<std::uint32_t> groups;  // The user's other ones.

  LeaseState lease_state;
  Host host;

  // No request at or below it is ever executed (again).
  RequestId acknowledged{};

  // By request, all above `acknowledged`.
  std::vector<Reply> replies;

  // Of everything before `acknowledged`: of the session table, which keeps it.
  std::uint64_t digest = 0;

  bool attached() const { return std::holds_alternative<Attached>(standing); }
  bool unattached() const { return std::holds_alternative<Unattached>(standing); }
  bool orphaned() const { return ring_of_orphan() != nullptr; }
  bool dead() const { return std::holds_alternative<Dead>(standing); }
  bool absent() const {
    const auto* orphan = std::get_if<Orphaned>(&standing);
    return orphan != nullptr && orphan->absent;
  }
  bool has_lost_client() const { return orphaned() || dead(); }
  bool bequeathed() const { return std::holds_alternative<Bequeathed>(standing); }
  bool awaits_node() const { return std::holds_alternative<AwaitsNode>(standing); }
  bool failed() const { return std::holds_alternative<Failed>(standing); }
  bool has_daemon() const { return at.incarnation != kNoDaemon; }

  SessionKind kind() const {
    if (number == kNumberOfCaches) return SessionKind::cache;
    if (number == kNumberOfFailures) return SessionKind::failure;
    return has_daemon() ? SessionKind::program : SessionKind::http;
  }

  // Whether a client has opened it, and may rely on its locks.
  bool is_of_client() const;

  // The name of its agent or HTTP caller. It is empty for a program that runs on a node.
  std::string_view agent() const;

  // Whether it has ended in a way that turns its persistent locks into orphans.
  bool leaves_orphans() const {
    return bequeathed() || awaits_node() || standing == Standing(Dead{dlm::Ending::closed});
  }

  // Nobody speaks for it any more, or ever will.
  bool ended() const {
    return dead() || bequeathed() || awaits_node() || failed() ||
           std::holds_alternative<BequeathedOrphan>(standing);
  }

  // The ring that its node was missed in. Null if nobody waits for it.
  const RingId* ring_of_orphan() const;

  // The name of its wait, if it has one.
  std::optional<Mark> mark() const;

  bool is_in(std::uint32_t group) const;
  bool may_speak_for(std::uint32_t user) const { return uid == user || uid == 0; }

  // What is remembered of a request, if it is.
  const Reply* reply(RequestId request) const;
};

struct SessionLimits {
  std::size_t sessions_max = 131'072;
  std::size_t sessions_per_user_max =
      256;                         // Of one uid at one node: uids of machines are unrelated.
  std::size_t daemons_max = 1024;  // Nodes that ever opened a session.

  // How far the number of a request may be above the acknowledged mark, and so the length of a
  // reply cache. Clients stay within it: liblock/protocol/messages.h, kRequestWindow.
  std::uint64_t unacknowledged_max = 1024;
};

// Daemons have houses beyond the limit of sessions: so many, also of earlier lives.
constexpr std::size_t kHousesMax = 8192;

class SessionTable {
 public:
  using ByUser = std::map<std::pair<base::NodeId, std::uint32_t>, std::set<SessionId>>;

  explicit SessionTable(const SessionLimits& limits) : limits_(limits) {}

  const Session* find(SessionId id) const;
  const Session* find_opened(const Processor& by, OpenNumber number) const;
  OpenNumber highest_open(const Processor& by) const;

  // The session, unless it has ended or has another generation.
  const Session* living(SessionId id, Generation generation) const;

  // In the order of ids.
  const std::map<SessionId, Session>& sessions() const { return sessions_; }
  const std::set<SessionId>& orphans() const { return orphans_; }
  const std::set<SessionId>& dead() const { return dead_; }
  const std::set<SessionId>& absent() const { return absent_; }
  const ByUser& dead_per_user() const { return dead_per_user_; }
  const ByUser& failures_per_user() const { return failures_per_user_; }
  const std::set<SessionId>& bequeathed() const { return bequeathed_; }
  const std::set<SessionId>& awaiting_node() const { return awaiting_node_; }

  // The sessions that this daemon serves or served last, sorted.
  std::vector<SessionId> served_by(const Processor& at) const;

  // The same for all daemons of a node, sorted by daemon.
  std::vector<SessionId> served_at(base::NodeId node) const;

  // The house that this daemon has; none if it is an orphan, or ended.
  std::optional<SessionId> house_of(const Processor& daemon) const;

  // Of all lives of all daemons.
  const std::set<SessionId>& houses() const { return houses_; }

  // Without the houses and the failures.
  std::size_t of_clients() const { return sessions_.size() - houses_.size() - failures_; }

  // Those of a user at a node; uids of machines are unrelated.
  const std::set<SessionId>& of_user(base::NodeId node, std::uint32_t uid) const;
  const std::set<SessionId>& failures_of_user(base::NodeId node, std::uint32_t uid) const;

  // Returns whether any orphan remains that the daemon `at` served last. It ignores sessions that
  // were orphaned in the ring `except`, and sessions that chose their lease.
  bool has_orphans_of(const Processor& at,
                      const std::optional<RingId>& except = std::nullopt) const;

  // The orphaned and dead sessions that the daemon served last, and that chose their lease.
  const std::set<SessionId>& left_with_chosen_lease(const Processor& at) const;

  // The longest lease of any session, or zero.
  base::Duration longest_lease() const;

  // Notes the number of an OPEN. False if there are too many daemons to note one of another.
  bool count_open(const Processor& by, OpenNumber number);

  // Changes. The sessions named must be known, and not dead except for the last three: CHECK.
  void add(Session session);
  void attach(SessionId id, const Processor& at, Generation generation);
  void raise_generation(SessionId id);
  void end_wait_of_failure(SessionId id);
  void restart_wait_of_failure(SessionId id, base::Duration lease);
  void orphan(SessionId id, const RingId& ring, bool absent = false);
  void evict(SessionId id, const RingId& ring);  // An orphan keeps the mark that it has.
  void kill(SessionId id, dlm::Ending how);
  void kill_again(SessionId id, dlm::Ending how);  // Dead, with another end for what it has left.
  void bequeath(SessionId id);
  void remove(SessionId id);

  // Assigns a session that leaves orphans to this daemon.
  void move_closed(SessionId id, const Processor& at, const Standing& standing);

  // The session may be dead.
  void set_lease_state(SessionId id, const LeaseState& lease_state);
  void set_host(SessionId id, const Host& host);
  void set_program(SessionId id, const std::string& program);

  // Raises the acknowledged mark and forgets the replies up to it.
  void acknowledge(SessionId id, RequestId up_to);

  // Keeps a reply, in place of one to the same request.
  void remember(SessionId id, const Reply& reply);

  // Equal tables have equal digests, by whatever way they came about.
  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid,
  // exceed the limits or contradict each other.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

  // The lease states and the hosts are separate parts of the image.
  [[nodiscard]] base::Steps write_lease_states(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_lease_states(base::ByteReader& in);
  [[nodiscard]] base::Steps write_hosts(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_hosts(base::ByteReader& in);

 private:
  struct Daemon {
    base::Incarnation incarnation{};
    OpenNumber highest{};
  };

  // Lets `change` have the session, and sees to the digest and to the indices.
  template <typename Change>
  void edit(SessionId id, Change change);

  void forget_replies(Session& session);
  void enter(Session& session);
  void withdraw(const Session& session);

  SessionLimits limits_;
  std::map<SessionId, Session> sessions_;
  std::map<base::NodeId, Daemon> daemons_;
  std::uint64_t digest_ = 0;

  // Indices, rebuilt from the above.
  std::set<SessionId> orphans_;
  std::set<SessionId> dead_;
  std::set<SessionId> absent_;
  std::set<SessionId> bequeathed_;
  std::set<SessionId> awaiting_node_;
  std::set<SessionId> houses_;
  std::map<Processor, std::set<SessionId>> by_daemon_;  // Without the sessions that have none.
  std::set<std::tuple<Processor, OpenNumber, SessionId>> opened_;
  ByUser per_user_;
  ByUser failures_per_user_;
  ByUser dead_per_user_;
  std::size_t failures_ = 0;
  std::map<Processor, std::map<RingId, std::size_t>> orphans_by_ring_;
  std::map<Processor, std::set<SessionId>> left_with_chosen_lease_;
  std::map<base::Duration, std::size_t> counts_by_lease_;
};

}  // namespace lockd
