// The parts of the judge of locks: what clients believe (lock_beliefs.cc), which epochs follow each
// other (lock_epochs.cc), what was done in the one order (lock_order.cc, lock_queues.cc,
// lock_values.cc), and what lockspaces are told (lock_spaces.cc).
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tests/sim/lock_checker.h"

namespace sim {

using base::Processor;
using base::Range;
using base::RingId;
using base::SessionId;
using base::Token;
using dlm::GrantNotes;
using dlm::LockFlags;
using dlm::LockName;
using dlm::Mode;
using dlm::Owner;
using dlm::RequestId;
using dlm::ValueBlock;
using evs::ConfigurationKind;

constexpr TrueTime kNever = TrueTime::min();
constexpr std::size_t kModes = 6;

std::size_t number(Mode mode);

// Written again from the definition of the modes: the judge does not borrow the rule from the
// accused.
bool conflict(std::size_t a, std::size_t b);
Range common_part(const Range& a, const Range& b);
bool overlap(const Range& a, const Range& b);
std::string_view mode_name(std::size_t mode);

std::string text(LockName lock);
std::string text(SessionId session);
std::string text(Token token);
std::string text(Mode mode);
std::string text(TrueTime at);
std::string text(const OrderedPlace& place);

inline std::uint64_t combine(std::uint64_t hash, std::uint64_t v) {
  hash = (hash ^ v) * 0x9e3779b97f4a7c15u;
  return hash ^ (hash >> 29);
}

struct LockHash {
  std::size_t operator()(LockName lock) const {
    return combine(combine(1, base::value(lock.session)), base::value(lock.acquired_by));
  }
};

struct PlaceHash {
  std::size_t operator()(const OrderedPlace& place) const {
    return combine(combine(combine(place.epoch, place.ring.nonce), place.sequence), place.index);
  }
};

template <typename T>
bool erase(std::vector<T>& from, const T& what) {
  const auto at = std::find(from.begin(), from.end(), what);
  if (at == from.end()) return false;
  *at = from.back();
  from.pop_back();
  return true;
}

template <typename Container, typename T>
bool contains(const Container& in, const T& what) {
  return std::find(in.begin(), in.end(), what) != in.end();
}

// What replicas at one place must agree on.
struct Outcome {
  std::uint64_t command = 0;
  std::uint64_t state = 0;
  std::uint64_t effects = 0;

  friend bool operator==(const Outcome&, const Outcome&) = default;
};

Outcome outcome_of(const Applied& applied);

class LockChecker::Impl {
 public:
  Impl(std::size_t nodes, bool clocks_hold, TrueTime margin)
      : nodes_(nodes), clocks_hold_(clocks_hold), margin_(margin) {}

  void client_asks(LockName name, const Asked& asked);
  Mode asked_mode(LockName name) { return locks_[name].mode; }
  void client_granted(TrueTime at, LockName name, const Told& told);
  void client_releases(LockName name, LockFlags flags, const std::optional<ValueBlock>& value);
  void client_converts(LockName name, const AskedConversion& asked);
  void client_converted(TrueTime at, LockName name, RequestId operation, const Told& told);
  void client_not_converted(TrueTime at, LockName name, RequestId operation, const Told& told);
  void client_blocks(TrueTime at, LockName name, Token token, Mode mode, const Range& range);
  void client_operates(std::uint64_t client, RequestId operation);
  void client_answered(TrueTime at, std::uint64_t client, RequestId operation);
  void client_gone(std::uint64_t client);
  void client_told_of(TrueTime at, SessionId session, const LockspaceSeen& seen);
  void client_ended(LockName name);
  void client_released(TrueTime at, LockName name);
  void client_not_released(TrueTime at, LockName name);
  void client_lost(TrueTime at, LockName name);
  void client_refused(TrueTime at, LockName request, const ToldFailure& told);
  void client_keeps(LockName name, RequestId operation, TrueTime until);
  void client_kept(TrueTime at, LockName request);
  void client_closed(SessionId id);
  void client_hangs_up(SessionId id) { sessions_[id].hung_up = true; }
  void client_deadline(TrueTime at, SessionId id, TrueTime until);
  void client_deadline(TrueTime at, LockName name, TrueTime until);
  void client_sets_timer(TrueTime at, TrueTime wakes, TrueTime deadline);
  void client_uses(TrueTime at, LockName name);
  void access(TrueTime at, std::string_view resource, LockName name, Mode mode, Token token,
              bool accepted);
  void end_use(TrueTime at, LockName name, LockFlags flags);
  void end_uses_of(TrueTime at, SessionId id, bool died);
  void mark_in_effect(TrueTime at, const base::RetainingLockspace& mark);
  void machine_fenced(const std::string& machine);
  void machine_detached(const std::string& machine);
  void work_ended(SessionId session, const std::function<bool(const std::string&)>& where);
  void cold_start_recovered(const std::string& lockspace, SessionId failure);
  void lease_promised(SessionId id, TrueTime until);
  void somebody_failed() { somebody_failed_ = true; }
  void restored(const Processor& by, const Processor& predecessor);
  void undisturbed(TrueTime at) { undisturbed_from_ = at; }
  void disk_is_slow_until(TrueTime at) { slow_disk_until_ = std::max(slow_disk_until_, at); }
  void settled(TrueTime at);
  void installed(TrueTime at, const Processor& by, const evs::Configuration& configuration);
  void told(TrueTime at, const Processor& by, LockName name, bool lease_live);
  void activated(TrueTime at, const Processor& by, ConfigurationKind kind,
                 const Activation& activation);
  void applied(const Applied& applied);
  bool is_active(const Processor& replica) const;
  void check_succession();

