#include "lockd/clients/cache/rights.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/moment.h"
#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

using base::lock_flag::force;
using base::lock_flag::no_queue;

// To put a lock with an old token into its place costs a step for each younger one of the session.
constexpr std::size_t kLocksOfSessionMax = 1024;

// The length of the first name tells where the second one begins.
std::string key_of(std::string_view lockspace, std::string_view resource) {
  std::string key(1, static_cast<char>(lockspace.size()));
  key.append(lockspace).append(resource);
  return key;
}

std::string key_of(const dlm::ResourceName& name) {
  return key_of(base::text_of(name.lockspace), base::text_of(name.resource));
}

// Whether an entry dates from before the fencing tokens were raised [safety rule 80].
bool is_below_floor(const State& table, const dlm::LockView& entry) {
  return !MUTANT("cache_ignores_token_floor") &&
         base::value(entry.token) <= table.membership()->in_force->settings.token_floor;
}

// The table must know every holder in such a lockspace [safety rule 100].
bool is_retaining(const State& table, base::Bytes lockspace) {
  return table.find_retaining(lockspace) != nullptr && !MUTANT("retention_cache_not_recalled");
}

}  // namespace

// ---- What clients ask for ----

// Whether the table would take every lock that the session can have by then, and so many more. The
// count is generous, because it includes the cached locks of all sessions at this daemon.
bool Rights::has_room(const SessionSlot& slot, std::size_t more) const {
  if (MUTANT("publish_ignores_session_limit")) return true;
  const State* table = replica_.last_table();
  if (table == nullptr) return false;
  const std::size_t in_table = table->locks().count_of(slot.id);
  const std::size_t at_most = in_table + protocol::kPartsMax * slot.unanswered.size() +
                              held_.size() + lent_.size() + kHoldsMax * leaving_.size();
  return in_table < kLocksOfSessionMax && at_most + more <= table->limits().locks.locks;
}

void Rights::make_room(Instant now, const SessionSlot& slot, std::size_t locks) {
  if (held_.empty() && lent_.empty()) return;
  if (!has_room(slot, locks)) publish(now, slot.id);
}

// A cache entry waits only for this node's lease, but a resumed session may rely on a longer
// promise of its previous node [safety rule 89].
bool Rights::may_cache_for(const SessionSlot& slot, const State& table) const {
  if (MUTANT("long_lease_gets_cached_locks") && slot.final_lease > table.lease_at(self_.node))
    return true;
  return slot.takes_rights && slot.final_lease <= table.lease_at(self_.node);
}

// Only what nobody else has to know of [safety rule 64].
bool Rights::may_grant(Instant now, const SessionSlot& slot, const protocol::Acquire& asked,
                       const Right& right) const {
  const State* table = replica_.table();
  const bool fresh = slot.repeats_up_to && asked.request > *slot.repeats_up_to &&
                     slot.unanswered.count(asked.request) == 0;
  const bool room = right.holds.size() < kHoldsMax && (right.last_token + 1 < right.tokens_end ||
                                                       MUTANT("right_without_end_of_tokens"));
  // The table can be ahead of the slot: the client may have gone on at another node.
  const bool here = replica_.lease_left(now, slot.id, slot.generation) > base::Duration::zero() ||
                    MUTANT("right_used_without_lease") || MUTANT("right_grants_to_moved_session");
  return table != nullptr && here && reviewed_ == replica_.table_version() &&
         slot.phase == SessionSlot::Phase::attached && may_cache_for(slot, *table) &&
         asked.plain() && room && (fresh || MUTANT("right_grants_repeated")) &&
         dlm::covers(right.mode, asked.mode) && has_room(slot, 1) &&
         !is_retaining(*table, base::bytes_of(asked.lockspace)) &&
         table->lets_hold(slot.id, asked.lockspace, held_.size() + 1);
}

