// The records behind a lock table: lockspaces, resources with their queues and value blocks,
// sessions, owners and locks, the lists that tie them together, and the digest over them. It knows
// no rules: who is granted what is decided in dlm/grant.cc.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "dlm/index.h"
#include "dlm/lock.h"
#include "dlm/names.h"
#include "dlm/slots.h"
#include "dlm/work.h"

namespace dlm {

struct Links {
  Slot previous = kNoSlot;
  Slot next = kNoSlot;
};

struct List {
  Slot first = kNoSlot;
  Slot last = kNoSlot;

  bool empty() const { return first == kNoSlot; }
};

struct LockspaceRecord {
  std::uint64_t name_hash = 0;
  NameRef name{};
  std::uint32_t resources = 0;
  Slot chain = kNoSlot;

  std::uint64_t hash() const { return name_hash; }
};

using ModeCounts = std::array<std::uint32_t, kModes>;

// Whether a mode may stand beside every lock that is counted.
bool fits_beside(const ModeCounts& held, Mode mode);

// How many hold each mode of a resource, in four bytes. Nearly always all have the same mode. Only
// where they do not, the counts have a record of their own.
class Holders {
 public:
  struct Ref {
    std::uint32_t kind : 3 = 0;     // The mode of all, or kMixed.
    std::uint32_t number : 29 = 0;  // How many they are, or the slot of their counts.
  };

  ModeCounts operator[](Ref ref) const;
  void add(Ref& ref, Mode mode);
  void remove(Ref& ref, Mode mode);

  std::size_t memory() const { return mixed_.memory(); }

  // A copy that is only to be read, as it is now; one at a time (dlm/pages.h).
  Holders freeze();

 private:
  static constexpr std::uint32_t kMixed = kModes;

  struct Mixed {
    ModeCounts counts = {};
    Slot chain = kNoSlot;
  };

  static Ref ref_of(std::size_t kind, std::uint32_t number);

  Slab<Mixed> mixed_;
};

struct ResourceRecord {
  std::uint64_t name_hash = 0;  // Of the lockspace's name, too.
  NameRef name{};
  Slot lockspace = kNoSlot;
  Slot chain = kNoSlot;
  Holders::Ref held;
  List granted;           // Of locks, converting ones among them, by token.
  Slot queues = kNoSlot;  // While somebody waits.
  Slot value = kNoSlot;   // Once there is something to remember.

  // How many of the holders are rights, and how many are stranded rights.
  std::uint32_t rights = 0;
  std::uint32_t stranded : 31 = 0;

  bool ranged : 1 = false;  // One of its locks holds or wants a range.

  std::uint64_t hash() const { return name_hash; }
};
static_assert(sizeof(ResourceRecord) <= 48);

// Of a resource for which somebody waits.
struct QueuesRecord {
  std::uint64_t postponed = 0;   // Its turn among the postponed scans, or 0.
  ModeCounts requested = {};     // How many new requests without a range wait for each mode.
  std::uint32_t special = 0;     // Waits whose turn does not go by their place alone.
  std::uint32_t tries = 0;       // And those that wait for a right to be given back, no longer.
  std::uint32_t waiters = 0;     // Of both queues,
  std::uint32_t converters = 0;  // and of one.
  List converting;               // Of waits, by place.
  List waiting;                  // Likewise: the requests.
  Slot chain = kNoSlot;
};

struct ValueRecord {
  ValueBlock bytes{};
  bool invalid = false;
  Slot chain = kNoSlot;
};

struct SessionRecord {
  SessionId id{};
  Slot chain = kNoSlot;
  std::uint32_t locks = 0;
  std::uint32_t notified = 0;  // Of them: those that were told of somebody who waits.
  std::uint32_t orphans = 0;
  std::uint32_t requests = 0;  // The length of `waiting`.
  Slot first_orphan = kNoSlot;
  List granted;  // Of locks, by token; orphans come last.
  List waiting;  // Of those that hold nothing, by the order in which they came.

  static std::uint64_t hash_of(SessionId id) { return mix(base::value(id)); }
  std::uint64_t hash() const { return hash_of(id); }
};

// How many granted locks a session has in one lockspace.
struct HoldingRecord {
  Slot session = kNoSlot;
  Slot lockspace = kNoSlot;
  std::uint32_t locks = 0;
  Slot chain = kNoSlot;

  static std::uint64_t hash_of(Slot session, Slot lockspace) {
    return mix(std::uint64_t{session} << 32 | lockspace);
  }
  std::uint64_t hash() const { return hash_of(session, lockspace); }
};

// Somebody of a session who does nothing while a request of his waits.
struct OwnerRecord {
  Owner number{};
  Slot session = kNoSlot;
  Slot chain = kNoSlot;
  std::uint32_t locks = 0;
  List waits;

