#include "lockd/state/command.h"

#include <algorithm>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/fields.h"

namespace lockd {
namespace {

// The first byte of a command, behind the time.
// clang-format off
template <typename Body> constexpr std::uint8_t kKind = 0;
template <> constexpr std::uint8_t kKind<Open> = 1;
template <> constexpr std::uint8_t kKind<Resume> = 2;
template <> constexpr std::uint8_t kKind<Detached> = 3;
template <> constexpr std::uint8_t kKind<Close> = 4;
template <> constexpr std::uint8_t kKind<Acquire> = 5;
template <> constexpr std::uint8_t kKind<Release> = 6;
template <> constexpr std::uint8_t kKind<Cancel> = 7;
template <> constexpr std::uint8_t kKind<Expire> = 8;
template <> constexpr std::uint8_t kKind<Purge> = 9;
template <> constexpr std::uint8_t kKind<ColdEnd> = 10;
template <> constexpr std::uint8_t kKind<AcquireAll> = 11;
template <> constexpr std::uint8_t kKind<Convert> = 12;
template <> constexpr std::uint8_t kKind<TimeOut> = 13;
template <> constexpr std::uint8_t kKind<DropOrphans> = 14;
template <> constexpr std::uint8_t kKind<JoinLockspace> = 15;
template <> constexpr std::uint8_t kKind<LeaveLockspace> = 16;
template <> constexpr std::uint8_t kKind<BarrierCreate> = 17;
template <> constexpr std::uint8_t kKind<BarrierChange> = 18;
template <> constexpr std::uint8_t kKind<BarrierArrive> = 19;
template <> constexpr std::uint8_t kKind<BarrierLeave> = 20;
template <> constexpr std::uint8_t kKind<BarrierWithdraw> = 21;
template <> constexpr std::uint8_t kKind<BarrierCancel> = 22;
template <> constexpr std::uint8_t kKind<BarrierDelete> = 23;
template <> constexpr std::uint8_t kKind<BarrierAcknowledge> = 24;
template <> constexpr std::uint8_t kKind<BarrierTimeOut> = 25;
template <> constexpr std::uint8_t kKind<ChangeMembers> = 26;
template <> constexpr std::uint8_t kKind<EndDeadlock> = 28;
template <> constexpr std::uint8_t kKind<Publish> = 30;
template <> constexpr std::uint8_t kKind<KeepLock> = 32;
template <> constexpr std::uint8_t kKind<HoldTick> = 33;
template <> constexpr std::uint8_t kKind<NodePresent> = 34;
template <> constexpr std::uint8_t kKind<SetPermissions> = 35;
template <> constexpr std::uint8_t kKind<RaiseLease> = 36;
template <> constexpr std::uint8_t kKind<Revoke> = 37;
template <> constexpr std::uint8_t kKind<OpenHttp> = 38;
template <> constexpr std::uint8_t kKind<RenewHttp> = 39;
template <> constexpr std::uint8_t kKind<CloseHttp> = 40;
template <> constexpr std::uint8_t kKind<OperateHttp> = 41;
template <> constexpr std::uint8_t kKind<Recover> = 42;
template <> constexpr std::uint8_t kKind<ConfirmFencing> = 43;
template <> constexpr std::uint8_t kKind<NodeStopping> = 44;
template <> constexpr std::uint8_t kKind<NodeStopped> = 48;
template <> constexpr std::uint8_t kKind<Locate> = 49;
template <> constexpr std::uint8_t kKind<HolderGone> = 50;
template <> constexpr std::uint8_t kKind<ClaimGroup> = 52;
template <> constexpr std::uint8_t kKind<UpdateCopies> = 53;
template <> constexpr std::uint8_t kKind<OnlyBackground> = 54;
template <> constexpr std::uint8_t kKind<HoldsStored> = 55;
template <> constexpr std::uint8_t kKind<HoldsOverdue> = 56;
template <> constexpr std::uint8_t kKind<RestoreHolds> = 57;

// A command that has grown has a second kind for its new form.
template <typename Body> constexpr std::uint8_t kGrownKind = 0;
template <> constexpr std::uint8_t kGrownKind<Open> = 27;
template <> constexpr std::uint8_t kGrownKind<DropOrphans> = 29;
template <> constexpr std::uint8_t kGrownKind<Acquire> = 31;
template <> constexpr std::uint8_t kGrownKind<Close> = 45;
template <> constexpr std::uint8_t kGrownKind<AcquireAll> = 46;
template <> constexpr std::uint8_t kGrownKind<Convert> = 47;
template <> constexpr std::uint8_t kGrownKind<NodePresent> = 51;
// clang-format on

template <typename Body>
bool is_grown(const Body& body) {
  if constexpr (kGrownKind<Body> != 0) return body.grown();
  return false;
}

// A list that would say nothing makes no command.
template <typename Body>
bool says_something(const Body& body) {
  if constexpr (std::is_same_v<Body, AcquireAll>) return !body.parts.empty();
  if constexpr (std::is_same_v<Body, BarrierAcknowledge>) return !body.receipts.empty();
  if constexpr (std::is_same_v<Body, Publish>) return !body.rights.empty();
  return true;
}

template <typename Body>
void write(base::Buffer& out, const Body& body) {
  const bool grown = is_grown(body);
  base::FieldWriter writer(out, base::Counts::one_byte, grown);
  writer("kind", grown ? kGrownKind<Body> : kKind<Body>);
  CHECK(says_something(body));
  if constexpr (std::is_same_v<Body, ChangeMembers>) {
    write_member_set(writer.bytes(), body.set);
  } else {
    writer("", body);
  }
}

template <typename Body>
std::optional<Command::Body> read(base::Bytes bytes, bool grown) {
  base::FieldReader in(bytes, base::Counts::one_byte, grown);
  Body body;
  if constexpr (std::is_same_v<Body, ChangeMembers>) {
    body.set = read_member_set(in.bytes());
  } else {
    in("", body);
  }
  if (!in.finish() || !says_something(body) || is_grown(body) != grown) return std::nullopt;
  return body;
}

// Tries the alternatives in turn: the first whose kind fits is read.
template <std::size_t index = 0>
std::optional<Command::Body> read_body(std::uint8_t kind, base::Bytes bytes) {
  if constexpr (index == std::variant_size_v<Command::Body>) {
    return std::nullopt;
  } else {
    using Body = std::variant_alternative_t<index, Command::Body>;
    const bool grown = kGrownKind<Body> != 0 && kind == kGrownKind<Body>;
    return kind == kKind<Body> || grown ? read<Body>(bytes, grown)
                                        : read_body<index + 1>(kind, bytes);
  }
}

template <typename Bits>
Bits bits_of(base::ByteReader& in) {
  Bits value;
  const base::Bytes taken = in.bytes(value.bits.size());
  std::copy(taken.begin(), taken.end(), value.bits.begin());
  return value;
}

}  // namespace

Secret secret_of(base::ByteReader& in) {
  return bits_of<Secret>(in);
}
Instance instance_of(base::ByteReader& in) {
  return bits_of<Instance>(in);
}

void encode(const Command& command, base::Buffer& out) {
  encode(command.body, command.second, out);
}

void encode(const Command::Body& body, std::uint32_t second, base::Buffer& out) {
  base::ByteWriter(out).u32(second);
  std::visit([&](const auto& one) { write(out, one); }, body);
}

std::optional<Command> decode_command(const RingId& ring, base::Bytes bytes) {
  base::ByteReader in(bytes);
  Command command;
  command.ring = ring;
  command.second = in.u32();
  const std::uint8_t kind = in.u8();
  if (in.failed()) return std::nullopt;
  std::optional<Command::Body> body = read_body(kind, in.rest());
  if (!body) return std::nullopt;
  command.body = std::move(*body);
  return command;
}

}  // namespace lockd
