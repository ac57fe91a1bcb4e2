#include "lockd/replica/ring_message.h"

#include <utility>

#include "base/token_clock.h"
#include "evs/config.h"
#include "lockd/record/set_codec.h"

namespace lockd {
namespace {

using base::ByteReader;
using base::ByteWriter;
using base::Duration;

// A number is never reused for another meaning, which is why 0x12 is missing.
enum class MessageKind : std::uint8_t {
  exchange = 0x10,
  persisted,
  ordered = 0x13,
  want,
  snapshot,
  chunk,
  ready,
  digest,
  raise,
  raised,
  exchange_with_sets,
  activate,
  confirmed,
  clock,
  origin,
  end_table_wait,
  check_sessions,
  check_result,
  hold_claim,
  collect_holds,
  stored_hold_times,
  hold_times,
};

// Of member sets that an exchange may name: those of a record, and what a table wants.
constexpr std::size_t kExchangeSetsMax = 16;

Duration read_duration(ByteReader& in) {
  const std::uint64_t count = in.u64();
  if (count > static_cast<std::uint64_t>(Duration::max().count())) {
    in.fail();
    return Duration::zero();
  }
  return Duration(static_cast<Duration::rep>(count));
}

void write_duration(ByteWriter& out, Duration duration) {
  out.u64(static_cast<std::uint64_t>(duration.count()));
}

bool read_flag(ByteReader& in) {
  return in.count8(1) == 1;
}

void write_flag(ByteWriter& out, bool flag) {
  out.u8(flag ? 1 : 0);
}

void write_label(ByteWriter& out, const Label& label) {
  write_epoch(out, label.epoch);
  out.u64(label.chain);
}

Label read_label(ByteReader& in) {
  Label label;
  label.epoch = read_epoch(in);
  label.chain = in.u64();
  return label;
}

void write_departures(ByteWriter& out, const std::vector<Departure>& departures) {
  out.u8(static_cast<std::uint8_t>(departures.size()));
  for (const Departure& departure : departures) {
    out.processor(departure.processor);
    out.ring(departure.ring);
  }
}

std::vector<Departure> read_departures(ByteReader& in) {
  std::vector<Departure> departures(in.count8(evs::kMembersMax));
  for (Departure& departure : departures) {
    departure.processor = in.processor();
    departure.ring = in.ring();
  }
  return departures;
}

void write_id(ByteWriter& out, const SnapshotId& id) {
  out.ring(id.ring);
  out.u64(id.number);
}

SnapshotId read_id(ByteReader& in) {
  SnapshotId id;
  id.ring = in.ring();
  id.number = in.u64();
  return id;
}

void write_record(ByteWriter& out, const RecordClaim& record) {
  out.u8(static_cast<std::uint8_t>(record.role));
  write_epoch(out, record.last_active);
  out.u8(static_cast<std::uint8_t>(record.attempts.size()));
  for (const Attempt& attempt : record.attempts) {
    write_attempt(out, attempt);
  }
  out.u64(record.token_ceiling);
  write_duration(out, record.lease_max);
}

RecordClaim read_record(ByteReader& in) {
  RecordClaim record;
  record.role = static_cast<RecordRole>(in.u8());
  if (record.role != RecordRole::voter && record.role != RecordRole::amnesiac) {
    in.fail();
  }
  record.last_active = read_epoch(in);
  record.attempts.resize(in.count8(kRecordAttemptsMax));
  for (Attempt& attempt : record.attempts) {
    attempt = read_attempt(in);
  }
  record.token_ceiling = in.u64();
  record.lease_max = read_duration(in);
  return record;
}

void write_table(ByteWriter& out, const TableClaim& table) {
  write_label(out, table.label);
  out.u64(table.position);
  out.u64(table.digest);
  out.u64(table.next_token);
  write_duration(out, table.longest_lease);
  write_departures(out, table.departures);
}

TableClaim read_table(ByteReader& in) {
  TableClaim table;
  table.label = read_label(in);
  table.position = in.u64();
  table.digest = in.u64();
  table.next_token = in.u64();
  table.longest_lease = read_duration(in);
  table.departures = read_departures(in);
  return table;
}

void write_exchange(ByteWriter& out, const Exchange& m) {
  out.u64(m.fingerprint);
  write_duration(out, m.lease);
  write_flag(out, m.record.has_value());
  if (m.record) {
    write_record(out, *m.record);
  }
  write_flag(out, m.table.has_value());
  if (m.table) {
    write_table(out, *m.table);
  }
  out.u8(static_cast<std::uint8_t>(m.delivered.size()));
  for (const Delivered& delivered : m.delivered) {
    write_attempt(out, delivered.attempt);
    write_flag(out, delivered.regular);
  }
  out.u64(m.forgotten);
}

void write_body(ByteWriter& out, base::Buffer&, const Exchange& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::exchange));
  write_exchange(out, m);
}

