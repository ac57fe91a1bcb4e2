// What replicas say to each other through the ring, as values and as bytes. Each message names the
// regular configuration it was made for; ordered in another one it is dropped by all [safety rule
// 15]. The grammar is wire.md, "Messages of the replicas"; what they mean is safety.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "lockd/members/member_set.h"
#include "lockd/record/epoch.h"
#include "lockd/record/record.h"
#include "lockd/replica/lineage.h"
#include "lockd/state/state.h"

namespace lockd {

using base::RingId;

// What a node on whose disk a valid record lies has promised.
struct RecordClaim {
  RecordRole role = RecordRole::voter;
  Epoch last_active;
  std::vector<Attempt> attempts;
  std::uint64_t token_ceiling = 0;
  base::Duration lease_max{0};
};

// A complete table that a node holds.
struct TableClaim {
  Label label;
  std::uint64_t position = 0;  // Deliveries that the table of this label stands for.
  std::uint64_t digest = 0;
  std::uint64_t next_token = 0;
  base::Duration longest_lease{0};
  std::vector<Departure> departures;
};

// An ACTIVATE that a processor delivered. `regular`: in a regular configuration, so the epoch was
// active.
struct Delivered {
  Attempt attempt;
  bool regular = false;
};

// At most this many ACTIVATEs are remembered; see Exchange::forgotten.
constexpr std::size_t kDeliveredMax = 8;

// The part of an EXCHANGE that its plain form lacks.
struct SetsClaim {
  Format reads = kNewestFormat;  // The highest that this program can.
  bool serves = true;            // No witness.
  std::string program;           // The version, for people.
  std::string name;
  std::vector<std::string> addresses;  // Its own, as it knows them.

  // Of its disk. Without a record that can be written a node has no say in anything.
  StoreId store{};
  bool has_record = false;
  RecordRole role = RecordRole::voter;
  MemberSetPtr set;  // Of the record's last_active.
  std::vector<Overruled> overruled;

  // The sender postpones a founding while it listens for an existing cluster [safety rule 27].
  bool holds_off = false;

  // Of the table that it holds: the attempt of its label, and the set that is to be next. A founder
  // has no table, and states ReplicaConfig::inherited as `wanted` instead.
  std::optional<Attempt> labelled;
  MemberSetPtr wanted;
};

// Precedes the EXCHANGE.
struct ClockClaim {
  std::uint64_t token_ceiling = 0;  // By the sender's wall clock, or 0 if that is implausible.
  std::uint32_t drift_ppm = 0;      // The largest one in its configuration and its record.
  base::Duration lease_limit{0};
  bool new_uuid = false;
};

// Precedes the EXCHANGE of a daemon that knows an origin [safety rule 113]. An origin is the random
// name of the cold start from which a table descends, or 0 if there is none.
struct OriginClaim {
  std::uint64_t vouches_for = 0;  // The origin of the sender's last active epoch.
  std::uint64_t of_table = 0;
  bool is_saved = false;  // The table comes from a file, and has not been in an epoch since.

  friend bool operator==(const OriginClaim&, const OriginClaim&) = default;
};

struct Exchange {
  std::uint64_t fingerprint = 0;  // ReplicaConfig::fingerprint().
  base::Duration lease{0};        // That its clients will be promised.
  std::optional<RecordClaim> record;
  std::optional<TableClaim> table;
  std::vector<Delivered> delivered;

  // The sender may have delivered ACTIVATEs up to this number that it does not list: it refutes
  // none of them.
  std::uint64_t forgotten = 0;

  std::optional<SetsClaim> sets;  // None: only the plain form has arrived [safety rule 143].
  ClockClaim clock{};
  OriginClaim origin{};
};

// Precedes the plain EXCHANGE, and replaces its contents. The plain one still completes the round.
struct ExchangeWithSets {
  Exchange exchange;
};

// The sender's record is durable with the attempt of this ring and this token base
// [safety rules 21, 22].
struct Persisted {
  std::uint64_t token_base = 0;
};

struct Activate {
  std::uint64_t number = 0;    // With the message's ring: the epoch.
  std::optional<Label> donor;  // None: a cold start.
  std::vector<Departure> departures;
  std::vector<base::Processor> voters;  // Those that count: they have written.
  std::uint64_t token_base = 0;
  base::Duration lease_max{0};   // The longest lease promised from now on or before.
  base::Duration cold_lease{0};  // The longest one promised before: what a cold start waits for.

