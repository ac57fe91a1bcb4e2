// The replicated state machine of lockd: it owns the tables, applies the commands on sessions and
// locks, and passes all others to the classes of lockd/state/rules.h. Every replica applies the
// same commands in the same order and has the same state; nothing here reads a clock, a local limit
// or a random number. It decides what a command does, never when one is sent, applied or told: that
// is lockd/replica/replica.h (docs/internals/safety.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "barrier/table.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/steps.h"
#include "base/time.h"
#include "dlm/table.h"
#include "lockd/members/membership.h"
#include "lockd/state/command.h"
#include "lockd/state/effects.h"
#include "lockd/state/failures.h"
#include "lockd/state/group_copies.h"
#include "lockd/state/hold_storage.h"
#include "lockd/state/http_sessions.h"
#include "lockd/state/lease_terms.h"
#include "lockd/state/lockspace_table.h"
#include "lockd/state/machines.h"
#include "lockd/state/minimum_holds.h"
#include "lockd/state/node_boots.h"
#include "lockd/state/session_table.h"
#include "lockd/state/state_core.h"
#include "lockd/state/stored_results.h"
#include "lockd/state/work.h"

namespace lockd {

// A member that is gone from the epoch's chain, and the last active ring that it was in
// [safety rule 24].
struct Departure {
  Processor processor;
  RingId ring;

  friend bool operator==(const Departure&, const Departure&) = default;
};

// Each member does these looks for each command, and what is left the daemon of who waits does
// alone: a user with long chains of waits is to cost the others little.
inline constexpr std::size_t kLooksForCommand = 250;

// Part of what all replicas must agree upon: not configuration. Tests use smaller ones.
struct StateLimits {
  SessionLimits sessions;
  dlm::Limits locks;
  LockspaceLimits lockspaces;
  barrier::Limits barriers;

  // About how many effects on locks one command may have by freeing those of an ended session.
  // It also limits the grants and notifications that follow from one command.
  std::size_t purge_step = 512;

  // How many places in queues and holders the search for deadlocks may look at for one command.
  std::size_t looks = kLooksForCommand;

  // The same for equal limits, for members to compare.
  std::uint64_t fingerprint() const;
};

// While the table is cold, each resource that is asked for is held exclusively by nobody, so that
// the requests queue as ever; only NL, which excludes nothing, is granted beside it. Session ids
// come from the token counter, which begins above 0.
inline constexpr SessionId kNobody{0};

struct StateCounts {
  std::size_t sessions = 0;
  std::size_t orphans = 0;
  std::size_t dead = 0;
  std::size_t resources = 0;
  std::size_t locks = 0;
  std::size_t waiting = 0;  // Of the locks.
  std::size_t barriers = 0;
  std::size_t outcomes = 0;  // Of barriers, kept for somebody.
  std::size_t rights = 0;    // Of nodes: no locks of anybody.

  friend bool operator==(const StateCounts&, const StateCounts&) = default;
};

// A deadlock that was ended, and who was in it: its sessions may have ended since.
struct SeenDeadlock {
  dlm::Deadlock deadlock;
  std::map<SessionId, Session> parties;  // Without their replies.
};

// What these ended sessions have left in these lockspaces is being freed.
using PendingDrops = std::set<std::pair<SessionId, std::string>>;

class State final : private StateCore {
 public:
  // It has no members and no leases until begin_membership() and set_lease_terms().
  explicit State(const StateLimits& limits = {});

  // Applies a command that evs delivered from `origin`; what follows is appended to `effects`. The
  // caller has dropped commands that were numbered in another ring than command.ring, or before its
  // ACTIVATE [safety rule 49].
  void apply(Processor origin, const Command& command, Effects& effects);

  // Does the same for a NodePresent, which can visit all sessions [safety rule 145].
  [[nodiscard]] base::Steps apply_presence(Processor origin, const Command& command,
                                           Effects& effects);

  // At ACTIVATE, and nowhere else: the sessions attached to these processors become orphans
  // [safety rule 24]. Sessions of others stay as they are. `ring` is that of the ACTIVATE. Other
  // requests pass those of the sessions on the `absent` nodes.
  [[nodiscard]] base::Steps apply_departures(RingId ring, std::span<const Departure> departures,
                                             Effects& effects,
                                             std::span<const base::NodeId> absent = {});