  std::vector<OrderListener*> listeners;

  std::vector<Violation> violations;

 private:
  struct MarkedValue {
    ValueBlock value{};
    std::optional<bool> marked;
  };

  struct Lock {
    // As its client sees it.
    bool asked = false;
    std::size_t resource = 0;
    Mode mode{};
    LockFlags flags = 0;
    Owner owner{};
    RequestId first{};
    std::size_t parts = 1;
    std::uint16_t slots = 0;
    std::vector<AskedConversion> conversions;
    std::optional<AskedConversion> release;  // Its flags and value.
    unsigned belief = 0;  // Modes, a bit for each: it relies on what all of them exclude.
    Mode told_mode{};
    bool lost = false;
    std::optional<TrueTime> deadline;  // Without one, that of its session counts.
    // The highest tokens that clients had in each mode when this was asked for.
    std::array<Token, kModes> highest_before{};
    bool ok = false;
    TrueTime ok_at{};
    bool over = false;           // Nobody believes in it any more, or ever will.
    std::uint64_t asked_as = 0;  // In the order of what clients ask and give up.
    std::uint64_t over_as = 0;
    Range wanted_range;  // This is the range of its last request or conversion.
    Range believed_range;
    bool recovery = false;
    std::optional<LockName> adopts;
    std::string machine;
    bool released_in_time = false;
    bool fenced = false;  // Its machine has been powered off since the request.

    // As the order has it.
    bool granted = false;
    bool held = false;
    bool gone = false;  // Released or cancelled.
    bool session_had_ended = false;
    bool granted_to_ended = false;  // Its present mode, which nobody was told of.
    std::size_t granted_on = 0;
    Mode granted_mode{};
    Range granted_range;
    Token token{};
    LockFlags ordered_flags = 0;     // Those of the last request or conversion.
    RequestId granted_by{};          // The request or conversion of the last grant.
    std::optional<ValueBlock> read;  // What it was granted with.
    std::optional<Mode> told_of;     // Since the last grant: the highest that it stands against.
    bool demoted = false;            // By a conversion that waits.
    std::vector<std::pair<Mode, Range>> notifications;
    RequestId waits_by{};
    Mode wants{};
    OrderedPlace queued_at;  // By this command it began to wait.
    std::string lockspace;   // Known from its first grant on,
    OrderedPlace held_from;  // which was this command.
    SessionId closed_by{};   // It was asked for while this failure of a cold start existed.

    // A paused client can read its grant after a cold start has replaced the table.
    std::optional<MarkedValue> value_in_old_table;
  };

  // A program has got a lock in a retaining lockspace, and has not given it up in time.
  struct Use {
    bool harmless = false;  // Nothing can read or write under this lock any more.
    bool fenced = false;
    bool repaired = false;
    bool detached = false;
    bool orphan = false;  // The lock is persistent, and its process has exited in time.
    bool purged = false;  // An administrator has dropped that orphan while its node was present.
    LockName retained_as;
    bool aborted = false;
    std::vector<LockName> held_with;  // The program had these in the lockspace when it aborted.
  };

