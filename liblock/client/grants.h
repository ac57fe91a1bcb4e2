// The locks that a client holds, with their blocking notifications and deadlock reports.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/lock_flags.h"
#include "liblock/client/common.h"

namespace liblock {

// A held lock, with the modes for which its holder has been notified (docs/locks.md).
// liblock/client/deadline.h tracks its deadline.
class Grant {
 public:
  Grant(base::Token token, base::LockMode mode) : token_(token), mode_(mode) {}

  base::Token token() const { return token_; }
  base::LockMode mode() const { return mode_; }

  void convert(base::Token token, base::LockMode mode) { *this = Grant(token, mode); }
  void demote() { convert(token_, base::LockMode::nl); }

  // Whether to notify the holder of a waiter for this mode. It is false if, since the grant, the
  // holder was notified of a mode that excludes at least as much. Neither PR nor CW covers the
  // other.
  bool hears_of(base::LockMode mode) {
    using base::LockMode;
    for (const LockMode heard :
         {LockMode::cr, LockMode::cw, LockMode::pr, LockMode::pw, LockMode::ex}) {
      if ((heard_ >> base::index_of(heard) & 1u) == 0) continue;
      if (heard == mode || (heard > mode && heard > LockMode::pr)) return false;
    }
    heard_ |= 1u << base::index_of(mode);
    return mode_ != LockMode::nl;
  }

  // The pending conversion.
  std::optional<base::RequestId> conversion;

  // It is a cached lock, and no daemon has said that the table has it [safety rule 67].
  bool under_right = false;

  // Its place, if it came from the client's cache (liblock/client/lent_locks.h).
  std::optional<std::size_t> lent_at;

 private:
  base::Token token_{};
  base::LockMode mode_{};
  unsigned heard_ = 0;  // A bit for each mode.
};

class Grants {
 public:
  explicit Grants(Common& common) : common_(common) {}

  Granted add(const protocol::Reply& granted);
  Grant* find(RequestId acquire);
  void erase(RequestId acquire) { held_.erase(acquire); }
  void clear() { held_.clear(); }

  const std::map<RequestId, Grant>& all() const { return held_; }
  std::map<RequestId, Grant>& all() { return held_; }

  std::vector<RequestId> ids() const;

  // Records a loss that has been reported. Only the last kLocksMax are kept.
  void note_lost(RequestId acquire);
  bool is_lost(RequestId acquire) const { return lost_.count(acquire) != 0; }
  bool take_lost(RequestId acquire) { return lost_.erase(acquire) != 0; }

  // Handles a blocking notification. One with a different token refers to an earlier grant, or to a
  // grant that has not arrived yet.
  void on(const protocol::Blocks& blocks);
  void tell_early_blocks(RequestId acquire);

  // Stores the cycle for the `deadlock` reply that follows.
  void on(const protocol::Deadlock& deadlock) { deadlock_ = deadlock; }
  DeadlockSteps take_deadlock(RequestId lock, RequestId operation);

  void on_disconnected() { early_blocks_.clear(); }
  void on_session_lost();

 private:
  Common& common_;
  std::map<RequestId, Grant> held_;
  std::set<RequestId> lost_;
  std::optional<protocol::Deadlock> deadlock_;  // The latest report, until its reply arrives.

  // The latest notification for each lock whose grant has not arrived yet after a resume.
  std::map<RequestId, protocol::Blocks> early_blocks_;
};

inline Granted Grants::add(const protocol::Reply& granted) {
  Grant& grant = held_.emplace(granted.request, Grant(granted.token, granted.mode)).first->second;
  grant.under_right = (granted.notes & base::grant_note::under_right) != 0;
  const protocol::GrantNotes notes = granted.notes & base::grant_note::all;
  return {granted.request, granted.token, granted.mode, notes, granted.value};
}

inline Grant* Grants::find(RequestId acquire) {
  const auto found = held_.find(acquire);
  return found == held_.end() ? nullptr : &found->second;
}

inline std::vector<RequestId> Grants::ids() const {
  std::vector<RequestId> ids;
  for (const auto& [request, grant] : held_) ids.push_back(request);
  return ids;
}

inline void Grants::note_lost(RequestId acquire) {
  lost_.insert(acquire);
  while (lost_.size() > kLocksMax) lost_.erase(lost_.begin());
}

inline void Grants::on(const protocol::Blocks& blocks) {
  Grant* held = find(blocks.acquire);
  if (held != nullptr && held->token() == blocks.token) {
    if (held->hears_of(blocks.mode)) {
      common_.tell(Blocked{blocks.acquire, blocks.token, blocks.mode});
    }
    return;
  }
  const bool awaited = held != nullptr ? held->conversion.has_value()
                                       : common_.requests.caller_of(blocks.acquire) != nullptr;
  if (awaited && early_blocks_.size() < kWaitingMax) {
    early_blocks_.insert_or_assign(blocks.acquire, blocks);
  }
}

inline void Grants::tell_early_blocks(RequestId acquire) {
  const auto found = early_blocks_.find(acquire);
  if (found == early_blocks_.end()) return;
  const protocol::Blocks blocks = found->second;
  early_blocks_.erase(found);
  on(blocks);
}

inline DeadlockSteps Grants::take_deadlock(RequestId lock, RequestId operation) {
  if (!deadlock_ || (deadlock_->request != lock && deadlock_->request != operation)) return {};
  return std::exchange(deadlock_, std::nullopt)->steps;
}

inline void Grants::on_session_lost() {
  deadlock_.reset();
  early_blocks_.clear();
}

}  // namespace liblock