  // At an ACTIVATE without a donor: drops everything and starts empty and cold, the flag naming the
  // ring. Nothing is granted until COLD_END(ring) [safety rules 51, 52].
  void start_cold(RingId ring, std::uint64_t token_base, base::Duration cold_lease);

  // At each ACTIVATE: the epoch's member set, and who reads which formats.
  void begin_membership(const MemberSet& set,
                        std::span<const std::pair<base::NodeId, Format>> reads);

  // At an ACTIVATE without a table in memory, after begin_membership(): the minimum holds, or their
  // times, are to be read from the members' disks [safety rule 148].
  void begin_restoring_holds() { hold_storage_.set_restoring(has(base::feature::stored_holds)); }

  // At an ACTIVATE with a donor: no token below `base` is drawn any more.
  void raise_token_base(std::uint64_t base) override { locks_.raise_token_base(base); }

  // At each ACTIVATE, after its departures.
  void set_lease_terms(const LeaseTerms& terms) { terms_ = terms; }

  // The session in whose name this daemon has its rights, if it has any, and what it may not grant
  // under them to this user: locks that the order would refuse.
  std::optional<SessionId> house_of(const Processor& daemon) const {
    return sessions_.house_of(daemon);
  }
  const std::set<SessionId>& houses() const { return sessions_.houses(); }
  bool lets_hold(SessionId session, const std::string& lockspace, std::size_t more) const;

  // May be dead.
  const Session* find(SessionId id) const { return sessions_.find(id); }

  // The open HTTP session with this id, secret and caller, or null. It may be revoked.
  const Session* find_http(const HttpCredentials& credentials) const;
  const HttpSessions& http_sessions() const { return http_; }

  // The session that this OPEN made; none if it made none, or its session has ended.
  const Session* find_opened(const Processor& by, OpenNumber number) const;

  // The highest OPEN of this daemon that was applied, whatever its outcome; 0 if none was.
  OpenNumber highest_open(const Processor& by) const { return sessions_.highest_open(by); }

  // The marks of all orphans, sorted.
  std::vector<Mark> orphans() const;

  // The orphan that a process of this node and user would adopt on a resource, or why there is
  // none.
  base::Result<dlm::LockName, Status> find_orphan(base::NodeId node, std::uint32_t uid,
                                                  const dlm::ResourceName& name,
                                                  dlm::Mode mode) const;

  // True while the orphan of exactly this mark waits.
  bool waits(const Mark& mark) const;

  // One lock of a session, granted or waiting, or at most `most` of them, waiting ones first. The
  // names are borrowed until the next change.
  std::optional<dlm::LockView> find_lock(SessionId session, RequestId request) const {
    return locks_.find({session, request});
  }
  std::vector<dlm::LockView> locks_of(SessionId session, std::size_t most) const {
    return locks_.locks_of(session, most);
  }

  // True while there is something left to free, or a postponed scan of a queue: somebody must order
  // PURGE, again and again, also on an idle ring [safety rule 59].
  bool purge_pending() const;

  // The ring that made the table cold, while it is.
  std::optional<RingId> cold() const { return cold_; }

  // It is never null.
  const LeaseTerms* lease_terms() const { return &terms_; }

  // No lease that may be running, or that can begin in this epoch, is longer.
  base::Duration longest_lease() const;

  // The longest lease that may have been promised for locks that a cold table does not know.
  base::Duration cold_lease() const { return cold_lease_; }

  // The lease that every wait for this session, or for a new one at this node, must outlast.
  base::Duration lease_of(const Session& session) const { return session.lease_state.length; }
  base::Duration lease_at(base::NodeId node) const { return terms_.lease_of(node); }

  // No token below it is drawn any more: what an EXCHANGE reports of a donor's counter.
  std::uint64_t next_token() const { return locks_.next_token(); }
  StateCounts counts() const;

  // It is never null.
  const Membership* membership() const { return &membership_; }

  Format format() const { return membership_.in_force->format; }
  bool has(const Feature& feature) const { return format() >= feature.format; }

  const StateLimits& limits() const { return limits_; }

  // In the order of ids.
  const std::map<SessionId, Session>& sessions() const { return sessions_.sessions(); }

  // How many sessions this user may have at one node. A machine outside the ring is one user, and
  // has as many as kUsersOfAgent.
  std::size_t sessions_per_user(std::uint32_t uid = 0) const;

  // Whether the user has room for so many more locks, and for one more session.
  bool lets_lock(const Session& session, std::size_t more) const;
  bool lets_open(base::NodeId node, std::uint32_t uid) const;