std::optional<Reply> Rights::acquire(Instant now, const SessionSlot& slot,
                                     const protocol::Acquire& asked) {
  const auto found = rights_.find(key_of(asked.lockspace, asked.resource));
  if (found == rights_.end()) return std::nullopt;
  recall(now, found);
  Right& right = found->second;
  const bool free = std::all_of(right.holds.begin(), right.holds.end(), [&](const Held& held) {
    return dlm::compatible(held.mode, asked.mode);
  });
  if (!may_grant(now, slot, asked, right) || (!free && (asked.flags & no_queue) == 0)) {
    if (right.last_token + 1 == right.tokens_end) uses_.ran_out(found->first);
    publish(now, found, statistics_.needed);
    return std::nullopt;
  }
  if (!free) return Reply{asked.request, Status::busy, {}, {}};

  const Token token{++right.last_token};
  hold(now, found, {slot.id, slot.generation, asked.request, token, asked.mode, asked.owner});
  right.uses_in_a_row = right.user == slot.id ? right.uses_in_a_row + 1 : 1;
  right.user = slot.id;
  ++statistics_.granted;
  MOMENT("cached_grant");
  return Reply{asked.request, Status::granted, asked.mode, token, base::grant_note::under_right};
}

// One that is held already is named by a client that means no good.
void Rights::hold(Instant now, ByName::iterator found, const Hold& hold) {
  if (!held_.emplace(dlm::LockName{hold.session, hold.lock}, found).second) return;
  Held held;
  static_cast<Hold&>(held) = hold;
  held.since = now.boot;
  found->second.holds.push_back(held);
  use(now, found);
  look_soon(now);
}

void Rights::use(Instant now, ByName::iterator found) {
  found->second.used = now.boot;
  by_use_.splice(by_use_.end(), by_use_, found->second.place);
}

// Also what is held by a loan: that is one no more then.
std::map<dlm::LockName, Rights::ByName::iterator>::iterator Rights::find_held(Instant now,
                                                                              SessionId session,
                                                                              RequestId lock) {
  const auto found = held_.find({session, lock});
  if (found != held_.end() || base::value(lock) < protocol::kFirstLent) return found;
  for (auto at = lent_.lower_bound({session, 0}); at != lent_.end() && at->first.session == session;
       ++at) {
    if (at->second->second.loan->place().acquire() != lock) continue;
    recall(now, at->second);
    break;
  }
  return held_.find({session, lock});
}

std::optional<Rights::Released> Rights::release(Instant now, SessionSlot& slot,
                                                const protocol::Release& asked) {
  const auto found = find_held(now, slot.id, asked.lock);
  if (found == held_.end()) {
    // Its release follows it into the order: nothing needs to be said of it.
    for (Leaving& leaving : leaving_) {
      std::erase_if(leaving.holds, [&](const Hold& hold) {
        return hold.session == slot.id && hold.lock == asked.lock;
      });
    }
    return std::nullopt;
  }
  const ByName::iterator right = found->second;
  std::vector<Held>& holds = right->second.holds;
  const auto held = std::find_if(holds.begin(), holds.end(), [&](const Held& one) {
    return one.session == slot.id && one.lock == asked.lock;
  });
  if (held->token != asked.token && (asked.flags & force) == 0) {
    return Released{{asked.request, Status::wrong_token, {}, {}}, {}};
  }
  holds.erase(held);
  held_.erase(found);
  return Released{{asked.request, Status::released, {}, {}}, lend(now, slot, right)};
}