  struct Session {
    TrueTime deadline = kNever;
    TrueTime promised = kNever;
    bool closed = false;   // By its client.
    bool hung_up = false;  // By its client, who has not been promised anything since.
    bool ended = false;    // In the order.
    bool forced = false;   // By a forced leave.
    bool revoked = false;  // In the order.
    std::vector<LockName> believed;
    Processor at;              // Who serves it, or did last,
    OrderedPlace attached_by;  // since this command.
    OrderedPlace ended_by;     // If its end was not that of its node: persistent locks stay.
    std::vector<std::pair<OrderedPlace, Processor>> served;  // By whom, from when on.
    std::optional<std::uint32_t> agent;
    bool keeps_orphans = false;  // It has ended, and its persistent locks have to stay.
    std::optional<OrderedPlace> unreachable;  // Its program hears of no later grant.

    Processor served_before(const OrderedPlace& place) const {
      Processor last;
      for (const auto& [from, daemon] : served) {
        if (from < place) last = daemon;
      }
      return last;
    }
  };

  // How the order ended an acquire or a conversion.
  struct Result {
    dlm::Effect effect;
    std::vector<dlm::DeadlockStep> cycle{};
  };

  struct AskedHold {
    std::size_t resource = 0;
    TrueTime until{};
    bool ordered = false;
  };

  // A node's last command.
  struct Presence {
    std::uint64_t epoch = 0;
    std::uint64_t boot = 0;
  };

  // Its node grants the lock by itself, with the tokens that follow.
  struct Right {
    LockName name;
    Mode mode{};
    Token token{};
    std::size_t on = 0;
    std::uint64_t tokens = 0;
  };

  struct Resource {
    std::string lockspace;
    std::vector<LockName> believers;
    std::array<Token, kModes> highest_ok{};   // That any client had.
    std::vector<Right> rights;                // In the order.
    std::array<Token, kModes> accepted = {};  // Highest token of an accepted access.

    // In the order.
    std::array<std::vector<LockName>, kModes> holders;
    std::deque<LockName> waiting;
    std::deque<LockName> converting;  // Holders too.

    // The value block. Whether it is marked is not known where a cold wait may have marked it, or
    // what frees the lock of a dead writer may or may not have known that its node is gone.
    ValueBlock value{};
    std::optional<bool> marked;
    bool granted_since_cold = false;  // Before that a cold table may make anybody wait.

    // No longer holders in the order, but their clients never said that they had finished.
    std::array<std::vector<LockName>, kModes> ghosts;
  };

  // One that has failed, and is neither a member again nor recovered.
  struct FailedMember {
    std::string lockspace;
    base::NodeId node{};
    std::uint32_t slot = 0;

    friend auto operator<=>(const FailedMember&, const FailedMember&) = default;
  };

  struct Failure {
    OrderedPlace since;
    std::optional<std::uint64_t> boot;  // If the node returns on this boot, it is a member again.
    bool joined_anew = false;
    Processor daemon{};
    OrderedPlace earlier{};  // Another slot of the node had failed here, and was not recovered yet.
  };

  struct Epoch;

  // What a replica did in a transitional configuration, which counts once a later epoch builds on
  // it.
  struct Pending {
    std::shared_ptr<const Applied> applied;
    Epoch* activation = nullptr;  // If not set, this is what was done.
  };

  struct Epoch {
    Activation activation;
    bool in_order = false;  // Known active, or built upon.
    bool known_active = false;
    std::vector<Pending> inherited;
  };

  struct Replica {
    ConfigurationKind kind = ConfigurationKind::transitional;
    RingId configuration;
    const Epoch* epoch = nullptr;  // The last one whose ACTIVATE was delivered here.
    bool active = false;           // In a regular configuration, after its ACTIVATE.

    // By epoch, and so by table: one that was not chosen stays as it is until another is loaded.
    std::map<const Epoch*, std::vector<Pending>> pending;

    std::vector<Processor> predecessors;  // They have passed its table on through a file.
  };

  void report(std::string property, std::string explanation) {
    if (violations.size() < kViolationsMax) {
      violations.push_back({std::move(property), std::move(explanation)});
    }
  }

  std::size_t resource_of(std::string_view name) {
    const auto [at, is_new] = resource_numbers_.try_emplace(std::string(name), resources_.size());
    if (is_new) resources_.emplace_back();
    return at->second;
  }

  TrueTime deadline_of(LockName name) const {
    return locks_.at(name).deadline.value_or(sessions_.at(name.session).deadline);
  }

  // Whether the API's promise still covers the lock, whatever the library has reported since.
  bool believed(LockName name, TrueTime at) const {
    const Lock& lock = locks_.at(name);
    const bool given_up = (lock.over && !lock.lost) || sessions_.at(name.session).closed;
    return lock.ok && !given_up && deadline_of(name) + margin_ >= at;
  }

