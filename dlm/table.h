// The lock table: a pure, deterministic state machine over ordered requests. It owns resources,
// their queues and the counter of fencing tokens; sessions' lives, exactly-once and who may be told
// belong to lockd. The rules of granting are described in docs/concepts/locks.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/lock_cursor.h"
#include "base/result.h"
#include "dlm/lock.h"
#include "dlm/mode.h"
#include "dlm/store.h"
#include "dlm/work.h"

namespace dlm {

class Conversions;

// Why a snapshot was not loaded.
enum class LoadError : std::uint8_t {
  malformed,      // Not the bytes of a snapshot of this version, or cut short.
  over_limit,     // More than the limits allow.
  contradictory,  // Well formed, but no table can be in such a state.
};

std::string_view to_string(LoadError error);

// How the locks of a session end that did not release them.
enum class Ending : std::uint8_t {
  closed,  // Its process has ended or closed it, on a node that goes on: persistent ones stay, as
           // orphans.
  node_gone,  // With its node. No orphan stays, and a writer without value_block leaves no mark.
  purged,     // By order: as if closed, but no orphan stays.
};

// It is called for each granted lock that is about to end, and returns the session that retains the
// lock, if any. The lock then becomes an orphan of that session, with a new token that is also its
// name. The effects are `released` for the old name and `granted` for the new one.
using Retainer = std::function<std::optional<SessionId>(const LockView&)>;

// A wait, by its lock and the acquire or conversion that waits.
struct Wait {
  LockName lock;
  RequestId request{};

  friend bool operator==(const Wait&, const Wait&) = default;
};

// Whether a wait is part of a deadlock. Unknown: it takes longer to find out than was allowed.
enum class Searched : std::uint8_t { none, deadlock, unknown };

// The limit of the search that confirms a deadlock with a semaphore in it, in end_deadlock().
inline constexpr std::size_t kLooksForEnd = 10'000;

// Same requests in the same order give the same table, the same effects and the same digest on
// every node. A snapshot that was loaded continues exactly as its original.
class Table {
 public:
  explicit Table(const Limits& limits = {}) : limits_(limits) {}

  // The second that locks which are granted or begin to wait from now on are marked with. For
  // people, who ask since when: nothing is decided by it.
  void set_second(std::uint32_t second) { second_ = second; }

  // Each of these appends the outcome of the request first, exactly one of granted, queued and
  // refused, for AcquireAll one for each of its parts; then what follows for other locks. But what
  // is told to holders because of a request that waits or is refused (`blocks`) comes last.
  void acquire(const Acquire& request, Effects& effects);
  void acquire(const AcquireAll& request, Effects& effects);
  void convert(const Convert& request, Effects& effects);
  void adopt(const Adopt& request, Effects& effects);

  // Ends a granted lock, if `token` is the one it was granted under; with `force` also one that
  // waits or converts, whatever the token.
  void release(const Release& request, Effects& effects, const Retainer& retainer = {});

  // Ends a right, and puts those in its place who hold the lock under it; what they can not have
  // been granted is left out. Nothing happens if there is no such right any more. A holder
  // that is absent, or for which the table has no room, leaves a placeholder.
  void publish(LockName right, std::span<const Hold> holds, Effects& effects);

  // Nobody gives the rights of this session back: no try waits for them.
  void strand_rights(SessionId session, Effects& effects);

  // Takes a waiting request back, with all its parts, or a conversion, after which the lock is what
  // it was. `why` is withdrawn, timed_out or deadlock. `request`: only if that is what waits.
  void cancel(LockName lock, Status why, Effects& effects,
              std::optional<RequestId> request = std::nullopt);

  // Ends locks of a session, waiting requests first, each kind in order of its age, until about
  // `budget` effects were appended: one release may grant as much as bound_step() allows. Every
  // call ends at least one lock if there is any to end. True when that is done, and the session has
  // none left but orphans.
  bool release_some(SessionId session, Ending how, std::size_t budget, Effects& effects,
                    const Retainer& retainer = {});

  // The deadlocks that the calls since the last one have found, each told as an effect to its
  // victim.
  std::vector<Deadlock> take_deadlocks();

  // How many places in queues and holders the search for deadlocks may look at from now on. Without
  // a call it has no end.
  void allow_looks(std::size_t looks) { looks_ = looks; }

  // Bounds the calls until the next call of this: together they grant, refuse, demote and notify
  // about so many locks other than the ones they name. What is left is postponed. Without a call
  // there is no bound (lock-table.md, "Work of one command").
  void bound_step(std::size_t changes) { changes_left_ = changes; }

