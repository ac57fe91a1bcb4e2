#include "lockd/members/member_set.h"

#include <algorithm>

#include "base/check.h"
#include "base/fields.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "base/token_clock.h"
#include "evs/config.h"

namespace lockd {

namespace {

constexpr std::uint8_t kWitness = 1;
constexpr std::uint8_t kJoining = 2;
constexpr std::uint8_t kPlaced = 4;
constexpr std::size_t kChangeBytesMax = 256;

// A full set grows when "lockd init --migrate" raises its format, because each retaining lockspace
// gains three flags.
constexpr std::size_t kMigrationBytesMax = 3 * base::kRetainingLockspacesMax;

// The formats that have changed the layout of a set.
constexpr Format kFormatOfSettings = 3;
constexpr Format kFormatOfRules = 5;
constexpr Format kFormatOfBans = 8;        // Also the former members.
constexpr Format kFormatOfRetention = 12;  // Also the floor of the tokens, and the hold.
constexpr Format kFormatOfMachines = 13;   // Also the lock API, and three flags of each mark.

void write_text(base::ByteWriter& out, const std::string& text) {
  out.bytes16(base::bytes_of(text));
}

// Behind its length, so that what a later version adds at the end can be kept.
void write_member(base::ByteWriter& out, const Member& member, Format format) {
  base::Buffer bytes;
  base::ByteWriter fields(bytes);
  fields.node(member.id);
  for (const std::uint8_t byte : member.store) fields.u8(byte);
  fields.u8(member.votes);
  fields.u8(static_cast<std::uint8_t>((member.witness ? kWitness : 0) |
                                      (member.joining ? kJoining : 0) |
                                      (member.placed ? kPlaced : 0)));
  write_text(fields, member.name);
  fields.u8(static_cast<std::uint8_t>(member.addresses.size()));
  for (const std::string& address : member.addresses) write_text(fields, address);
  if (format >= kFormatOfMachines &&
      (member.machine != 0 || member.replaced || !member.more.empty())) {
    fields.u64(member.machine);
    fields.u8(member.replaced ? 1 : 0);
  }
  fields.bytes(member.more);
  out.bytes16(bytes);
}

Member read_member(base::ByteReader& in, Format format) {
  base::ByteReader fields(in.bytes16());
  Member member;
  member.id = fields.node();
  for (std::uint8_t& byte : member.store) byte = fields.u8();
  member.votes = fields.u8();
  const std::uint8_t flags = fields.u8();
  if (flags > (kWitness | kJoining | kPlaced)) fields.fail();
  member.witness = (flags & kWitness) != 0;
  member.joining = (flags & kJoining) != 0;
  member.placed = (flags & kPlaced) != 0;
  member.name = fields.text16(kMemberNameBytesMax);
  member.addresses.resize(fields.count8(kMemberAddressesMax));
  for (std::string& address : member.addresses) address = fields.text16(kMemberAddressBytesMax);
  if (format >= kFormatOfMachines && fields.left() > 0) {
    member.machine = fields.u64();
    member.replaced = fields.count8(1) == 1;
  }
  const base::Bytes more = fields.rest();
  member.more.assign(more.begin(), more.end());
  if (fields.failed()) in.fail();
  return member;
}

bool has_lock_api(const ClusterSettings& settings, Format format) {
  return format >= kFormatOfMachines &&
         (settings.lock_api != base::LockApi() || !settings.more.empty());
}

std::size_t lock_api_bytes(const MemberSet& set) {
  if (!has_lock_api(set.settings, set.format)) return 0;
  base::Buffer bytes;
  base::FieldWriter(bytes, base::Counts::one_byte)("lock_api", set.settings.lock_api);
  return bytes.size();
}

// Without rules there is no count of them either, unless something follows: so a set has the bytes
// that it had before there were any.
void write_settings(base::ByteWriter& out, const ClusterSettings& settings, Format format) {
  base::Buffer bytes;
  base::FieldWriter fields(bytes, base::Counts::one_byte, format >= kFormatOfMachines);
  fields("sessions_per_user", settings.sessions_per_user);
  const bool has_api = has_lock_api(settings, format);
  const bool has_hold =
      format >= kFormatOfRetention && (settings.holds_format || has_api || !settings.more.empty());
  const bool has_marks = format >= kFormatOfRetention && (!settings.retaining.empty() || has_hold);
  const bool has_floor = format >= kFormatOfRetention && (settings.token_floor != 0 || has_marks);
  const bool has_lists =
      format >= kFormatOfBans && (!settings.bans.empty() || !settings.former_members.empty() ||
                                  has_floor || !settings.more.empty());
  const bool counted = !settings.rules.empty() || has_lists || !settings.more.empty();
  if (format >= kFormatOfRules && counted) {
    fields.list("rules", settings.rules, base::kAccessRulesMax);
  }
  if (has_lists) {
    fields.list("bans", settings.bans, base::kAgentBansMax);
    fields.list("former_members", settings.former_members, kFormerMembersMax);
  }
  if (has_floor) fields("token_floor", settings.token_floor);
  if (has_marks) fields.list("retaining", settings.retaining, base::kRetainingLockspacesMax);
  if (has_hold) fields("holds_format", settings.holds_format);
  if (has_api) fields("lock_api", settings.lock_api);
  fields.bytes().bytes(settings.more);
  out.bytes16(bytes);
}

ClusterSettings read_settings(base::ByteReader& in, Format format) {
  base::FieldReader fields(in.bytes16(), base::Counts::one_byte, format >= kFormatOfMachines);
  ClusterSettings settings;
  fields("sessions_per_user", settings.sessions_per_user);
  if (format >= kFormatOfRules && fields.bytes().left() > 0) {
    fields.list("rules", settings.rules, base::kAccessRulesMax);
  }
  if (format >= kFormatOfBans && fields.bytes().left() > 0) {
    fields.list("bans", settings.bans, base::kAgentBansMax);
    fields.list("former_members", settings.former_members, kFormerMembersMax);
  }
  if (format >= kFormatOfRetention && fields.bytes().left() > 0) {
    fields("token_floor", settings.token_floor);
    if (settings.token_floor > base::kTokenFloorMax) in.fail();
  }
  if (format >= kFormatOfRetention && fields.bytes().left() > 0)
    fields.list("retaining", settings.retaining, base::kRetainingLockspacesMax);
  if (format >= kFormatOfRetention && fields.bytes().left() > 0)
    fields("holds_format", settings.holds_format);
  if (format >= kFormatOfMachines && fields.bytes().left() > 0) {
    fields("lock_api", settings.lock_api);
    if (settings.lock_api.list_bytes() > base::kCallerListBytesMax) in.fail();
  }
  const base::Bytes more = fields.bytes().rest();
  settings.more.assign(more.begin(), more.end());
  if (!fields.finish()) in.fail();
  return settings;
}

}  // namespace

MachineId identify_machine(base::NodeId node, const StoreId& store, std::uint64_t machine_id) {
  if (MUTANT("machine_is_node_id")) return base::value(node);
  const std::uint64_t seed = (MUTANT("machine_is_disk") ? 0 : machine_id) + base::value(node);
  return base::hash_bytes(seed, std::as_bytes(std::span(store))) | 1;
}

const Member* MemberSet::find(base::NodeId node) const {
  const auto at = std::find_if(members.begin(), members.end(),
                               [node](const Member& member) { return member.id == node; });
  return at == members.end() ? nullptr : &*at;
}

std::string name_of(const MemberSet& set, base::NodeId node) {
  const Member* const named = set.find(node);
  if (named == nullptr || !base::is_node_name(named->name)) return "";
  const bool alone =
      std::none_of(set.members.begin(), set.members.end(), [&](const Member& member) {
        return member.id != node && base::is_same_node_name(member.name, named->name);
      });
  return alone ? named->name : "";
}

std::uint32_t votes_of(const MemberSet& set) {
  std::uint32_t votes = 0;
  for (const Member& member : set.members) votes += member.joining ? 0 : member.votes;
  return votes;
}

std::uint32_t votes_of(const MemberSet& set, std::span<const Disk> disks) {
  std::uint32_t votes = 0;
  for (const Member& member : set.members) {
    const bool here = std::any_of(disks.begin(), disks.end(), [&](const Disk& disk) {
      return disk.node == member.id && (disk.store == member.store || MUTANT("votes_by_id_alone"));
    });
    votes += here && !member.joining ? member.votes : 0;
  }
  return votes;
}

bool has_disk(const MemberSet& set, const Disk& disk) {
  const Member* member = set.find(disk.node);
  return member != nullptr && member->store == disk.store;
}

std::size_t bytes_of(const MemberSet& set) {
  base::Buffer bytes;
  base::ByteWriter out(bytes);
  write_member_set(out, set);
  return bytes.size() - lock_api_bytes(set);
}

void write_member_set(base::ByteWriter& out, const MemberSet& set) {
  out.u32(set.version);
  out.u16(set.format);
  out.u64(set.id);
  out.u64(set.after);
  out.ring(set.founded);
  write_text(out, set.change);
  out.u8(static_cast<std::uint8_t>(set.members.size()));
  for (const Member& member : set.members) write_member(out, member, set.format);
  if (set.format >= kFormatOfSettings) write_settings(out, set.settings, set.format);
}

MemberSet read_member_set(base::ByteReader& in) {
  const std::size_t before = in.left();
  MemberSet set;
  set.version = in.u32();
  set.format = in.u16();
  set.id = in.u64();
  set.after = in.u64();
  set.founded = in.ring();
  set.change = in.text16(kChangeBytesMax);
  set.members.resize(in.count8(evs::kMembersMax));
  for (Member& member : set.members) member = read_member(in, set.format);
  if (set.format >= kFormatOfSettings) set.settings = read_settings(in, set.format);
  const bool sorted = std::adjacent_find(set.members.begin(), set.members.end(),
                                         [](const Member& a, const Member& b) {
                                           return a.id >= b.id;
                                         }) == set.members.end();
  if (!sorted || set.format == 0 ||
      before - in.left() > kMemberSetBytesMax + kMigrationBytesMax + lock_api_bytes(set))
    in.fail();
  return set;
}

}  // namespace lockd