  static std::uint64_t hash_of(Slot session, Owner number) {
    return mix(session, base::value(number));
  }
  std::uint64_t hash() const { return hash_of(session, number); }
};

struct LockRecord {
  RequestId acquired_by{};
  std::uint64_t token = 0;  // 0 until it is granted.
  Slot session = kNoSlot;
  Slot resource = kNoSlot;
  Slot owner = kNoSlot;  // None: nobody.
  Slot wait = kNoSlot;   // While it waits or converts.
  Links in_granted;      // Of its resource.
  Links in_session;
  Slot chain = kNoSlot;
  std::uint32_t since = 0;
  LockFlags flags = 0;
  std::uint16_t slots = 0;  // Of a semaphore: it holds one of so many.
  Mode mode : 4 {};         // Held; NL where it holds nothing.
  Mode notified : 4 {};     // The highest mode that it was told to stand against, since its grant.
  bool orphan : 1 = false;

  // It has been granted more than once. Only listings use this, so it can differ between replicas.
  bool converted : 1 = false;

  // These say which of its LockRanges are less than the whole.
  bool holds_range : 1 = false;
  bool wants_range : 1 = false;
  bool notified_of_range : 1 = false;

  bool ranged() const { return holds_range || wants_range; }
  bool has_ranges() const { return holds_range || wants_range || notified_of_range; }
  bool granted() const { return token != 0; }
  bool has(LockFlags flag) const { return (flags & flag) != 0; }

  static std::uint64_t hash_of(Slot session, RequestId id) { return mix(session, base::value(id)); }
  std::uint64_t hash() const { return hash_of(session, acquired_by); }
};
static_assert(sizeof(LockRecord) <= 64);

// What a lock waits for.
struct WaitRecord {
  RequestId request{};     // The acquire or conversion that waits.
  std::int64_t place = 0;  // The queues are in order of it. Below 0: came to the head.
  Slot lock = kNoSlot;
  Links in_queue{};
  Links in_owner{};
  Patience patience = 0;
  Slot value = kNoSlot;  // What a conversion may have to write when it is granted.
  Mode mode{};
  bool demoted = false;
  std::uint8_t part =
      0;  // Of `parts`, all of one request, named by numbers that follow each other.
  std::uint8_t parts = 1;

  // It has no range, but a wait before it may have one. This can differ between replicas.
  bool behind_range = false;

  Slot chain = kNoSlot;
};

// A range that does not apply to the lock at present is the whole.
struct LockRanges {
  Range held{};
  Range wanted{};
  Range notified{};
};

// A pass over all waits of a resource with ranges, in several steps (dlm/range_scan.h).
struct Sweep {
  Slot next = kNoSlot;  // The wait at which the current pass continues.
  bool again = false;   // A pass from the front has to follow.

  bool pending() const { return next != kNoSlot || again; }
};

struct RangeRecords;

class Store {
 public:
  Store();
  Store(Store&&) noexcept;
  Store& operator=(Store&&) noexcept;
  ~Store();

  // Each answers kNoSlot if there is none.
  Slot find_lockspace(Bytes name) const;
  Slot find_resource(const ResourceName& name) const;
  Slot find_session(SessionId id) const;
  Slot find_lock(LockName name) const;

  // Adds the lockspace with its first resource.
  Slot add_resource(const ResourceName& name);

  // Adds a lock that neither holds anything nor waits, and its session and owner with their first;
  // grant() or enqueue() has to follow.
  struct NewLock {
    LockName name;
    Slot resource = kNoSlot;
    LockFlags flags = 0;
    Owner owner{};
    std::uint16_t slots = 0;
  };
  Slot add_lock(const NewLock& lock);

  // Lets the lock hold this, under a token that is higher than those of all locks in the table. It
  // is nobody's obstacle and has been told nothing.
  void grant(Slot lock, Mode mode, std::uint64_t token, std::uint32_t since,
             const Range& range = {});

  // The same under a token that was drawn earlier. The search for its place among the holders goes
  // backwards from `later`, a holder with a higher token, or from the end.
  void restore(Slot lock, Mode mode, std::uint64_t token, std::uint32_t since,
               Slot later = kNoSlot);

  // Puts a wait into its queue: of conversions if the lock is granted. Its place must be the
  // highest or the lowest there.
  void enqueue(const WaitRecord& wait, const std::optional<ValueBlock>& value, std::uint32_t since,
               const Range& range);