  // The last moment at which anybody may rely on a lock whose client has not ended it.
  TrueTime possible_until(const Session& session) const {
    if (!session.hung_up) return std::max(session.deadline, session.promised) + margin_;
    return session.believed.empty() ? kNever : session.deadline + margin_;
  }

  static bool excludes(const Lock& a, const Lock& b);
  static bool is_writer(const Lock& lock);
  std::optional<LockName> believer_against(LockName name, TrueTime at);
  void note_token(const Lock& lock, Mode mode, Token token);
  const Right* right_of(Token token) const;
  std::size_t right(const Applied& applied, const OrderedEffect& ordered);
  void compare_told(TrueTime at, LockName name, const Told& told);
  void believe(TrueTime at, LockName name, const Told& told);
  void begin_epoch(TrueTime at, Epoch& epoch);
  void begin_empty();
  void apply_in_order(const Applied& applied);
  void apply_after_cold(const Applied& applied);
  void end_session(const Applied& applied, const OrderedEnd& end);
  void queue(const Applied& applied, const OrderedEffect& ordered, bool converts);
  void refuse(const Applied& applied, const dlm::Effect& effect, bool converts);
  void enter(const Applied& applied, const dlm::Effect& effect);
  std::optional<AskedConversion> asked_conversion(const Lock& lock, RequestId operation) const;
  bool must_wait(const Resource& resource, LockName name, Mode mode, LockFlags flags,
                 std::uint16_t slots) const;

  // Finds the first request ahead of this one in the queue that wants an overlapping range.
  std::optional<LockName> first_ahead(const std::deque<LockName>& queue, LockName name) const;
  std::vector<LockName> holding(std::vector<LockName> locks, const Range& range) const;

  bool conversion_must_wait(const Resource& resource, LockName name, Mode mode) const;
  bool fits_in_any(const Resource& resource, LockName name, Mode mode, LockFlags flags,
                   std::uint16_t slots) const;

  // Whether one more can hold a semaphore beside these, by what each of them has asked for. The
  // name may be among them.
  bool has_free_slot(const std::vector<LockName>& holders, LockName name,
                     std::uint16_t slots) const;
  bool can_never_go(const Resource& resource, LockName name) const;
  bool fits(const Resource& resource, LockName name, Mode mode, std::uint16_t slots = 0) const;
  void take_adopted(const Applied& applied, LockName name);
  void convert(const Applied& applied, const OrderedEffect& ordered);
  void revert(const Applied& applied, const dlm::Effect& effect);
  void demote(LockName name);
  void drop_from_queues(LockName name);
  void block(const Applied& applied, const dlm::Effect& effect);
  void check_parts(const Applied& applied);
  void check_queues(const Applied& applied, const std::vector<std::size_t>& touched);
  std::optional<LockName> passing_request(const Applied& applied, const Resource& resource) const;
  void check_told_of_waiters(const Applied& applied, const Resource& resource);

  // The value block: lock_values.cc.
  void transfer_value(const Applied& applied, const dlm::Effect& effect, std::optional<Mode> from,
                      const std::optional<ValueBlock>& written);
  void value_of_released(LockName name);
  void forget_if_empty(Resource& resource);

  // Deadlocks: lock_queues.cc.
  std::vector<bool> true_steps(const dlm::Deadlock& deadlock) const;
  std::optional<LockName> given_up_before(const dlm::Deadlock& deadlock);
  void check_deadlocks(const Applied& applied, const std::vector<std::vector<bool>>& before);

  // What programs receive: lock_results.cc.
  void note_results(const Applied& applied);
  void compare_result(TrueTime at, LockName request, const Told& told);

  // Minimum holds: lock_holds.cc.
  void begin_hold(const Applied& applied, const OrderedHold& ordered);
  void add_hold(LockName name, std::size_t resource, TrueTime until);
  void adjust_holds(const Applied& applied);
  void put_gates_before_holds(const Applied& applied);
  void check_hold_freed(const Applied& applied, LockName name);

  // Revocations: lock_revocations.cc. These run before and after the effects of a command.
  void begin_revocation(const Applied& applied, const OrderedRevoke& revoke);
  void check_revoked(const Applied& applied);

