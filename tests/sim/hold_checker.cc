#include "tests/sim/hold_checker.h"

#include <algorithm>
#include <chrono>
#include <format>
#include <utility>

namespace sim {
namespace {

// The promise allows five times as much for a cold start.
constexpr base::Duration kAddedByRestoration = std::chrono::seconds(1);

// The command that ends a hold has to be sent and ordered.
constexpr base::Duration kTimeToOrder = std::chrono::milliseconds(1500);

std::string hold_text(base::SessionId id) {
  return std::format("the hold {}", base::value(id));
}

}  // namespace

// Good clocks drift by less than one percent. An id that no disk has reserved can be used again.
void HoldChecker::began(TrueTime now, base::SessionId hold, dlm::LockName request,
                        base::Duration length) {
  const auto known = holds_.find(hold);
  if (known != holds_.end() && known->second.request == request) return;
  holds_.insert_or_assign(hold, Hold{request, now, length, now + length * 99 / 100,
                                     now + length * 101 / 100 - without_quorum_});
}

void HoldChecker::ended_by_request(base::SessionId hold, dlm::LockName request) {
  const auto known = holds_.find(hold);
  if (known == holds_.end()) return;
  known->second.may_be_gone = true;
  known->second.ended_by = request;
}

bool HoldChecker::answered(dlm::LockName request, bool is_stored,
                           const std::set<base::SessionId>& holds) {
  bool is_new = false;
  for (auto& [id, hold] : holds_) {
    if (hold.ended_by == request && is_stored) is_new |= !std::exchange(hold.must_be_gone, true);
    if (hold.request != request) continue;
    if (is_stored) {
      is_new |= !std::exchange(hold.is_confirmed, true);
    } else {
      hold.may_be_gone = true;
      if (holds.contains(id)) report(hold_text(id) + " stays, although it was refused");
    }
  }
  return is_new;
}

void HoldChecker::expired(TrueTime now, base::SessionId hold) {
  const auto known = holds_.find(hold);
  if (known == holds_.end() || std::exchange(known->second.may_be_gone, true)) return;
  if (judges_time_ && now < known->second.earliest) report(hold_text(hold) + " ends early");
}

void HoldChecker::restores(TrueTime now, const std::vector<Voter>& members,
                           std::uint32_t votes_in_all) {
  for (auto& [id, hold] : holds_) {
    std::uint32_t undamaged_votes = 0;
    bool has_true_clock = false;
    for (const Voter& member : members) {
      if (member.damaged < hold.began) undamaged_votes += member.votes;
      if (!member.stored.contains(id)) continue;
      has_true_clock |= member.clock_ahead < hold.began;
      if (member.clock_back >= hold.began)
        hold.latest = std::max(hold.latest, now + hold.length * 101 / 100 - without_quorum_);
    }
    const bool is_stored =
        std::ranges::any_of(members, [&](const Voter& one) { return one.stored.contains(id); });
    if (is_stored && !has_true_clock) hold.earliest = {};
    if (2 * undamaged_votes <= votes_in_all) {
      hold.may_be_gone = true;
      hold.must_be_gone = false;
      hold.ended_by.reset();
    }
    hold.latest += kAddedByRestoration;
  }
}

bool HoldChecker::must_still_exist(const Hold& hold, TrueTime now) const {
  return judges_time_ && hold.is_confirmed && !hold.may_be_gone && now < hold.earliest;
}

void HoldChecker::has(TrueTime now, const std::set<base::SessionId>& holds) {
  for (const auto& [id, hold] : holds_) {
    if (!holds.contains(id)) {
      if (must_still_exist(hold, now)) report(hold_text(id) + " was confirmed, but is lost");
    } else if (hold.must_be_gone) {
      report(hold_text(id) + " is back, although its end was confirmed");
    } else if (judges_time_ && now > hold.latest + without_quorum_ + kTimeToOrder) {
      report(hold_text(id) + " ends late");
    }
  }
}

// If the power failed now, no majority could be without the news.
void HoldChecker::disks_have(TrueTime now, const std::vector<Voter>& members,
                             std::uint32_t votes_in_all) {
  for (const auto& [id, hold] : holds_) {
    const bool must_exist = must_still_exist(hold, now);
    if (!must_exist && !hold.must_be_gone) continue;
    std::uint32_t outdated_votes = 0;
    for (const Voter& member : members) {
      if (member.damaged < hold.began && member.stored.contains(id) != must_exist)
        outdated_votes += member.votes;
    }
    if (2 * outdated_votes >= votes_in_all) {
      report(std::format("the {} of {} was confirmed, but no majority has stored it",
                         must_exist ? "beginning" : "end", hold_text(id)));
    }
  }
}

void HoldChecker::promise_nothing() {
  holds_.clear();
}

void HoldChecker::report(std::string what) {
  if (!violation_) violation_ = {"KEPT", std::move(what)};
}

}  // namespace sim