  // Other requests pass those of these sessions, which keep their places. The set is borrowed until
  // the next call, and may be null.
  void set_absent(const std::set<SessionId>* sessions) { absent_ = sessions; }

  // The session is not absent any more, so its requests that could be granted get a postponed scan.
  // This visits all its waiting requests.
  void on_return(SessionId session);

  // Whether a scan of some queue was postponed, and a step that continues such scans in turn.
  bool has_postponed() const { return !store_.postponed().empty(); }
  void continue_postponed(Effects& effects);

  // The waits of the calls since the last one whose search was not finished: search() goes on.
  std::vector<Wait> take_unsearched() { return std::exchange(unsearched_, {}); }

  // Ends a wait of which somebody found out that it is part of a deadlock, unless one of these
  // links is gone. `ring` may be the first part of it.
  void end_deadlock(const Wait& wait, std::span<const RingLink> ring, Effects& effects);

  // Ends orphans that a session has left in a lockspace, until about `budget` effects were
  // appended. True when there is none any more.
  bool release_orphans(SessionId session, Bytes lockspace, std::size_t budget, Effects& effects);

  // Looks whether this wait, if it is there, or another one of its owner is part of a deadlock, and
  // says in which. What is left of `looks` stays there.
  Searched search(const Wait& wait, std::size_t& looks, Deadlock& found) const;

  // Whether it is noted which locks go; and those that went since the last time. For who watches:
  // nothing is decided by it.
  void note_gone(bool wanted) { notes_gone_ = wanted; }
  std::vector<Gone> take_gone() { return std::exchange(gone_, {}); }

  // The next fencing token. Session ids, too, come from this counter, and so do places in queues:
  // tokens grow, but not by ones.
  Token draw_token() { return Token{next_token_++}; }

  // Nothing below `base` is drawn from now on.
  void raise_token_base(std::uint64_t base);
  std::uint64_t next_token() const { return next_token_; }

  // 64 bits over locks, queues and the token counter, kept up to date with every change: equal
  // tables have equal digests, by whatever way they came about.
  std::uint64_t digest() const;

  // The image of a table, written and read in steps: dlm/image_writer.h, dlm/image_loader.h.
  class Writer;
  class Loader;

  // A copy of the table as it is now, only to be read: to be written while this one goes on. One at
  // a time: CHECK. What it costs is told in Store::freeze().
  Table freeze();

  // The image in one go.
  void serialize(base::ByteWriter& out) const;
  static base::Result<Table, LoadError> deserialize(Bytes bytes, const Limits& limits = {});

  std::size_t locks() const { return store_.locks().size(); }
  std::size_t waiters() const { return store_.waiters(); }
  std::size_t resources() const { return store_.resources().size(); }
  std::size_t lockspaces() const { return store_.lockspaces().size(); }
  std::size_t sessions() const { return store_.sessions().size(); }

  // Granted and waiting locks of a session.
  std::size_t count_of(SessionId session) const;

  // Of these, how many have been told that they stand against somebody, since their grant.
  std::size_t notified_of(SessionId session) const;

  // Returns those locks in the order of their tokens. It visits the locks of the session or the
  // notified locks of all sessions, whichever are fewer.
  std::vector<LockView> notified_locks_of(SessionId session) const;

  // Returns how many requests of the session wait, not counting conversions.
  std::size_t waiting_of(SessionId session) const;

  std::size_t orphans_of(SessionId session) const;

  // Whether the session has a granted lock in this lockspace.
  bool holds_in(SessionId session, Bytes lockspace) const;

  // Returns at most `most` waiting or converting locks whose owner has a granted lock in the
  // lockspace, except those with NODLCKWT. It can visit all locks of the session.
  std::vector<LockName> waits_of_holders_in(SessionId session, Bytes lockspace,
                                            std::size_t most) const;

  // Of waiting and granted locks, in the order in which release_some would end them, at most
  // `most`.
  std::vector<LockView> locks_of(SessionId session, std::size_t most) const;

  // Returns at most `most` orphans of a session in a lockspace, in the order of their tokens,
  // beginning above `after`.
  std::vector<LockView> orphans_in(SessionId session, Bytes lockspace, Token after,
                                   std::size_t most) const;

  // A lock, without its position in a queue.
  std::optional<LockView> find(LockName lock) const;

  std::optional<ResourceView> find(const ResourceName& name) const;

  // The oldest orphan of a mode on a resource, among those of the sessions that `eligible` accepts.
  // It visits each session that has orphans there.
  struct FoundOrphan {
    std::optional<LockName> lock;
    bool other_mode = false;  // An eligible orphan has another mode.
  };
  FoundOrphan find_orphan(const ResourceName& name, Mode mode,
                          const std::function<bool(SessionId)>& eligible) const;