base::LockFlags Rights::wish(Instant now, const SessionSlot& slot, RequestId lock) {
  const State* table = replica_.table();
  if (!config_.wanted || ended_ || table == nullptr || !may_cache_for(slot, *table)) return 0;
  const std::optional<dlm::LockView> view = table->find_lock(slot.id, lock);
  if (!view || !view->granted || view->waiting || view->slots != 0) return 0;
  if (!view->range.whole() || is_retaining(*table, view->on.lockspace)) return 0;
  if (config_.never_in.count(base::text_of(view->on.lockspace)) != 0) return 0;
  const std::string key = key_of(view->on);
  if (rights_.find(key) != rights_.end()) return 0;
  const base::Duration held = now.boot - slot.times.held.find(lock).value_or(now.boot);
  if (!uses_.add(now.boot, key, held)) return 0;
  return base::lock_flag::keep | (uses_.is_busy(key) ? base::lock_flag::busy : 0);
}

// ---- Giving back ----

// From here on nothing is granted under it [safety rule 65].
void Rights::publish(Instant now, ByName::iterator found, std::uint64_t& reason) {
  recall(now, found);
  const Right& right = found->second;
  Publish::Right published{right.name, {}};
  for (const Held& held : right.holds) published.holds.push_back(held);
  ++reason;
  if (!right.holds.empty()) MOMENT("publish_under_way");
  outbox_.submit(now, Publish{right.house, {published}});
  if (MUTANT("right_used_after_publish")) return;
  for (const Held& held : right.holds) held_.erase({held.session, held.lock});
  if (!right.holds.empty()) {
    leaving_.push_back({right.house, right.name, std::move(published.holds)});
  }
  by_use_.erase(right.place);
  rights_.erase(found);
}

void Rights::publish(Instant now, SessionId session, RequestId lock) {
  const auto held = find_held(now, session, lock);
  if (held != held_.end()) publish(now, held->second, statistics_.needed);
}

void Rights::publish(Instant now, const std::string& lockspace, const std::string& resource) {
  const auto found = rights_.find(key_of(lockspace, resource));
  if (found != rights_.end()) publish(now, found, statistics_.needed);
}

void Rights::publish_lockspace(Instant now, const std::string& lockspace) {
  const std::string prefix = key_of(lockspace, "");
  for (auto at = rights_.lower_bound(prefix);
       at != rights_.end() && at->first.compare(0, prefix.size(), prefix) == 0;) {
    publish(now, at++, statistics_.needed);
  }
}

void Rights::publish(Instant now, SessionId session) {
  recall(now, session);
  std::vector<RequestId> locks;
  for (auto held = held_.lower_bound({session, RequestId{0}});
       held != held_.end() && held->first.session == session; ++held) {
    locks.push_back(held->first.acquired_by);
  }
  for (const RequestId lock : locks) publish(now, session, lock);
}

void Rights::publish_all(Instant now) {
  while (!lent_.empty()) recall(now, lent_.begin()->second);
  std::vector<dlm::LockName> held;
  held.reserve(held_.size());
  for (const auto& [name, right] : held_) held.push_back(name);
  for (const dlm::LockName& name : held) {
    const auto still = held_.find(name);
    if (still != held_.end()) publish(now, still->second, statistics_.doubted);
  }
  publish_unused(now, base::Duration{0});
}

void Rights::publish_unused(Instant now, base::Duration least) {
  Publish command;
  while (!by_use_.empty()) {
    const auto found = rights_.find(by_use_.front());
    Right& right = found->second;
    if (right.loan && now.boot - right.used >= least) {
      recall(now, found);
      continue;
    }
    if (now.boot - right.used < least || (!right.holds.empty() && least == base::Duration{0}))
      break;
    if (!right.holds.empty()) {
      use(now, found);
      continue;
    }
    const bool same_house = command.rights.empty() || command.house == right.house;
    if (!same_house || command.rights.size() == kRightsPublishedMax) {
      outbox_.submit(now, std::exchange(command, {}));
    }
    command.house = right.house;
    command.rights.push_back({right.name, {}});
    ++statistics_.unused;
    by_use_.pop_front();
    rights_.erase(found);
  }
  if (!command.rights.empty()) outbox_.submit(now, command);
}

void Rights::end(Instant now) {
  ended_ = true;
  MOMENT("shutdown");
  publish_all(now);
}