void write_bases(SetWriter& writer, const std::vector<Attempt>& attempts) {
  for (const Attempt& attempt : attempts) writer.basis(attempt.basis);
}

// The plain exchange first; then what it leaves out, in the same order.
void write_body(ByteWriter& out, base::Buffer&, const ExchangeWithSets& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::exchange_with_sets));
  const SetsClaim& sets = *m.exchange.sets;
  SetWriter writer;
  ByteWriter& to = writer.out();
  write_exchange(to, m.exchange);
  if (m.exchange.record) write_bases(writer, m.exchange.record->attempts);
  for (const Delivered& delivered : m.exchange.delivered) writer.basis(delivered.attempt.basis);
  to.u16(sets.reads);
  write_flag(to, sets.serves);
  to.bytes16(base::bytes_of(sets.program));
  to.bytes16(base::bytes_of(sets.name));
  to.u8(static_cast<std::uint8_t>(sets.addresses.size()));
  for (const std::string& address : sets.addresses) to.bytes16(base::bytes_of(address));
  for (const std::uint8_t byte : sets.store) to.u8(byte);
  write_flag(to, sets.has_record);
  to.u8(static_cast<std::uint8_t>(sets.role));
  writer.set(sets.set);
  to.u8(static_cast<std::uint8_t>(sets.overruled.size()));
  for (const Overruled& one : sets.overruled) {
    write_epoch(to, one.epoch);
    to.u64(one.set);
  }
  write_flag(to, sets.holds_off);
  write_flag(to, sets.labelled.has_value());
  if (sets.labelled) writer.attempt(*sets.labelled);
  writer.set(sets.wanted);
  writer.finish(out);
}

Exchange read_exchange(ByteReader& in) {
  Exchange m;
  m.fingerprint = in.u64();
  m.lease = read_duration(in);
  if (read_flag(in)) {
    m.record = read_record(in);
  }
  if (read_flag(in)) {
    m.table = read_table(in);
  }
  m.delivered.resize(in.count8(kDeliveredMax));
  for (Delivered& delivered : m.delivered) {
    delivered.attempt = read_attempt(in);
    delivered.regular = read_flag(in);
  }
  m.forgotten = in.u64();
  return m;
}

ExchangeWithSets read_exchange_with_sets(ByteReader& in) {
  SetReader reader(in, kExchangeSetsMax);
  ExchangeWithSets m{read_exchange(in)};
  if (m.exchange.record) {
    for (Attempt& attempt : m.exchange.record->attempts) attempt.basis = reader.basis();
  }
  for (Delivered& delivered : m.exchange.delivered) delivered.attempt.basis = reader.basis();
  SetsClaim& sets = m.exchange.sets.emplace();
  sets.reads = in.u16();
  sets.serves = read_flag(in);
  sets.program = in.text16(kMemberNameBytesMax);
  sets.name = in.text16(kMemberNameBytesMax);
  sets.addresses.resize(in.count8(kMemberAddressesMax));
  for (std::string& address : sets.addresses) address = in.text16(kMemberAddressBytesMax);
  for (std::uint8_t& byte : sets.store) byte = in.u8();
  sets.has_record = read_flag(in);
  sets.role = static_cast<RecordRole>(in.u8());
  sets.set = reader.set();
  sets.overruled.resize(in.count8(kRecordOverruledMax));
  for (Overruled& one : sets.overruled) {
    one.epoch = read_epoch(in);
    one.set = in.u64();
  }
  sets.holds_off = read_flag(in);
  if (read_flag(in)) sets.labelled = reader.attempt();
  sets.wanted = reader.set();
  if (sets.role < RecordRole::voter || sets.role > RecordRole::removed) in.fail();
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const Persisted& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::persisted));
  out.u64(m.token_base);
}

void write_body(ByteWriter& out, base::Buffer&, const Activate& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::activate));
  write_member_set(out, m.set);
  out.u8(static_cast<std::uint8_t>(m.reads.size()));
  for (const auto& [node, format] : m.reads) {
    out.node(node);
    out.u16(format);
  }
  out.u64(m.number);
  write_flag(out, m.donor.has_value());
  if (m.donor) {
    write_label(out, *m.donor);
  }
  write_departures(out, m.departures);
  write_processors(out, m.voters);
  out.u64(m.token_base);
  write_duration(out, m.lease_max);
  write_duration(out, m.cold_lease);
  m.leases.serialize(out);
  write_flag(out, m.is_restart);
}