  // The number of resources on which all locks are rights.
  std::size_t resources_of_rights() const { return store_.resources_of_rights(); }

  // How many locks there are on a resource, granted and waiting. Here and in the views below rights
  // are no locks, unless they are stranded.
  std::size_t count_on(const ResourceName& name) const;

  // Where a listing goes on. The order of resources depends on their names only, so a listing in
  // pieces shows each resource that was there throughout exactly once, on every node in the same
  // order.
  struct Cursor {
    std::uint64_t position = 0;
    bool end = false;
  };

  // Visits about `most` resources from `from` on.
  Cursor visit_resources(Cursor from, std::size_t most,
                         const std::function<void(const ResourceView&)>& visit) const;

  // Visits holders in the order of their grants, converting ones among them, then waiters in the
  // order of the queue: at most `most` after the first `skip`.
  void visit_locks(const ResourceName& name, std::size_t skip, std::size_t most,
                   const std::function<void(const LockView&)>& visit) const;

  // Returns the next locks that hold or want a part of `range`, at most `most`, and moves the
  // cursor behind them. A lock that is held throughout a listing is in it, and may be there again
  // after a conversion. Locks that are granted or queued after the first page are left out.
  struct Page {
    std::vector<LockView> locks;  // It can be empty although there is more.
    bool more = false;
  };
  Page list_locks(const ResourceName& name, const Range& range, base::LockCursor& cursor,
                  std::size_t most) const;

  // The work that all calls have done so far, views included.
  const Work& work() const { return store_.work(); }

  // Bytes of memory in use.
  std::size_t memory() const { return store_.memory(); }

  // Builds the table anew if three quarters of its locks are gone, and at most so many are left: it
  // is done in one go. Views become void; nothing else changes.
  static constexpr std::size_t kShedLocksMax = 16'384;
  void shed_memory();

 private:
  // What the rules say to a lock that wants a mode.
  enum class Verdict : std::uint8_t {
    grant,
    wait,
    deadlock,  // Its mode is what those before it wait for.
    demote,    // The same, and it is to lose its mode; then the queues are to be looked at.
  };

  // Whether it asks for the first time, or stands in a queue.
  enum class When : std::uint8_t { asked, queued };

  // What those who wait on a resource want, as far as holders hear of it.
  struct Wanted {
    Mode highest{};
    bool cw = false;
  };

  // range_scan.cc: what a change on a resource with ranges leaves to do.
  class RangeScan;
  struct RangeTask {
    enum class Kind : std::uint8_t {
      in_order,   // Grants the waiters in `range` whose turn has come.
      unordered,  // Grants those with no_order.
      tries,      // Refuses the tries that have no recall to wait for.
      notify,     // Notifies `holder` of the waiters.
    };

    Kind kind{};
    Slot resource = kNoSlot;
    Range range{};
    LockName holder{};
  };

  // table.cc: the requests.
  Status admit(LockName lock, const ResourceName& on) const;
  Status room_for(std::size_t more, std::size_t more_resources) const;
  Status admit(const AcquireAll& request, std::vector<Slot>& resources) const;
  void wait_or_refuse(const Acquire& request, Slot lock, Effects& effects);
  void convert(const Convert& request, Slot lock, Effects& effects);
  void stop_waiting(Slot lock, Status why, Effects& effects);
  bool end_dead(Slot lock, Ending how, Effects& effects);
  bool retain(Slot lock, const Retainer& retainer, Effects& effects);
  void end(Slot lock, Effects& effects);
  void tell_released(Slot lock, Effects& effects) const;
  void remove(Slot lock);
  void take_out(Slot lock);
  bool alone(const LockRecord& lock) const;
  void write_or_invalidate(Slot resource, LockFlags flags, const std::optional<ValueBlock>& value);
  void settle(Effects& effects);