  // Ends the wait. A lock that held nothing must be granted or removed next.
  void dequeue(Slot lock);

  // Removes the lock, waiting or not, and its session and owner with the last one. Its resource
  // stays.
  void remove_lock(Slot lock);

  // Removes a resource without locks, and its lockspace with the last one.
  void drop_if_unused(Slot resource);

  // Changes of one lock.
  void set_flags(Slot lock, LockFlags flags);
  void set_notified(Slot lock, Mode mode, const Range& range);
  void demote(Slot lock);       // To NL, as it waits or is about to.
  void make_orphan(Slot lock);  // Nobody is to hear of it any more.

  // Resources whose queues a later command has to scan, by their turn, which is drawn from the
  // token counter. A resource leaves them with its last waiter at the latest.
  const std::map<std::uint64_t, Slot>& postponed() const { return postponed_; }
  void set_postponed(Slot resource, std::uint64_t turn);  // 0: it is not postponed.

  // Ranges. dlm/range_index.h searches the records.
  bool is_ranged(Slot resource) const { return resources_[resource].ranged; }
  LockRanges ranges_of(const LockRecord& lock) const {
    return lock.has_ranges() ? stored_ranges(lock) : LockRanges{};
  }
  const RangeRecords& ranges() const { return *ranges_; }

  // A sweep ends with the last range or the last waiter of its resource at the latest.
  Sweep sweep_of(Slot resource) const;
  void set_sweep(Slot resource, const Sweep& sweep);
  void move_sweep_past(Slot wait);  // It does nothing unless the sweep is at this wait.

  // The value block of a resource: null is all zero and valid.
  const ValueRecord* value_of(const ResourceRecord& resource) const;
  void set_value(Slot resource, const ValueBlock& value);
  void invalidate_value(Slot resource);
  void forget_value(Slot resource);

  // For a snapshot: a lock as it stood, in the list of its resource alone; its wait, at the end of
  // the queue alone; then both in the lists of session and owner, in the order of these.
  Slot load_lock(const NewLock& lock, Mode mode, std::uint64_t token, std::uint32_t since,
                 Mode notified, bool orphan, const LockRanges& ranges);
  void load_wait(const WaitRecord& wait, const std::optional<ValueBlock>& value,
                 const Range& range);
  void add_to_session(Slot lock);
  void add_to_owner(Slot wait);

  const HashedSlots<LockspaceRecord>& lockspaces() const { return lockspaces_; }
  const HashedSlots<ResourceRecord>& resources() const { return resources_; }
  const HashedSlots<SessionRecord>& sessions() const { return sessions_; }
  const HashedSlots<OwnerRecord>& owners() const { return owners_; }
  const HashedSlots<LockRecord>& locks() const { return locks_; }
  const Slab<WaitRecord>& waits() const { return waits_; }

  // Steps along the lists, which count as work. Each returns kNoSlot at the end.
  Slot next_holder(Slot lock) const { return walked(locks_[lock].in_granted.next); }
  Slot next_of_session(Slot lock) const { return walked(locks_[lock].in_session.next); }
  Slot next_in_queue(Slot wait) const { return walked(waits_[wait].in_queue.next); }

  // The first lock of each group of a role on a resource (dlm/index.h).
  std::vector<Slot> first_of_groups(Slot resource, Role role) const;

  // In the group of `lock`: the next one, and the first one that waits behind a place.
  Slot next_in_group(Slot lock, Role role) const;
  Slot first_in_group_behind(Slot lock, Role role, std::int64_t place) const;

  // Returns the first lock that waits behind a place, for a role that has one group.
  Slot first_behind(Slot resource, Role role, std::int64_t place) const;

  // The last orphan in a session's list that is in this lockspace, or kNoSlot.
  Slot last_orphan_in(Slot session, Slot lockspace) const;

  // The first such orphan with a higher token, or kNoSlot.
  Slot orphan_after(Slot session, Slot lockspace, std::uint64_t token) const {
    return index_.first_from({session, Role::orphan_in_lockspace, lockspace}, token + 1);
  }

  // Returns the notified locks of a session, in an order that differs between replicas.
  std::vector<Slot> notified_locks(Slot session) const;

  bool holds_in(Slot session, Slot lockspace) const {
    return find_holding(session, lockspace) != kNoSlot;
  }

  // The number of resources on which all locks are rights.
  std::size_t resources_of_rights() const { return resources_of_rights_; }

  // How many hold each mode, and any.
  ModeCounts held_on(const ResourceRecord& resource) const { return holders_[resource.held]; }
  std::uint32_t count_held(const ResourceRecord& resource) const;

