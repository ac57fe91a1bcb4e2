#include "lockd/migrate/migration.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "lockd/record/legacy.h"

namespace lockd {
namespace {

// The members were a list in each node's file.
constexpr base::Format kListFormat = 1;

// Fencing tokens have followed the wall clock since this format.
constexpr base::Format kClockTokenFormat = 12;

bool lacks_basis(const Attempt& attempt) {
  return attempt.basis == nullptr;
}

MemberSetPtr raised(const MemberSetPtr& set) {
  if (set == nullptr || set->format >= base::kOldestFormat) return set;
  MemberSet copy = *set;
  copy.format = base::kOldestFormat;
  if (MUTANT("migration_changes_set_id")) ++copy.id;
  if (MUTANT("migration_drops_settings")) copy.settings = {};
  return std::make_shared<const MemberSet>(std::move(copy));
}

// The disk forgets its promises, so no set that names it may count it again [safety rule 31].
Record founding_record(const Record& old, const StoreId& new_store) {
  const StoreId& store = MUTANT("migration_keeps_store_id") ? old.store : new_store;
  Record record = initial_record(old.cluster, store, old.node);
  record.generation = old.generation;
  if (!MUTANT("migration_gives_a_vote")) record.role = old.role;
  if (!MUTANT("migration_forgets_ceiling")) record.token_ceiling = old.token_ceiling;
  if (!MUTANT("migration_forgets_lease")) record.lease_max = old.lease_max;
  return record;
}

Record with_raised_sets(Record record) {
  // From now on, a recovery assumes that the lost nodes' tokens have followed the clock, and no
  // longer adds this reserve itself [safety rule 73].
  if (record.set && record.set->format < kClockTokenFormat && !MUTANT("migration_adds_no_reserve"))
    record.token_ceiling += kLostTokensMax;

  // Attempts of format 1 have not counted since the first set was active.
  std::erase_if(record.attempts, lacks_basis);
  if (MUTANT("migration_drops_attempts")) record.attempts.clear();
  record.set = raised(record.set);
  for (Attempt& attempt : record.attempts) {
    Basis basis = *attempt.basis;
    basis.set = raised(basis.set);
    basis.last_set = raised(basis.last_set);
    attempt.basis = std::make_shared<const Basis>(std::move(basis));
  }
  return record;
}

}  // namespace

bool is_unused(const Record& record) {
  return record.last_active.number == 0 && record.set == nullptr && record.attempts.empty() &&
         record.overruled.empty() && record.role != RecordRole::removed;
}

base::Format oldest_format_in(const Record& record) {
  base::Format oldest = base::kNewestFormat;
  if (record.set != nullptr) {
    oldest = record.set->format;
  } else if (record.last_active.number != 0) {
    oldest = kListFormat;
  }
  if (MUTANT("old_attempt_is_accepted")) return oldest;
  for (const Attempt& attempt : record.attempts)
    oldest = std::min(oldest, lacks_basis(attempt) ? kListFormat : attempt.basis->set->format);
  return oldest;
}

// An attempt that names the first set makes no difference. Only some disks may have written it, and
// they could neither finish it without the others nor found a cluster with them.
bool founds_again(const Record& record) {
  const bool has_members = record.set != nullptr && record.set->format > kListFormat;
  return !has_members && oldest_format_in(record) <= kListFormat;
}

Record migrated(Record record, const StoreId& new_store) {
  if (!needs_migration(record)) return record;
  ++record.generation;
  return founds_again(record) ? founding_record(record, new_store)
                              : with_raised_sets(std::move(record));
}

}  // namespace lockd