bool Rights::all_given_back() const {
  const State* table = replica_.last_table();
  const auto house = table != nullptr ? table->house_of(self_) : std::nullopt;
  if (replica_.awaits_cache_entry() && !MUTANT("stop_outruns_cache_entry")) return false;
  return rights_.empty() && leaving_.empty() && (!house || table->locks().count_of(*house) == 0);
}

bool Rights::may_be_held_by(SessionId session) const {
  const auto held = held_.lower_bound({session, RequestId{0}});
  const auto lent = lent_.lower_bound({session, 0});
  return has_holds_under_way() || (held != held_.end() && held->first.session == session) ||
         (lent != lent_.end() && lent->first.session == session);
}

std::set<SessionId> Rights::sessions_being_published() const {
  std::set<SessionId> sessions;
  for (const Leaving& leaving : leaving_) {
    for (const Hold& hold : leaving.holds) sessions.insert(hold.session);
  }
  return sessions;
}

// ---- What the order says ----

void Rights::on(Instant now, const Settled& settled) {
  const auto view = replica_.table()->find_lock(settled.session, settled.lock);
  if (unheard_.erase(settled.lock) != 0) return;
  if (!view || (view->flags & base::lock_flag::right) == 0) return;
  const auto [found, fresh] = rights_.try_emplace(key_of(view->on));
  if (!fresh) {
    // One is enough for what this node does.
    outbox_.submit(now, Publish{settled.session, {{settled.lock, {}}}});
    return;
  }
  Right& right = found->second;
  right.house = settled.session;
  right.name = settled.lock;
  right.mode = view->mode;
  right.last_token = base::value(view->token);
  right.tokens_end = right.last_token + dlm::tokens_of_right(view->flags);
  right.used = now.boot;
  right.place = by_use_.insert(by_use_.end(), found->first);
  ++statistics_.given;
  if (ended_) return publish_all(now);
  if (view->notified != dlm::Mode::nl || is_retaining(*replica_.table(), view->on.lockspace))
    return publish(now, found, statistics_.asked);
  if (rights_.size() > config_.rights_max) {
    publish(now, rights_.find(by_use_.front()), statistics_.unused);
  }
}

void Rights::on(Instant now, const Blocked& blocked) {
  const auto view = replica_.table()->find_lock(blocked.session, blocked.lock);
  const auto found = view ? rights_.find(key_of(view->on)) : rights_.end();
  if (found == rights_.end() || found->second.name != blocked.lock) return;
  if (MUTANT("right_kept_from_others")) return;
  uses_.taken(now.boot, found->first);
  publish(now, found, statistics_.asked);
}

// A right that the table does not show as ours is none, and what is held under it is in doubt. One
// that we do not know was given by an outcome that nobody has heard.
void Rights::review(Instant now) {
  const State& table = *replica_.table();
  reviewed_ = replica_.table_version();
  const std::optional<SessionId> house = table.house_of(self_);
  for (auto at = rights_.begin(); at != rights_.end();) {
    const auto right = at++;
    const auto view = table.find_lock(right->second.house, right->second.name);
    const bool ours = view && house == right->second.house;
    if (!ours && !MUTANT("right_used_in_doubt")) {
      publish(now, right, statistics_.doubted);
    } else if (ours && (view->notified != dlm::Mode::nl || is_below_floor(table, *view) ||
                        is_retaining(table, view->on.lockspace))) {
      publish(now, right, statistics_.asked);
    }
  }
  unheard_.clear();
  for (const SessionId id : table.houses()) {
    const Session& session = *table.find(id);
    if (session.opened_by != self_ || session.ended()) continue;
    Publish unknown{id, {}};
    for (const dlm::LockView& lock : table.locks_of(id, table.locks().count_of(id))) {
      if (dlm::is_placeholder(lock.flags)) continue;
      const auto known = rights_.find(key_of(lock.on));
      if (known != rights_.end() && known->second.name == lock.lock.acquired_by) continue;
      const bool leaves = std::any_of(leaving_.begin(), leaving_.end(), [&](const Leaving& one) {
        return one.name == lock.lock.acquired_by;
      });
      if (leaves) continue;
      unheard_.insert(lock.lock.acquired_by);
      unknown.rights.push_back({lock.lock.acquired_by, {}});
      if (unknown.rights.size() < kRightsPublishedMax) continue;
      outbox_.submit(now, std::exchange(unknown, Publish{id, {}}));
    }
    if (!unknown.rights.empty()) outbox_.submit(now, unknown);
  }
}