  // Who is not to be granted what, whoever holds it.
  std::optional<Status> refusal(const Session& session, const std::string& lockspace) const;

  // Whether a process of this node and user runs on the machine that the session ran on.
  bool is_on_machine_of(const Session& owner, base::NodeId node, std::uint32_t uid) const;

  const SessionTable& session_table() const { return sessions_; }

  const NodeBoots& boots() const { return boots_; }
  const Machines& machines() const { return machines_; }

  // Whether fencing the session's node stops its program [safety rule 130].
  bool is_on_recorded_machine(const Session& session) const;

  const LockspaceTable& lockspaces() const { return lockspaces_; }

  // Returns the session of a barrier's participant, which can be an arrival of an HTTP session.
  const Session* find_participant(SessionId participant) const;

  // Returns the text that describes the holder of a lock. A candidate has its value as the label.
  std::string program_of(const Session& session, RequestId lock) const;

  const barrier::Table& barriers() const { return barriers_; }

  const MinimumHolds& minimum_holds() const { return holds_; }
  const HoldStorage& hold_storage() const { return hold_storage_; }

  // The set that the next epoch may have, or null [safety rule 150].
  MemberSetPtr next_members() const {
    return hold_storage_.allows_change(membership_) ? membership_.wanted : nullptr;
  }

  const GroupCopies& group_copies() const { return copies_; }

  const StoredResults& stored_results() const { return results_; }

  // The marks of the retaining lockspaces. A mark is in effect once its lockspace has no cached
  // locks [safety rule 100].
  std::span<const base::RetainingLockspace> retaining() const;
  const base::RetainingLockspace* find_retaining(base::Bytes lockspace) const;
  bool is_in_retaining_lockspace(dlm::LockName name) const;
  bool has_cached_locks_in(const std::string& lockspace) const;

  // The failure must exist.
  base::FailureStage stage_of(SessionId id) const;
  const Failures& failures() const { return failures_; }

  // The failure that keeps this lockspace closed after a cold start, if there is one.
  std::optional<SessionId> cold_failure_of(base::Bytes lockspace) const;

  // Whether the user of this session has room for another failure.
  bool lets_fail(const Session& session) const;

  bool is_present(base::NodeId node) const { return boots_.is_present(node); }

  // The last that were found here, newest last: for people. Not part of the state: who has loaded a
  // snapshot knows those that came after.
  const std::deque<SeenDeadlock>& deadlocks() const { return deadlocks_; }

  // For reading resources and queues. While the table is cold, and until PURGE has ended it,
  // session 0 is shown to hold what was asked for: that is nobody.
  const dlm::Table& locks() const { return locks_; }

  // What the last command did to locks; for observers.
  const dlm::Effects& changes() const { return changes_; }

  // The work of the last apply() or apply_departures(): the number of records that it visited. A
  // command whose work exceeds work_bound() is a bug (lock-table.md, "Work of one command").
  std::uint64_t work() const { return last_work_.total(); }
  std::uint64_t work_bound() const;

  // Whether somebody watches, and so wants to know by name what the last command has removed.
  void set_watched(bool watched);
  const std::vector<dlm::Gone>& locks_gone() const { return locks_gone_; }
  const std::vector<Session>& sessions_gone() const { return sessions_gone_; }

  // Equal states have equal digests; kept up to date, so it costs nothing to ask.
  std::uint64_t digest() const;

  // The image of the state, written and read in steps: lockd/state/image_writer.h,
  // lockd/state/image_loader.h.
  class Writer;
  class Loader;

  void shed_memory() { locks_.shed_memory(); }

  // The image in one go; reading it back gives an equal digest and equal behaviour ever after.
  void serialize(base::Buffer& out) const;
  static std::optional<State> deserialize(base::Bytes bytes, const StateLimits& limits = {});

 private:
  // All rules but those of sessions and locks: lockd/state/rules.h.
  class Rules;

