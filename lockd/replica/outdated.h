// Recognises the EXCHANGEs of daemons that are too old to work with this version. A round with such
// a daemon is declined [safety rule 143].
#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/mutant.h"
#include "lockd/replica/choice.h"

namespace lockd {

// The attempts that the sender has written or delivered, and that of its table.
inline std::vector<Attempt> attempts_in(const Exchange& told) {
  std::vector<Attempt> attempts;
  if (told.record) attempts = told.record->attempts;
  for (const Delivered& delivered : told.delivered) attempts.push_back(delivered.attempt);
  if (told.table) {
    const bool has_attempt = told.sets && told.sets->labelled;
    attempts.push_back(has_attempt ? *told.sets->labelled : Attempt{told.table->label.epoch, {}});
  }
  return attempts;
}

// Such a history was counted by configuration files, so no member set shows who may know more.
inline bool has_history_without_set(const Exchange& told) {
  const bool has_set = told.sets && told.sets->set != nullptr;
  return (told.record && told.record->last_active.number != 0 && !has_set) ||
         std::ranges::any_of(attempts_in(told), [](const Attempt& one) { return !one.basis; });
}

// Whether the sender rules out every round, whichever set and table would be chosen.
inline bool is_outdated(const Exchange& told) {
  if (!told.sets) return true;
  return (told.sets->reads < kOldestFormat && !MUTANT("outdated_member_accepted")) ||
         (has_history_without_set(told) && !MUTANT("history_without_set_accepted"));
}

// Whether the sender may be the reason why a round was declined.
inline bool may_cause_decline(const Exchange& told) {
  const auto is_old = [](const MemberSetPtr& set) { return set && set->format < kOldestFormat; };
  return is_outdated(told) || is_old(told.sets->set) || is_old(told.sets->wanted) ||
         std::ranges::any_of(attempts_in(told),
                             [&](const Attempt& one) { return is_old(one.basis->set); });
}

// No version can attempt a higher number than this in a round with these EXCHANGEs.
inline std::uint64_t highest_possible_attempt(const Exchanges& exchanges) {
  std::uint64_t highest = 0;
  const auto include = [&](const Epoch& epoch) { highest = std::max(highest, epoch.number); };
  for (const auto& [processor, told] : exchanges) {
    if (!told.sets && MUTANT("decline_ignores_plain_exchange")) continue;
    if (told.record) include(told.record->last_active);
    for (const Attempt& attempt : attempts_in(told)) include(attempt.epoch);
    if (!told.sets) continue;
    for (const Overruled& attempt : told.sets->overruled) include(attempt.epoch);
  }
  return highest + 1;
}

}  // namespace lockd
