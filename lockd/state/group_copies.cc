#include "lockd/state/group_copies.h"

#include <algorithm>

#include "base/check.h"
#include "base/fields.h"
#include "base/mutant.h"
#include "dlm/slots.h"
#include "lockd/state/shares.h"

namespace lockd {
namespace {

using base::GroupKey;
using base::StatePosition;
using PresentCopies = std::map<std::uint64_t, const ClaimGroup::Copy*>;

void head_fields(auto& io, auto& record) {
  io("generation", record.generation);
  io("view", record.view);
  io("base", record.base);
  io("is_gap", record.is_gap);
  io("node", record.owner.first);
  io("uid", record.owner.second);
  io("ended", record.ended);
}

void entry_fields(auto& io, auto& entry) {
  io("id", entry.id);
  io("member", entry.member);
  io("pid", entry.pid);
  io.short_text("name", entry.name, kCopyNameBytesMax);
  io("generation", entry.generation);
  io("saw_view", entry.saw_view);
  io("complete_in", entry.complete_in);
  io("machine", entry.host.machine);
  io("boot", entry.host.boot);
  io("is_running", entry.is_running);
}

std::uint64_t copy_hash(const GroupKey& group, std::initializer_list<std::uint64_t> fields) {
  std::uint64_t hash = dlm::hash_bytes(fields.size(), group.bytes);
  for (const std::uint64_t field : fields) hash = dlm::mix(hash, field);
  return hash;
}

std::uint64_t copy_hash(const GroupKey& group, const GroupRecord& record) {
  const base::RingId& ring = record.view.configuration;
  return copy_hash(
      group, {record.generation, ring.sequence, base::value(ring.representative), ring.nonce,
              record.view.number, record.view.retry, record.base.generation, record.base.messages,
              record.is_gap, base::value(record.owner.first), record.owner.second, record.ended});
}

std::uint64_t copy_hash(const GroupKey& group, const CopyEntry& entry) {
  const base::Processor& node = entry.member.node;
  return dlm::hash_bytes(
      copy_hash(group, {entry.id.number, entry.id.connection, entry.id.rejoins,
                        base::value(node.node), base::value(node.incarnation), entry.member.number,
                        entry.pid, entry.generation, entry.saw_view, entry.complete_in,
                        entry.host.machine, entry.host.boot, entry.is_running}),
      base::bytes_of(entry.name));
}

// An abandoned connection can linger in the view. Only a copy's latest connection speaks for it.
PresentCopies present_copies(const ClaimGroup& claim, const GroupRecord* record) {
  PresentCopies present;
  for (const ClaimGroup::Copy& copy : claim.copies) {
    const CopyEntry* entry = record != nullptr ? record->find(copy.id.number) : nullptr;
    if (copy.id.number == 0 || (entry != nullptr && copy.id.connection < entry->id.connection))
      continue;
    const ClaimGroup::Copy*& latest = present[copy.id.number];
    if (latest == nullptr || latest->id.connection <= copy.id.connection) latest = &copy;
  }
  return present;
}

const CopyEntry* entry_of_claimant(const ClaimGroup& claim, const GroupRecord& record) {
  const auto copy = std::ranges::find(claim.copies, claim.claimant, &ClaimGroup::Copy::member);
  return copy == claim.copies.end() ? nullptr : record.find(copy->id.number);
}

// The claimant has been in the group since before the newest grant, and its stream has not shown
// that grant. Safe delivery then rules out that any member has confirmed a write under it.
bool replaces_unused_grant(const ClaimGroup& claim, const GroupRecord& record) {
  const CopyEntry* entry = entry_of_claimant(claim, record);
  return entry != nullptr && entry->member == claim.claimant && entry->saw_view &&
         (claim.last_seen < record.generation || MUTANT("copies_used_grant_counts_as_unused")) &&
         claim.position >= record.base && !MUTANT("copies_no_unused_grant_rule");
}

// Whether a copy of this generation can have a confirmed write that the position lacks.
bool may_be_ahead(std::uint64_t generation, const StatePosition& position) {
  return position.is_whole() ? generation > position.generation : generation >= position.generation;
}

bool is_awaited(const CopyEntry& entry, const StatePosition& position) {
  if (MUTANT("copies_old_whole_awaits_nobody") && position.is_whole()) return false;
  if (MUTANT("copies_open_awaits_only_newer")) return entry.generation > position.generation;
  if (MUTANT("copies_whole_awaits_own_generation")) return entry.generation >= position.generation;
  return may_be_ahead(entry.generation, position);
}

ClaimJudgement judge_without_record(const PresentCopies& present) {
  ClaimJudgement judgement;
  judgement.is_gap = !MUTANT("copies_missing_record_is_no_gap");
  for (const auto& [number, copy] : present) judgement.silent += copy->is_heard ? 0 : 1;
  return judgement;
}

ClaimJudgement judge_by_record(const ClaimGroup& claim, const PresentCopies& present,
                               const GroupRecord& record) {
  ClaimJudgement judgement;
  judgement.replaces_unused = replaces_unused_grant(claim, record);
  StatePosition position = claim.position;
  if (judgement.replaces_unused ||
      (MUTANT("copies_newest_counts_as_whole") && position.generation == record.generation))
    position = {record.generation, StatePosition::kAllMessages};

  for (const auto& [number, entry] : record.entries) {
    if (MUTANT("copies_newcomer_awaits_nobody") && !entry_of_claimant(claim, record)) break;
    if (!is_awaited(entry, position)) continue;
    if (const auto copy = present.find(number); copy == present.end()) {
      judgement.missing.push_back(&entry);
    } else if (!copy->second->is_heard) {
      ++judgement.silent;
    }
  }

  // The lowest position is a gap too, because every value of `ended` reaches it.
  const bool misses_ended = may_be_ahead(
      record.ended, MUTANT("copies_ended_peer_is_no_gap") ? position.whole() : position);
  const bool misses_known =
      claim.knows_higher && !judgement.replaces_unused && !MUTANT("copies_knows_higher_ignored");
  // The newest grant's gap has not become part of a state from before that grant.
  const bool misses_gap = record.is_gap && claim.position.generation < record.generation &&
                          !MUTANT("copies_gap_of_unused_grant_forgotten");
  judgement.is_gap = misses_ended || misses_known || misses_gap || position == StatePosition{};
  return judgement;
}

// What the former node has said about the process does not apply on another one.
void move_entry(CopyEntry& entry, const base::CopyId& id, const base::MemberId& member) {
  entry.id = id;
  if (entry.member == member) return;
  if (entry.member.node.node != member.node.node) {
    entry.host = {};
    entry.is_running = false;
  }
  entry.member = member;
  entry.saw_view = false;
}

}  // namespace

const CopyEntry* GroupRecord::find(std::uint64_t copy) const {
  const auto found = entries.find(copy);
  return found == entries.end() ? nullptr : &found->second;
}

const GroupRecord* GroupCopies::find(const GroupKey& group) const {
  const auto found = records_.find(group);
  return found == records_.end() ? nullptr : &found->second;
}

ClaimJudgement GroupCopies::judge(const ClaimGroup& claim, const base::RingId& ring) const {
  if (claim.view.configuration != ring) return {};
  const GroupRecord* record = find(claim.group);
  if (record != nullptr && record->view.configuration == ring && claim.view <= record->view)
    return {claim.view == record->view ? ClaimJudgement::Outcome::repeated
                                       : ClaimJudgement::Outcome::postponed,
            record->is_gap};

  const PresentCopies present = present_copies(claim, record);
  ClaimJudgement judgement =
      record != nullptr ? judge_by_record(claim, present, *record) : judge_without_record(present);
  std::size_t more = 0;
  for (const auto& [number, copy] : present)
    more += record != nullptr && record->entries.contains(number) ? 0 : 1;
  if (!judgement.missing.empty() || judgement.silent > 0) {
    judgement.outcome = ClaimJudgement::Outcome::unheard;
  } else if (!present.empty()) {
    judgement.outcome = more == 0 || has_room(claim, more) ? ClaimJudgement::Outcome::grantable
                                                           : ClaimJudgement::Outcome::full;
  }
  return judgement;
}

// The claimant's user takes over the whole record.
bool GroupCopies::has_room(const ClaimGroup& claim, std::size_t more) const {
  return lets_take(kEntriesMax, entries_, more, claim.uid == 0, [&] {
    const std::pair owner{claim.claimant.node.node, claim.uid};
    const auto own = entries_by_owner_.find(owner);
    const GroupRecord* record = find(claim.group);
    return (own == entries_by_owner_.end() ? 0 : own->second) +
           (record != nullptr && record->owner != owner ? record->entries.size() : 0);
  });
}

void GroupCopies::grant(const ClaimGroup& claim, const ClaimJudgement& judgement,
                        std::uint64_t generation) {
  CHECK(judgement.outcome == ClaimJudgement::Outcome::grantable);
  const GroupKey& group = claim.group;
  const auto [place, is_new] = records_.try_emplace(group);
  GroupRecord& record = place->second;
  if (!is_new) uncount(group, record);
  record.generation = MUTANT("copies_generations_count_up") ? record.generation + 1 : generation;
  record.view = claim.view;
  if (!judgement.replaces_unused) record.base = claim.position;
  record.is_gap = judgement.is_gap;
  record.owner = {claim.claimant.node.node, claim.uid};

  for (const auto& [number, copy] : present_copies(claim, &record)) {
    if (MUTANT("copies_joiners_unlisted") && copy->member != claim.claimant &&
        (!copy->is_heard || !record.entries.contains(number)))
      continue;
    const auto [listed, is_new_entry] = record.entries.try_emplace(number);
    CopyEntry& entry = listed->second;
    if (!is_new_entry) digest_ -= copy_hash(group, entry);
    move_entry(entry, copy->id, copy->member);
    entry.pid = copy->pid;
    entry.name = copy->name;
    entry.generation = record.generation;
    entry.saw_view = true;
    digest_ += copy_hash(group, entry);
  }

  std::vector<std::pair<std::uint64_t, std::uint64_t>> absent;
  for (auto& [number, entry] : record.entries) {
    if (entry.generation == record.generation) continue;
    absent.emplace_back(entry.generation, number);
    if (!entry.saw_view) continue;
    digest_ -= copy_hash(group, entry);
    entry.saw_view = false;
    digest_ += copy_hash(group, entry);
  }
  const std::size_t kept = MUTANT("copies_claim_drops_absent") ? 0 : kAbsentMax;
  if (absent.size() > kept) {
    std::ranges::sort(absent);
    absent.resize(absent.size() - kept);
    for (const auto& oldest : absent) end_entry(group, record, oldest.second);
  }
  count(group, record);
}

void GroupCopies::update(const UpdateCopies& command) {
  const GroupKey& group = command.group;
  const auto place = records_.find(group);
  if (place == records_.end()) return;
  GroupRecord& record = place->second;
  uncount(group, record);
  for (const UpdateCopies::Update& update : command.updates) {
    const auto listed = record.entries.find(update.id.number);
    if (listed == record.entries.end() || update.id.connection < listed->second.id.connection)
      continue;
    CopyEntry& entry = listed->second;
    digest_ -= copy_hash(group, entry);
    move_entry(entry, update.id, update.member);
    entry.complete_in = update.complete_in;
    entry.host = {update.machine, update.boot};
    entry.is_running = update.is_running;
    digest_ += copy_hash(group, entry);
  }
  const auto hits = [](const UpdateCopies::End& end, std::uint64_t generation) {
    return end.generation == 0 || end.generation == generation;
  };
  if (command.cause != UpdateCopies::Cause::old_library) {
    for (const UpdateCopies::End& end : command.ends) {
      const CopyEntry* entry = record.find(end.copy);
      if (entry != nullptr && hits(end, entry->generation)) end_entry(group, record, end.copy);
    }
  } else if (command.ends.empty() || hits(command.ends.front(), record.generation)) {
    // A late command must not drop a grant from after the old library's departure.
    while (!record.entries.empty()) end_entry(group, record, record.entries.begin()->first);
  }
  if (record.entries.empty()) {
    records_.erase(place);
  } else {
    count(group, record);
  }
}

void GroupCopies::end_entry(const GroupKey& group, GroupRecord& record, std::uint64_t copy) {
  const auto entry = record.entries.extract(copy);
  record.ended = std::max(record.ended, entry.mapped().generation);
  digest_ -= copy_hash(group, entry.mapped());
}

void GroupCopies::uncount(const GroupKey& group, const GroupRecord& record) {
  digest_ -= copy_hash(group, record);
  entries_ -= record.entries.size();
  if ((entries_by_owner_[record.owner] -= record.entries.size()) == 0)
    entries_by_owner_.erase(record.owner);
}

void GroupCopies::count(const GroupKey& group, const GroupRecord& record) {
  digest_ += copy_hash(group, record);
  entries_ += record.entries.size();
  entries_by_owner_[record.owner] += record.entries.size();
}

base::Steps GroupCopies::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(records_.size()));
  base::Buffer bytes;
  for (const auto& [group, record] : records_) {
    bytes.clear();
    base::FieldWriter io(bytes, base::Counts::one_byte);
    io("group", group);
    head_fields(io, record);
    io("entries", static_cast<std::uint32_t>(record.entries.size()));
    for (const auto& [number, entry] : record.entries) {
      entry_fields(io, entry);
      co_yield 1;
    }
    out.bytes32(bytes);
  }
}

base::Steps GroupCopies::read_image(base::ByteReader& in) {
  for (std::uint32_t records = in.u32(); records > 0 && !in.failed(); --records) {
    base::FieldReader io(in.bytes32(), base::Counts::one_byte);
    GroupKey group;
    GroupRecord record;
    io("group", group);
    head_fields(io, record);
    std::uint64_t previous = 0;
    for (std::uint32_t left = io.bytes().u32(); left > 0 && !io.bytes().failed(); --left) {
      CopyEntry entry;
      entry_fields(io, entry);
      if (entry.id.number <= std::exchange(previous, entry.id.number) ||
          entry.generation > record.generation)
        io.bytes().fail();
      digest_ += copy_hash(group, entry);
      record.entries.emplace_hint(record.entries.end(), previous, std::move(entry));
      co_yield 1;
    }
    const bool is_in_order = records_.empty() || records_.rbegin()->first < group;
    count(group, record);
    if (!io.finish() || !is_in_order || record.entries.empty() || entries_ > kEntriesMax) in.fail();
    records_.emplace_hint(records_.end(), group, std::move(record));
  }
}

}  // namespace lockd