  // The operations of StateCore, which documents them.
  bool admit(const Step& step, const Request& request) override;
  void answer(const Step& step, const Request& request, Status status) override;
  void answer_with_changes(const Step& step, const Request& request, std::size_t outcomes) override;
  void revise_reply(const Session& session, const Reply& reply) override;
  SessionId add_session(Session session) override;
  std::optional<SessionId> ensure_house(const Processor& daemon) override;
  void end_session(const Session& session, SessionEnded::Reason reason, dlm::Ending how,
                   Effects& effects) override;
  void close_session(const Session& session, Close::Cause cause, Effects& effects) override;
  void evict(const Step& step, const Session& session) override;
  void drop_all(const Session& session, Effects& effects) override;
  Status acquire_new(const Session& session, dlm::Acquire acquire) override;
  void settle(std::size_t first, Effects& effects) override;
  bool reserve_while_cold(const dlm::ResourceName& name) override;
  void on(const Step& step, const Purge& purge) override;
  void drop_wanted_members() override;

  // These enclose each command, and the departures of an ACTIVATE.
  void begin_step();
  void end_step();
  bool has_locks_to_free() const;

  // Sessions: state.cc.
  void on(const Step& step, const Open& open);
  void on(const Step& step, const Resume& resume);
  void on(const Step& step, const Detached& detached);
  void on(const Step& step, const Close& close);
  void on(const Step& step, const OnlyBackground& notice);
  void on(const Step& step, const Expire& expire);
  void on(const Step& step, const ColdEnd& end);
  void on(const Step& step, const ChangeMembers& change);

  Step begin_command(Processor origin, const Command& command, Effects& effects);
  void end_command(Effects& effects);
  base::Steps without_query_work(base::Steps steps);
  base::Steps depart(std::span<const Departure> departures, Effects& effects,
                     std::span<const base::NodeId> absent);
  void orphan_at_departure(SessionId id, const Departure& departure, bool is_absent,
                           Effects& effects);
  Opened open_session(const Step& step, const Open& open);
  Resumed::Outcome resume_session(const Step& step, const Resume& resume);

  // Frees locks of an ended session, which is forgotten with the last, or those that nobody holds.
  // The number of changes, at least 1.
  std::size_t free_some(SessionId id, std::size_t budget, Effects& effects);

  // Locks: locks.cc.
  void on(const Step& step, const Acquire& acquire);
  void on(const Step& step, const AcquireAll& all);
  void on(const Step& step, const Convert& convert);
  void on(const Step& step, const Release& release);
  void on(const Step& step, const Cancel& cancel);
  void on(const Step& step, const TimeOut& time_out);
  void on(const Step& step, const EndDeadlock& end);

  // Rights of nodes: rights.cc.
  void on(const Step& step, const Publish& publish);
  void strand_rights(SessionId house, Effects& effects);

  // After a cold start, makes sure that a request for this resource will wait. Returns the refusal
  // if the request cannot wait, or if its user has too many failures.
  std::optional<Status> hold_back(const Session& session, const dlm::ResourceName& name,
                                  dlm::LockFlags flags, bool recovers);

  // Remembers and tells the reply.
  void answer(const Step& step, const Request& request, const Reply& reply);

  // Records how a queued request for `lock` has ended, so that a retry gets the same result.
  void store_result(const Session& session, RequestId lock, const Reply& result);

  void settle_one(const Session& session, const dlm::Effect& change, Effects& effects);
  void tell_deadlocks(Effects& effects);

  void set_membership(Membership membership);

  base::Steps write_head(std::deque<base::Buffer>& pieces) const;

  StateLimits limits_;
  dlm::Table locks_;
  SessionTable sessions_;
  LockspaceTable lockspaces_;
  barrier::Table barriers_;
  MinimumHolds holds_;
  HoldStorage hold_storage_;
  StoredResults results_;
  HttpSessions http_;
  NodeBoots boots_;
  Machines machines_;
  Failures failures_;
  GroupCopies copies_;
  PendingDrops drops_;
  std::optional<RingId> cold_;

  base::Duration cold_lease_{0};  // It is zero once the cold start is over.
  LeaseTerms terms_;
  Membership membership_;
  std::uint64_t membership_digest_ = 0;  // Of it, since it is long and seldom changes.

  // What the current command has changed in the lock table.
  dlm::Effects changes_;
  std::uint32_t second_ = 0;  // The wall clock of its sender.
  RingId ring_;               // The ring that has ordered it.

  // Queries between two commands count into work_ too, so the result is kept apart.
  mutable CommandWork work_;
  CommandWork last_work_;

  std::deque<SeenDeadlock> deadlocks_;

  // While it is watched, of the current command.
  bool watched_ = false;
  std::vector<dlm::Gone> locks_gone_;
  std::vector<Session> sessions_gone_;
};

}  // namespace lockd