Activate read_activate(ByteReader& in) {
  Activate m;
  m.set = read_member_set(in);
  m.reads.resize(in.count8(evs::kMembersMax));
  for (auto& [node, format] : m.reads) {
    node = in.node();
    format = in.u16();
  }
  m.number = in.u64();
  if (read_flag(in)) {
    m.donor = read_label(in);
  }
  m.departures = read_departures(in);
  m.voters = read_processors(in);
  m.token_base = in.u64();
  m.lease_max = read_duration(in);
  m.cold_lease = read_duration(in);
  m.leases = LeaseTerms::deserialize(in);
  m.is_restart = read_flag(in);
  return m;
}

void write_ordered(ByteWriter& out, std::uint64_t number) {
  out.u8(static_cast<std::uint8_t>(MessageKind::ordered));
  out.u64(number);
}

void write_body(ByteWriter& out, base::Buffer& buffer, const Ordered& m) {
  write_ordered(out, m.number);
  encode(m.command, buffer);
}

Ordered read_ordered(const RingId& ring, ByteReader& in) {
  Ordered m;
  m.number = in.u64();
  std::optional<Command> command = decode_command(ring, in.rest());
  if (command) {
    m.command = std::move(*command);
  } else {
    in.fail();
  }
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const Want& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::want));
  write_flag(out, m.rest.has_value());
  if (m.rest) {
    write_id(out, m.rest->id);
    out.u64(m.rest->offset);
  }
}

Want read_want(ByteReader& in) {
  Want m;
  if (read_flag(in)) {
    const SnapshotId id = read_id(in);
    m.rest = Want::Rest{id, in.u64()};
  }
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const Snapshot& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::snapshot));
  out.u64(m.number);
}

void write_body(ByteWriter& out, base::Buffer&, const Chunk& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::chunk));
  write_id(out, m.id);
  out.u64(m.digest);
  out.u8(m.last ? 1 : 0);
  out.u64(m.offset);
  out.bytes(m.bytes);
}

Chunk read_chunk(ByteReader& in) {
  Chunk m;
  m.id = read_id(in);
  m.digest = in.u64();
  m.last = read_flag(in);
  m.offset = in.u64();
  const base::Bytes bytes = in.rest();
  m.bytes.assign(bytes.begin(), bytes.end());
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const Ready& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::ready));
  write_id(out, m.id);
  out.u64(m.digest);
}

Ready read_ready(ByteReader& in) {
  Ready m;
  m.id = read_id(in);
  m.digest = in.u64();
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const DigestVote& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::digest));
  out.u64(m.step);
  out.u64(m.digest);
}

DigestVote read_digest(ByteReader& in) {
  DigestVote m;
  m.step = in.u64();
  m.digest = in.u64();
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const Raise& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::raise));
  out.u64(m.token_ceiling);
}

void write_body(ByteWriter& out, base::Buffer&, const Raised& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::raised));
  out.u64(m.token_ceiling);
}

void write_body(ByteWriter& out, base::Buffer&, const Confirmed&) {
  out.u8(static_cast<std::uint8_t>(MessageKind::confirmed));
}

void write_body(ByteWriter& out, base::Buffer&, const ClockClaim& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::clock));
  out.u64(m.token_ceiling);
  out.u32(m.drift_ppm);
  write_lease(out, m.lease_limit);
  write_flag(out, m.new_uuid);
}

ClockClaim read_clock_claim(ByteReader& in) {
  ClockClaim m;
  m.token_ceiling = in.u64();
  m.drift_ppm = in.u32();
  m.lease_limit = read_lease(in);
  m.new_uuid = read_flag(in);
  if (m.token_ceiling >= base::kClockTokensMax || m.drift_ppm > kDriftPpmMax) in.fail();
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const OriginClaim& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::origin));
  out.u64(m.vouches_for);
  out.u64(m.of_table);
  write_flag(out, m.is_saved);
}

void write_body(ByteWriter& out, base::Buffer&, const EndTableWait&) {
  out.u8(static_cast<std::uint8_t>(MessageKind::end_table_wait));
}

void write_body(ByteWriter& out, base::Buffer&, const CheckSessions& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::check_sessions));
  out.u64(m.number);
  out.u16(static_cast<std::uint16_t>(m.sessions.size()));
  for (const SessionId id : m.sessions) out.u64(base::value(id));
}

CheckSessions read_check_sessions(ByteReader& in) {
  CheckSessions m{in.u64(), {}};
  m.sessions.resize(in.count16(kCheckedSessionsMax));
  for (SessionId& id : m.sessions) id = SessionId{in.u64()};
  return m;
}

void write_body(ByteWriter& out, base::Buffer&, const CheckResult& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::check_result));
  out.processor(m.asker);
  out.u64(m.number);
  out.u16(static_cast<std::uint16_t>(m.sessions.size()));
  for (const CheckedSession& session : m.sessions) {
    out.u64(base::value(session.id));
    out.u8(static_cast<std::uint8_t>(session.kind));
    out.u64(base::value(session.generation));
    write_lease(out, session.lease);
  }
}