  // The promise of retaining lockspaces: lock_retention.cc.
  const base::RetainingLockspace* mark_of(LockName name) const;
  bool is_certainly_valid(TrueTime at, LockName name) const;
  void begin_use(TrueTime at, LockName name);
  const char* objection_of(TrueTime at, LockName name, bool adopted) const;
  void follow_uses(const Applied& applied);
  std::optional<LockName> use_behind(LockName name) const;
  void end_orphan_use(LockName name, bool adopted);

  // Retained locks in the order: lock_failures.cc.
  void note_failures(const Applied& applied);
  void note_unreachable(Session& session);
  void note_departures(const Activation& activation);
  void retain(const Applied& applied, LockName old_name, LockName new_name);
  void check_need_to_retain(const Applied& applied, LockName name);
  void take_retained(const Applied& applied, LockName name);
  void forget_failures();

  // Short absences of daemons: lock_absences.cc.
  void note_presence(const Applied& applied);
  void carry_presence_over(const Activation& activation);
  bool is_present(base::NodeId node, std::optional<std::uint64_t> boot) const;
  void decide_on_orphans(const Applied& applied, const OrderedEnd& end);
  std::optional<std::uint64_t> boot_of(const Processor& daemon) const;
  bool must_stay(LockName name) const;
  bool may_adopt(const Applied& applied, SessionId adopter, SessionId owner);

  // Lockspaces: lock_spaces.cc.
  void lockspaces(const Applied& applied);
  void note_holders(const Applied& applied);
  void find_failed(const Applied& applied);
  void check_failed(const Applied& applied);
  std::optional<LockName> unresumed_lock(const FailedMember& member, const Failure& failure) const;
  std::optional<LockName> left_of(const FailedMember& member, const Failure& failure,
                                  std::optional<SessionId> by = std::nullopt) const;
  bool cold_for_nothing(const Activation& activation) const;
  void grant(const Applied& applied, const OrderedEffect& ordered);
  void free(const Applied& applied, const dlm::Effect& effect);
  void compare(const Applied& applied, const Outcome& expected);

  const std::size_t nodes_;
  const bool clocks_hold_;
  const TrueTime margin_;
  bool somebody_failed_ = false;
  std::optional<TrueTime> undisturbed_from_;
  TrueTime slow_disk_until_{};
  std::unordered_map<LockName, Lock, LockHash> locks_;
  std::unordered_map<SessionId, Session> sessions_;
  std::unordered_map<std::string, std::size_t> resource_numbers_;
  std::vector<Resource> resources_;
  std::set<std::pair<std::uint64_t, RequestId>> operations_;  // Without an answer.
  std::map<std::string, LockspaceSeen> lockspaces_;           // The last in the order,
  std::uint64_t lockspaces_in_ = 0;                           // in this epoch.
  std::set<LockspaceSeen> lockspaces_seen_;
  std::map<FailedMember, Failure> failed_members_;
  std::vector<LockspaceSeen> lockspaces_before_;  // All there were after the last command.
  Token highest_ok_{};
  std::map<Token, Right> rights_;           // All that were ever given.
  std::set<Token> published_;               // Those that the command ends which is looked at.
  std::set<std::size_t> unchecked_queues_;  // Of resources that changed while work was postponed.
  std::set<SessionId> ever_absent_;
  Token highest_ordered_{};
  Token highest_before_{};  // Before the command that is looked at.
  std::uint64_t said_ = 0;  // By clients: what they asked for and gave up.

  std::unordered_map<LockName, Result, LockHash> results_;  // By session and request.
  std::map<LockName, AskedHold> asked_holds_;               // Likewise.
  std::map<LockName, TrueTime> holds_until_;
  std::map<base::NodeId, Presence> presence_;
  std::map<Processor, std::uint64_t> boots_;  // Of the daemons that have had a Presence.
  OrderedPlace last_drop_;

  std::map<std::string, base::RetainingLockspace> marks_;  // They were reported to be in effect.
  std::map<LockName, Use> uses_;
  std::map<SessionId, SessionId> holders_of_failures_;
  std::set<SessionId> failures_;  // These have had locks or requests since the last cold start.
  std::map<SessionId, std::string> lockspaces_of_cold_starts_;

  std::map<std::uint64_t, Epoch> epochs_;
  std::map<Processor, Replica> replicas_;
  OrderedPlace frontier_;  // The last place of the order.
  std::uint64_t last_cold_ = 0;
  std::unordered_map<OrderedPlace, Outcome, PlaceHash> order_;
  std::map<std::pair<RingId, OrderedPlace>, Outcome> transitional_;
};

}  // namespace sim