  // Whether somebody for whom a semaphore has `slots` can hold one of them beside those who do.
  bool has_free_slot(Slot resource, std::uint16_t slots) const;

  // Null while nobody waits.
  const QueuesRecord* queues_of(const ResourceRecord& resource) const;

  // Of a lock that waits, which is granted or not.
  const WaitRecord& wait_of(const LockRecord& lock) const { return waits_[lock.wait]; }
  std::optional<ValueBlock> value_of(const WaitRecord& wait) const;

  LockName name_of(const LockRecord& lock) const;
  ResourceName name_of(const ResourceRecord& resource) const;
  Bytes name_of(const LockspaceRecord& lockspace) const { return names_[lockspace.name]; }
  Owner owner_of(const LockRecord& lock) const;

  // The sum over all locks of a hash of everything that matters about each, and over all value
  // blocks.
  std::uint64_t digest() const { return digest_; }

  // Of all resources.
  std::size_t waiters() const { return waits_.size(); }

  std::size_t memory() const;

  const Work& work() const { return work_; }
  void count_searched(std::size_t records = 1) const { work_.searched += records; }

  // A copy that is only to be read, as it is now. It costs a pointer for each page, some hundred
  // records; and then each page whose first change comes while it is there costs a copy of the
  // page. One at a time: CHECK. The copy has the records and their lists, but no index.
  Store freeze();

 private:
  std::uint64_t digest_of(const LockRecord& lock) const;
  std::uint64_t digest_of_value(const ResourceRecord& resource) const;

  // Lets `change` have the record, and sees to the digest and to the counters of its resource.
  template <typename Change>
  void edit(Slot lock, Change change);
  void count(Slot lock, std::uint32_t one);
  void count_holding(const LockRecord& lock, std::uint32_t one);
  Slot find_holding(Slot session, Slot lockspace) const;
  bool has_only_rights(const ResourceRecord& resource) const;

  Slot walked(Slot to) const {
    ++work_.walked;
    return to;
  }

  // store_index.cc
  bool has_role(Slot lock, Role role) const;
  Index::Entry entry_of(Slot lock, Role role) const;
  std::optional<Mode> other_mode(const LockRecord& lock) const;
  void add_to_index(Slot lock);
  void count_notified(Slot lock, std::uint32_t one);
  void remove_from_index(Slot lock);

  // store_ranges.cc
  const LockRanges& stored_ranges(const LockRecord& lock) const;
  void set_ranges(LockRecord& lock, const LockRanges& ranges);
  void count_ranges(Slot lock, std::uint32_t one);
  void drop_unused_ranges(Slot resource);

  void set_range(LockRecord& lock, Range LockRanges::*which, const Range& range);
  Slot add_loose_lock(const NewLock& lock);
  Slot put_into_queue(WaitRecord wait, const std::optional<ValueBlock>& value, bool at_head,
                      const Range& range);
  Slot session_of(SessionId id);
  Slot owner_of(Slot session, Owner number);
  void leave_owner(Slot lock);
  ValueRecord& value_to_change(Slot resource);

  template <Links LockRecord::*links>
  void add_by_token(List& granted, Slot lock, Slot later);
  template <Links LockRecord::*links>
  void add_before(List& granted, Slot lock, Slot next);

  template <typename T, Links T::*links, typename Records>
  static void append(Records& records, List& list, Slot slot);
  template <typename T, Links T::*links, typename Records>
  static void prepend(Records& records, List& list, Slot slot);
  template <typename T, Links T::*links, typename Records>
  static void unlink(Records& records, List& list, Slot slot);

  HashedSlots<LockspaceRecord> lockspaces_;
  HashedSlots<ResourceRecord> resources_;
  HashedSlots<SessionRecord> sessions_;
  HashedSlots<OwnerRecord> owners_;
  HashedSlots<LockRecord> locks_;
  Slab<QueuesRecord> queues_;
  Slab<WaitRecord> waits_;
  Slab<ValueRecord> values_;
  Holders holders_;
  Names names_;
  std::unique_ptr<RangeRecords> ranges_;
  std::uint64_t digest_ = 0;

  // These follow from the records.
  Index index_;
  HashedSlots<HoldingRecord> holdings_;
  std::map<std::uint64_t, Slot> postponed_;
  std::size_t resources_of_rights_ = 0;
  std::vector<std::uint64_t> notified_bits_;  // There is a bit for each slot of a lock.
  std::uint32_t notified_ = 0;

  mutable Work work_;
};

}  // namespace dlm