CheckResult read_check_result(ByteReader& in) {
  using Kind = CheckedSession::Kind;
  CheckResult m{in.processor(), in.u64(), {}};
  m.sessions.resize(in.count16(kCheckedSessionsMax));
  for (CheckedSession& session : m.sessions) {
    session.id = SessionId{in.u64()};
    session.kind = static_cast<Kind>(in.count8(static_cast<std::uint32_t>(Kind::other)));
    session.generation = Generation{in.u64()};
    session.lease = read_lease(in);
  }
  return m;
}

void write_body(ByteWriter& out, base::Buffer& /*buffer*/, const HoldClaim& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::hold_claim));
  out.u64(m.version);
}

void write_body(ByteWriter& out, base::Buffer& /*buffer*/, const CollectHolds& /*m*/) {
  out.u8(static_cast<std::uint8_t>(MessageKind::collect_holds));
}

void write_times(ByteWriter& out, const std::vector<HoldTime>& times) {
  out.u16(static_cast<std::uint16_t>(times.size()));
  for (const HoldTime& time : times) {
    out.u64(base::value(time.hold));
    out.u32(time.milliseconds_left);
  }
}

std::vector<HoldTime> read_times(ByteReader& in) {
  std::vector<HoldTime> times(in.count16(kHoldTimesMax));
  for (HoldTime& time : times) time = {SessionId{in.u64()}, in.count32(KeepLock::kMillisecondsMax)};
  return times;
}

void write_body(ByteWriter& out, base::Buffer& /*buffer*/, const StoredHoldTimes& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::stored_hold_times));
  write_times(out, m.times);
  write_flag(out, m.is_last);
}

void write_body(ByteWriter& out, base::Buffer& /*buffer*/, const HoldTimes& m) {
  out.u8(static_cast<std::uint8_t>(MessageKind::hold_times));
  write_times(out, m.times);
}

std::optional<RingMessage::Body> read_body(const RingId& ring, ByteReader& in) {
  switch (static_cast<MessageKind>(in.u8())) {
    case MessageKind::exchange:
      return read_exchange(in);
    case MessageKind::persisted:
      return Persisted{in.u64()};
    case MessageKind::activate:
      return read_activate(in);
    case MessageKind::ordered:
      return read_ordered(ring, in);
    case MessageKind::want:
      return read_want(in);
    case MessageKind::snapshot:
      return Snapshot{in.u64()};
    case MessageKind::chunk:
      return read_chunk(in);
    case MessageKind::ready:
      return read_ready(in);
    case MessageKind::digest:
      return read_digest(in);
    case MessageKind::raise:
      return Raise{in.u64()};
    case MessageKind::raised:
      return Raised{in.u64()};
    case MessageKind::exchange_with_sets:
      return read_exchange_with_sets(in);
    case MessageKind::confirmed:
      return Confirmed{};
    case MessageKind::clock:
      return read_clock_claim(in);
    case MessageKind::origin:
      return OriginClaim{in.u64(), in.u64(), read_flag(in)};
    case MessageKind::end_table_wait:
      return EndTableWait{};
    case MessageKind::check_sessions:
      return read_check_sessions(in);
    case MessageKind::check_result:
      return read_check_result(in);
    case MessageKind::hold_claim:
      return HoldClaim{in.u64()};
    case MessageKind::collect_holds:
      return CollectHolds{};
    case MessageKind::stored_hold_times:
      return StoredHoldTimes{read_times(in), read_flag(in)};
    case MessageKind::hold_times:
      return HoldTimes{read_times(in)};
  }
  return std::nullopt;
}

}  // namespace

RingId ring_of_message(base::Bytes bytes) {
  return ByteReader(bytes).ring();
}

base::Buffer encode(const RingMessage& message) {
  base::Buffer buffer;
  ByteWriter out(buffer);
  out.ring(message.ring);
  std::visit([&](const auto& body) { write_body(out, buffer, body); }, message.body);
  return buffer;
}

base::Buffer encode_ordered(const RingId& ring, std::uint64_t number, base::Bytes command) {
  constexpr std::size_t kHeadBytes = 20 + 1 + 8;
  base::Buffer buffer;
  buffer.reserve(kHeadBytes + command.size() + 1);  // The daemon says at the end what it is.
  ByteWriter out(buffer);
  out.ring(ring);
  write_ordered(out, number);
  out.bytes(command);
  return buffer;
}

std::optional<RingMessage> decode_ring_message(base::Bytes bytes) {
  ByteReader in(bytes);
  RingMessage message;
  message.ring = in.ring();
  std::optional<RingMessage::Body> body = read_body(message.ring, in);
  if (!body || !in.finish()) {
    return std::nullopt;
  }
  message.body = std::move(*body);
  return message;
}

}  // namespace lockd