  // The epoch's set, and which formats the members of the ring read.
  MemberSet set{};
  std::vector<std::pair<base::NodeId, Format>> reads{};
  LeaseTerms leases{};

  // The donor was saved, so all its members count as departed.
  bool is_restart = false;

  friend bool operator==(const Activate&, const Activate&) = default;
};

// A Command, with the sender's own number for it.
struct Ordered {
  std::uint64_t number = 0;
  Command command;
};

// A snapshot is named by the ring of its SNAPSHOT and its server's count.
struct SnapshotId {
  RingId ring;
  std::uint64_t number = 0;

  friend bool operator==(const SnapshotId&, const SnapshotId&) = default;
};

// A newcomer wants the table: from the beginning, or the rest of one it has already.
struct Want {
  struct Rest {
    SnapshotId id;
    std::uint64_t offset = 0;
  };
  std::optional<Rest> rest;
};

// Its place in the order fixes the image; every newcomer without a staging begins one [safety rule
// 54].
struct Snapshot {
  std::uint64_t number = 0;
};

struct Chunk {
  SnapshotId id;
  std::uint64_t digest = 0;  // Of the whole state.
  bool last = false;         // With it the image is complete; it alone may be empty.
  std::uint64_t offset = 0;
  base::Buffer bytes;
};

// The sender's staged table is complete; it holds it from here on in the order.
struct Ready {
  SnapshotId id;
  std::uint64_t digest = 0;
};

// The digest of the sender's table after this many steps of the epoch.
struct DigestVote {
  std::uint64_t step = 0;
  std::uint64_t digest = 0;
};

// Fencing tokens up to here shall be told once a majority of votes has written RAISED.
struct Raise {
  std::uint64_t token_ceiling = 0;
};
struct Raised {
  std::uint64_t token_ceiling = 0;
};

// The sender's record says that the epoch of this ring was active [safety rule 36].
struct Confirmed {};

// An administrator has ended the wait for an absent table [safety rule 117].
struct EndTableWait {};

// A node that is loading asks what the table says about its sessions [safety rule 123].
constexpr std::size_t kCheckedSessionsMax = 512;
struct CheckSessions {
  std::uint64_t number = 0;
  std::vector<SessionId> sessions;
};

struct CheckedSession {
  enum class Kind : std::uint8_t {
    attached,  // It is attached to the daemon that asked, and not revoked.
    orphan,    // A RESUME with a higher generation would attach it.
    other,
  };

  SessionId id{};
  Kind kind = Kind::other;
  Generation generation{};
  base::Duration lease{0};
};

// What the table said at the place of that CHECK in the order.
struct CheckResult {
  base::Processor asker;
  std::uint64_t number = 0;
  std::vector<CheckedSession> sessions;
};

// Precedes the EXCHANGE of a node that has ever stored minimum holds.
struct HoldClaim {
  std::uint64_t version = 0;
};

// The sender's table waits for the holds on the members' disks [safety rule 148].
struct CollectHolds {};

constexpr std::size_t kHoldTimesMax = 1024;
constexpr std::size_t kHoldMessageBytesMax = 16 * 1024;  // This covers RestoreHolds too.

struct HoldTime {
  SessionId hold{};
  std::uint32_t milliseconds_left = 0;
};

// A part of the answer to CollectHolds.
struct StoredHoldTimes {
  std::vector<HoldTime> times;
  bool is_last = false;
};

// The server of a snapshot has this much time left for these holds [safety rule 149].
struct HoldTimes {
  std::vector<HoldTime> times;
};

struct RingMessage {
  using Body = std::variant<Exchange, Persisted, Activate, Ordered, Want, Snapshot, Chunk, Ready,
                            DigestVote, Raise, Raised, ExchangeWithSets, Confirmed, ClockClaim,
                            OriginClaim, EndTableWait, CheckSessions, CheckResult, HoldClaim,
                            CollectHolds, StoredHoldTimes, HoldTimes>;

  RingId ring;
  Body body;
};

base::Buffer encode(const RingMessage& message);

// The same of an Ordered whose command is encoded already.
base::Buffer encode_ordered(const RingId& ring, std::uint64_t number, base::Bytes command);

// The message that is exactly these bytes, or nothing if they are none.
std::optional<RingMessage> decode_ring_message(base::Bytes bytes);

// The ring of a message that is not looked at further; some other one if these bytes are none.
RingId ring_of_message(base::Bytes bytes);

}  // namespace lockd
