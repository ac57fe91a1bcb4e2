#include "liblock/client/grants.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock {

Granted Grants::add(const protocol::Reply& granted, std::string_view lockspace, base::Range range) {
  const bool cached = (granted.notes & base::grant_note::under_right) != 0;
  Grant grant(granted.token, granted.mode, range);
  grant.under_right = cached;
  grant.place = failed_work_.add(lockspace);
  (cached ? cached_ : held_).emplace(granted.request, grant);
  const protocol::GrantNotes notes = granted.notes & base::grant_note::all;
  return {granted.request, granted.token, granted.mode, notes, granted.value, range};
}

const Grant* Grants::find(RequestId acquire) const {
  if (const auto found = cached_.find(acquire); found != cached_.end()) return &found->second;
  const auto found = held_.find(acquire);
  return found == held_.end() ? nullptr : &found->second;
}

LockFlags Grants::erase(RequestId acquire) {
  auto node = cached_.extract(acquire);
  if (node.empty()) node = held_.extract(acquire);
  if (node.empty()) return 0;
  if (node.mapped().given_up) --given_up_;
  const bool awaits_more = failed_work_.remove(node.mapped().place);
  return awaits_more && !MUTANT("client_omits_more") ? base::lock_flag::more : 0;
}

LockFlags Grants::flags_of_unseen_lock() const {
  return failed_work_.awaits_any() && !MUTANT("withdrawal_completes_failure")
             ? base::lock_flag::more
             : 0;
}

void Grants::clear() {
  held_.clear();
  cached_.clear();
  failed_work_ = {};
  given_up_ = 0;
}

std::vector<RequestId> Grants::ids() const {
  std::vector<RequestId> ids;
  ids.reserve(size());
  for (const auto& [request, grant] : held_) ids.push_back(request);
  for (const auto& [request, grant] : cached_) ids.push_back(request);
  std::ranges::inplace_merge(ids, ids.begin() + std::ssize(held_));
  return ids;
}

void Grants::give_up_all() {
  for (auto* grants : {&held_, &cached_}) {
    for (auto& [request, grant] : *grants) {
      grant.given_up = true;
      common_.notes.on_loss(grant.place.lockspace);
    }
  }
  given_up_ = size();
}

void Grants::note_lost(RequestId acquire) {
  lost_.insert(lost_.end(), acquire);
  while (lost_.size() > kLocksMax) lost_.erase(lost_.begin());
}

void Grants::on(const protocol::Blocks& blocks) {
  Grant* held = find(blocks.acquire);
  if (held != nullptr && held->token() == blocks.token) {
    if (held->hears_of(blocks.mode)) {
      common_.tell(Blocked{blocks.acquire, blocks.token, blocks.mode, blocks.range});
    }
    return;
  }
  const bool awaited = held != nullptr ? held->conversion.has_value()
                                       : common_.requests.caller_of(blocks.acquire) != nullptr;
  if (awaited && early_blocks_.size() < kWaitingMax) {
    early_blocks_.insert_or_assign(blocks.acquire, blocks);
  }
}

void Grants::tell_early_blocks(RequestId acquire) {
  const auto found = early_blocks_.find(acquire);
  if (found == early_blocks_.end()) return;
  const protocol::Blocks blocks = found->second;
  early_blocks_.erase(found);
  on(blocks);
}

DeadlockSteps Grants::take_deadlock(RequestId lock, RequestId operation) {
  if (!deadlock_ || (deadlock_->request != lock && deadlock_->request != operation)) return {};
  return std::exchange(deadlock_, std::nullopt)->steps;
}

void Grants::on_session_lost() {
  deadlock_.reset();
  early_blocks_.clear();
}

}  // namespace liblock