std::optional<Rights::Outcome> Rights::poll_outcome(Instant now) {
  const State* table = replica_.table();
  while (outcomes_.empty() && !leaving_.empty() && table != nullptr) {
    const Leaving& leaving = leaving_.front();
    const bool under_way = table->find_lock(leaving.house, leaving.name).has_value();
    if (under_way && !MUTANT("kept_told_before_publish")) return std::nullopt;
    for (const Hold& hold : leaving.holds) {
      const bool kept = under_way || table->find_lock(hold.session, hold.lock).has_value();
      statistics_.lost += kept ? 0 : 1;
      outcomes_.push_back({hold.session, hold.lock, kept || MUTANT("publish_outcome_unseen")});
    }
    placeholders_.on_published(now, {leaving.house, leaving.name});
    leaving_.pop_front();
  }
  if (outcomes_.empty()) return std::nullopt;
  const Outcome outcome = outcomes_.front();
  outcomes_.pop_front();
  return outcome;
}

// ---- Time ----

// Whoever holds a lock for long has it in the table: for deadlocks, for people, and for the day on
// which this daemon dies [safety rule 66].
void Rights::handle_timeout(Instant now) {
  if (look_at_ && *look_at_ <= now.boot) {
    look_after_loans(now);
    std::vector<dlm::LockName> lasting;
    for (const auto& entry : held_) {
      const std::vector<Held>& holds = entry.second->second.holds;
      const auto held = std::find_if(holds.begin(), holds.end(), [&](const Held& one) {
        return one.session == entry.first.session && one.lock == entry.first.acquired_by;
      });
      if (now.boot - held->since >= config_.uses.held_max) lasting.push_back(entry.first);
    }
    for (const dlm::LockName& name : lasting) {
      const auto held = held_.find(name);
      if (held == held_.end() || MUTANT("lasting_hold_unpublished")) continue;
      publish(now, held->second, statistics_.lasting);
    }
    look_at_.reset();
    if (!held_.empty() || !lent_.empty()) look_soon(now);
  }
  publish_unused(now, config_.unused_max);
  placeholders_.handle_timeout(now);
}

void Rights::look_soon(Instant now) {
  if (!look_at_) look_at_ = now.boot + config_.uses.held_max;
}

std::optional<base::Duration> Rights::next_timeout() const {
  std::optional<base::Duration> next = look_at_;
  const auto at = [&next](base::Duration due) { next = std::min(next.value_or(due), due); };
  if (const auto due = placeholders_.next_timeout()) at(*due);
  if (!by_use_.empty()) at(rights_.find(by_use_.front())->second.used + config_.unused_max);
  return next;
}

void Rights::check_invariants() const {
  CHECK(rights_.size() == by_use_.size());
  std::size_t holds = 0;
  std::size_t loans = 0;
  for (const auto& [name, right] : rights_) {
    holds += right.holds.size();
    loans += right.loan ? 1 : 0;
    CHECK(!right.loan || lent_.at(right.loan->to)->first == name);
    for (const Held& held : right.holds) {
      const auto known = held_.find({held.session, held.lock});
      CHECK(known != held_.end() && known->second->first == name);
    }
  }
  CHECK(holds == held_.size());
  CHECK(loans == lent_.size());
}

}  // namespace lockd