  // grant.cc: the rules of granting.
  bool fits(const LockRecord& lock, Mode mode) const;
  std::optional<Mode> grantable_to_newcomer(Slot resource, Mode mode, LockFlags flags,
                                            std::uint16_t slots, const Range& range) const;
  bool turn_has_come(const LockRecord& lock, When when) const;
  Verdict judge(Slot lock, Mode& mode, When when, const Conversions* known = nullptr) const;
  void grant(Slot lock, Mode mode, const Range& range, RequestId request, GrantNotes notes,
             const std::optional<ValueBlock>& value, Effects& effects);
  Verdict judge_range_conversion(Slot lock, Mode mode, const Range& range) const;
  Range wanted_range(Slot lock) const { return store_.ranges_of(store_.locks()[lock]).wanted; }
  void demote(Slot lock);
  bool writes_late(const LockRecord& lock, Mode mode) const;
  void enqueue(WaitRecord wait, const Range& range,
               const std::optional<ValueBlock>& value = std::nullopt);
  void scan(Slot resource, Effects& effects);
  void postpone(Slot resource);
  void spend(std::size_t changes);
  Slot next_conversion(Slot resource) const;
  Slot next_request(Slot resource, Slot passing) const;
  std::vector<Slot> parts_of(const WaitRecord& wait) const;
  void grant_request(Slot lock, Effects& effects);

  // The parts of a scan. Each returns false if the command has used up its changes before the end.
  bool grant_converting(Slot resource, Effects& effects);
  bool grant_waiting(Slot resource, Effects& effects);
  bool refuse_tries(Slot resource, Effects& effects);
  bool notify_of_waiting(Slot resource, Effects& effects);

  // absent_waiters.cc
  bool is_absent(Slot wait) const;
  bool has_absent_front(Slot resource) const;
  Slot passing_request(Slot resource);

  // notify.cc: what holders are told.
  bool is_to_hear_of(const LockRecord& holder, Mode wanted) const;
  std::optional<Mode> news_for(const LockRecord& holder, const Wanted& wanted) const;
  Wanted wanted(const QueuesRecord& queues, const Conversions& conversions) const;
  template <typename Tell>
  bool notify_groups(std::vector<Slot> next, Role role, Tell tell);
  void notify_newcomer(Slot lock, Effects& effects);
  void notify_holders(Slot resource, Slot blocked, Mode mode, const Range& range, bool refused,
                      Effects& effects);
  bool notify_whole_holders(Slot resource, Slot blocked, Mode mode, const Range& range,
                            bool refused, Effects& effects);
  void notify(Slot lock, Mode mode, Mode remembered, Effects& effects, const Range& range = {});

  // rights.cc: what a session may grant by itself.
  std::optional<Effect> leave_right(Slot lock, SessionId keeper, bool busy);
  bool has_room_for_hold(std::size_t reserved) const;
  void leave_placeholder(LockName right, Slot resource, Mode mode, Effects& effects);
  bool may_hold(const Hold& hold, const LockRecord& right) const;
  bool is_yielded(Slot resource, Mode mode) const;
  Slot next_refused_try(Slot resource) const;
  void forget_value_of_rights(Slot resource);

  // deadlock.cc: waits across resources.
  class DeadlockSearch;
  bool find_deadlock(Slot wait, Slot victim);
  bool waits_for_itself(Slot lock);
  Slot find_wait(const Wait& wait) const;
  DeadlockStep step_of(Slot wait, Slot blocker) const;
  bool closes_deadlock(Slot lock);
  void leave_unsearched(Slot wait);
  Slot find_rival_conversion(Slot lock, Mode mode, const Range& range) const;
  void report_conversion_deadlock(Slot lock, RequestId request, Mode mode, const Range& range);
  void break_deadlocks_of(Slot owner, Effects& effects);

  // listing.cc
  Slot holder_after(Slot resource, const base::LockCursor& cursor) const;
  Slot wait_after(Slot resource, const base::LockCursor& cursor) const;

  // views.cc
  void number_conversions(const ResourceRecord& resource, std::vector<LockView>& views) const;
  LockView view(const LockRecord& lock) const;
  std::size_t holders_of(const ResourceRecord& resource) const;
  ResourceView view(const ResourceRecord& resource) const;

  Limits limits_;
  Store store_;
  std::uint64_t next_token_ = 1;
  std::uint32_t second_ = 0;

  std::size_t looks_ = std::numeric_limits<std::size_t>::max();
  std::size_t changes_left_ = std::numeric_limits<std::size_t>::max();
  const std::set<SessionId>* absent_ = nullptr;

  // Not part of the state: what the caller takes.
  std::vector<Deadlock> deadlocks_;
  std::vector<Wait> unsearched_;
  std::vector<Gone> gone_;
  bool notes_gone_ = false;

  // While a request is executed: resources whose queues have to be looked at, and owners that wait
  // and were granted something.
  std::vector<Slot> to_scan_;
  std::vector<Slot> to_check_;

  // The tasks that grant in order run before the scans, and the other tasks after them.
  std::vector<RangeTask> freed_;
  std::vector<RangeTask> range_tasks_;
};

}  // namespace dlm
