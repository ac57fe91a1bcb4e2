#include "lockd/state/state.h"

#include <algorithm>
#include <initializer_list>
#include <memory>
#include <utility>

#include "base/check.h"
#include "base/fixed_phrases.h"
#include "base/mutant.h"
#include "base/session_text.h"
#include "dlm/slots.h"
#include "lockd/state/members_only.h"
#include "lockd/state/rules.h"

namespace lockd {
namespace {

// Whether an EXPIRE of this mark speaks of the session as it is now [safety rules 50, 9].
bool hits(const Mark& mark, const Session& session) {
  if (MUTANT("state_expire_frees_without_mark")) return !session.dead();
  if (MUTANT("state_mark_by_ring_alone")) {
    return session.orphaned() && session.mark()->ring == mark.ring;
  }
  return session.mark() == mark;
}

// The users with dead sessions get equal parts of a PURGE, and so do the sessions of each user.
std::vector<std::pair<SessionId, std::size_t>> share_among_dead(const SessionTable& sessions,
                                                                std::size_t budget) {
  std::vector<std::pair<SessionId, std::size_t>> shares;
  for (const auto& [user, dead] : sessions.dead_per_user()) {
    if (shares.size() >= budget) break;
    const std::size_t of_user = std::max<std::size_t>(budget / sessions.dead_per_user().size(), 1);
    const std::size_t count = std::min(dead.size(), of_user);
    std::for_each_n(dead.begin(), count,
                    [&](SessionId id) { shares.emplace_back(id, of_user / count); });
  }
  return shares;
}

// Returns the reply to a request that is not to be executed now.
std::optional<Reply> reply_instead(SessionTable& sessions, StoredResults& results,
                                   const SessionLimits& limits, const Processor& origin,
                                   const Request& request) {
  const auto refusal = [&](Status status) { return Reply{request.id, status, {}, {}}; };
  const Session* session = sessions.find(request.session);
  if (!session || session->ended()) return refusal(Status::session_lost);
  if (!MUTANT("state_old_generation_accepted")) {
    if (request.generation != session->generation) return refusal(Status::stale_generation);
    if (!session->attached() || session->at != origin) return refusal(Status::not_attached);
  }
  results.acknowledge(*session, request.acknowledged);
  sessions.acknowledge(session->id, request.acknowledged);
  if (request.id <= session->acknowledged && !MUTANT("state_acknowledged_executed")) {
    return refusal(Status::already_answered);
  }
  const Reply* known = session->reply(request.id);
  if (known && !MUTANT("state_retry_executed_again")) return *known;
  const std::uint64_t ahead = base::value(request.id) - base::value(session->acknowledged);
  if (ahead > limits.unacknowledged_max) return refusal(Status::too_many_requests);
  return std::nullopt;
}

}  // namespace

// The value must be the one that 0.11.0 sends. The constants stand for limits that it mixes in but
// does not apply.
std::uint64_t StateLimits::fingerprint() const {
  std::uint64_t fingerprint = 4;
  for (const std::uint64_t limit : std::initializer_list<std::uint64_t>{
           16'384, sessions.sessions_per_user_max, sessions.daemons_max,
           sessions.unacknowledged_max, locks.locks, locks.resources, 1024, 65'536,
           lockspaces.lockspaces, lockspaces.per_session, barriers.barriers, 1024, 1024,
           barriers.participants, barriers.places, barriers.outcomes_per_session,
           barriers.value_bytes, purge_step}) {
    fingerprint = dlm::mix(fingerprint, limit);
  }
  return fingerprint;
}

State::State(const StateLimits& limits)
    : limits_(limits),
      locks_(limits.locks),
      sessions_(limits.sessions),
      lockspaces_(limits.lockspaces),
      barriers_(limits.barriers) {
  MemberSet nobody;
  nobody.format = kOldestFormat;
  set_membership({std::make_shared<const MemberSet>(nobody), nullptr, {}});
}

void State::apply(Processor origin, const Command& command, Effects& effects) {
  const Step step = begin_command(origin, command, effects);
  std::visit([&](const auto& body) { Rules(*this).apply(step, body); }, command.body);
  end_command(effects);
}

base::Steps State::apply_presence(Processor origin, const Command& command, Effects& effects) {
  const Step step = begin_command(origin, command, effects);
  const Rules rules(*this);
  co_yield base::elements_of(
      without_query_work(rules.arrive(step, std::get<NodePresent>(command.body))));
  end_command(effects);
}

State::Step State::begin_command(Processor origin, const Command& command, Effects& effects) {
  begin_step();
  second_ = command.second;
  locks_.set_second(second_);
  if (const auto* publish = std::get_if<Publish>(&command.body)) {
    for (const Publish::Right& right : publish->rights) work_.rights += 2 + right.holds.size();
  }
  ring_ = command.ring;
  barriers_.set_ring(command.ring);
  if (watched_) sessions_gone_.clear();
  return {origin, command.ring, effects, command.second};
}

void State::end_command(Effects& effects) {
  if (lockspaces_.has_keepers()) Rules(*this).lockspaces().recover_members(effects);
  if (watched_) locks_gone_ = locks_.take_gone();
  end_step();
}

// The tables count without end, so end_step() takes the difference from the counts noted here.
void State::begin_step() {
  changes_.clear();
  locks_.set_absent(&sessions_.absent());
  locks_.bound_step(limits_.purge_step);
  locks_.allow_looks(limits_.looks);
  work_ = {.locks = locks_.work(),
           .others = 0 - lockspaces_.work() - barriers_.work(),
           .sessions = sessions_.sessions().size(),
           .lockspaces = lockspaces_.all().size(),
           .parties = barriers_.places() + barriers_.remembered()};
}

void State::end_step() {
  locks_.set_absent(nullptr);
  work_.locks = locks_.work() - work_.locks;
  work_.others += lockspaces_.work() + barriers_.work();
  last_work_ = work_;
}

std::uint64_t State::work_bound() const {
  return last_work_.bound(limits_.purge_step, limits_.looks);
}

void State::set_watched(bool watched) {
  if (watched == watched_) return;
  watched_ = watched;
  locks_.note_gone(watched);
  locks_.take_gone();
  locks_gone_.clear();
  sessions_gone_.clear();
}

base::Steps State::apply_departures(RingId ring, std::span<const Departure> departures,
                                    Effects& effects, std::span<const base::NodeId> absent) {
  if (MUTANT("state_cold_flag_not_replicated")) cold_.reset();
  begin_step();
  ring_ = ring;
  barriers_.set_ring(ring);
  if (MUTANT("departures_forgotten")) departures = {};
  // Growing would move all effects in one step.
  if (!departures.empty()) effects.reserve(effects.size() + 2 * sessions_.sessions().size());
  co_yield base::elements_of(without_query_work(depart(departures, effects, absent)));
  end_step();
}

// The work of queries between two steps does not count.
base::Steps State::without_query_work(base::Steps steps) {
  for (const std::size_t records : steps) {
    const CommandWork own = work_;
    const dlm::Work locks_before = locks_.work();
    const std::uint64_t barriers_before = barriers_.work();
    co_yield records;
    work_ = own;
    work_.locks = locks_.work() - (locks_before - own.locks);
    work_.others -= barriers_.work() - barriers_before;
  }
}

base::Steps State::depart(std::span<const Departure> departures, Effects& effects,
                          std::span<const base::NodeId> absent) {
  std::vector<Processor> failed;
  for (const Departure& departure : departures) {
    const bool is_absent = std::ranges::contains(absent, departure.processor.node);
    co_yield base::elements_of(Rules(*this).node_returns().await_return(departure, effects));
    for (const SessionId id : sessions_.served_by(departure.processor)) {
      if (!sessions_.find(id)->orphaned()) orphan_at_departure(id, departure, is_absent, effects);
      co_yield 1;
    }
    failed.push_back(departure.processor);
  }
  co_yield base::elements_of(Rules(*this).lockspaces().depart(failed, effects));
}

void State::orphan_at_departure(SessionId id, const Departure& departure, bool is_absent,
                                Effects& effects) {
  ++work_.others;
  // What a dead one has not given up yet stays with nobody any more.
  if (sessions_.find(id)->dead()) return sessions_.kill_again(id, dlm::Ending::node_gone);
  sessions_.orphan(id, departure.ring, is_absent);
  const Session& session = *sessions_.find(id);
  effects.push_back(BecameOrphan{departure.processor, *session.mark()});
  Rules(*this).retention().note_unreported_grants(session);
  if (session.kind() == SessionKind::cache) {
    work_.rights += locks_.count_of(id);
    strand_rights(id, effects);
  }
  if (MUTANT("state_departure_frees_at_once") ||
      (MUTANT("right_freed_at_departure") && session.kind() == SessionKind::cache)) {
    end_session(session, SessionEnded::Reason::expired, dlm::Ending::node_gone, effects);
  }
}

void State::start_cold(RingId ring, std::uint64_t token_base, base::Duration cold_lease) {
  *this = State(limits_);
  if (!MUTANT("cold_grants_at_once")) cold_ = ring;
  raise_token_base(token_base);
  cold_lease_ = cold_lease;
}

void State::on(const Step& step, const Open& open) {
  step.effects.push_back(open_session(step, open));
}

Opened State::open_session(const Step& step, const Open& open) {
  Opened opened{step.origin, open.number, Opened::Outcome::number_used, {}, {}};
  if (open.number <= sessions_.highest_open(step.origin) && !MUTANT("state_open_revives")) {
    const Session* made = find_opened(step.origin, open.number);
    if (made && made->attached() && made->generation == kFirstGeneration) {
      opened.outcome = Opened::Outcome::opened;
      opened.session = made->id;
      opened.generation = made->generation;
    }
    return opened;
  }
  opened.outcome = Opened::Outcome::too_many_sessions;
  if (!sessions_.count_open(step.origin, open.number)) return opened;
  if (!lets_open(step.origin.node, open.uid)) return opened;

  Session session;
  session.secret = open.secret;
  session.instance = open.instance;
  session.at = step.origin;
  session.generation = kFirstGeneration;
  session.opened_by = step.origin;
  session.number = open.number;
  session.uid = open.uid;
  session.gid = open.gid;
  session.pid = open.pid;
  session.program = open.program;
  session.groups = open.groups;
  session.lease_state = Rules(*this).leases().first_lease_state(step.origin.node);
  session.host = Rules(*this).machines().host_of(session);
  opened.outcome = Opened::Outcome::opened;
  opened.generation = session.generation;
  opened.session = add_session(std::move(session));
  return opened;
}

SessionId State::add_session(Session session) {
  const SessionId id = session.id = SessionId{base::value(locks_.draw_token())};
  sessions_.add(std::move(session));
  return id;
}

void State::on(const Step& step, const Resume& resume) {
  Resumed::Outcome outcome = resume_session(step, resume);
  step.effects.push_back(Resumed{step.origin, resume.session, resume.generation, outcome});
}

Resumed::Outcome State::resume_session(const Step& step, const Resume& resume) {
  const Session* session = sessions_.find(resume.session);
  if (!session || session->ended() || session->kind() != SessionKind::program)
    return Resumed::Outcome::lost;
  if (resume.secret != session->secret) return Resumed::Outcome::wrong_secret;
  if (resume.instance != session->instance && !MUTANT("state_resume_without_proof")) {
    return Resumed::Outcome::another_process;
  }
  if (session->lease_state.revoked && !MUTANT("revoked_session_resumes")) {
    // The daemon that asked forgets the session. If it served the session, nobody would end it.
    on(step, Detached{session->id, session->generation});
    return Resumed::Outcome::revoked;
  }
  if (resume.generation <= session->generation) {
    bool again = resume.generation == session->generation && session->attached() &&
                 session->at == step.origin;
    return again ? Resumed::Outcome::resumed : Resumed::Outcome::overtaken;
  }
  if (!Rules(*this).machines().note_resume(*session, step.origin.node))
    return Resumed::Outcome::lost;
  if (session->attached()) {
    step.effects.push_back(Superseded{session->at, session->id, session->generation});
  }
  Generation generation =
      MUTANT("state_resume_keeps_generation") ? session->generation : resume.generation;
  const Processor before = session->at;
  const bool was_absent = session->absent();
  sessions_.attach(session->id, step.origin, generation);
  if (was_absent) {
    work_.hold_search += locks_.waiting_of(session->id);
    locks_.on_return(session->id);
  }
  Rules(*this).retention().note_resume(session->id);
  Rules(*this).leases().raise_to_node_lease(*session);
  results_.on_resume(*session);
  Rules(*this).lockspaces().note_resume(session->id, before, step.effects);
  Rules(*this).lockspaces().recover_members(step.effects);
  return Resumed::Outcome::resumed;
}

void State::on(const Step& step, const Detached& detached) {
  const Session* session = sessions_.living(detached.session, detached.generation);
  if (!session || !session->attached() || session->at != step.origin) return;
  sessions_.orphan(session->id, step.ring);
  step.effects.push_back(BecameOrphan{session->at, *session->mark()});
  Rules(*this).retention().note_unreported_grants(*session);
  if (MUTANT("state_detached_frees_at_once")) on(step, Expire{*session->mark()});
}

void State::on(const Step& step, const Close& close) {
  const Session* known = sessions_.find(close.session);
  if (!known || known->ended()) {
    step.effects.push_back(
        SessionEnded{step.origin, close.session, close.generation, SessionEnded::Reason::closed});
    return;
  }
  const Session* session = sessions_.living(close.session, close.generation);
  if (!session || session->at != step.origin) return;
  close_session(*session, close.cause, step.effects);
}

// The label makes room for the phrase, but the name of an agent stays whole.
void State::on(const Step& step, const OnlyBackground& notice) {
  constexpr std::string_view kPhrase = base::fixed_phrase::kOnlyBackground;
  const Session* session = sessions_.living(notice.session, notice.generation);
  if (!has(base::feature::background_notices) || session == nullptr || session->at != step.origin ||
      session->program.ends_with(kPhrase))
    return;
  const std::string& text = session->program;
  const std::size_t label_at = text.size() - base::label_of_session(session->uid, text).size();
  const std::size_t end_max = std::min(label_at + kProgramBytesMax, kSessionTextBytesMax);
  if (label_at + kPhrase.size() <= end_max)
    sessions_.set_program(session->id, text.substr(0, end_max - kPhrase.size()).append(kPhrase));
}

void State::on(const Step& step, const Expire& expire) {
  const Session* session = sessions_.find(expire.mark.session);
  if (!session || !hits(expire.mark, *session)) return;
  if (session->failed()) {
    Rules(*this).recovery().end_wait_of_failure(session->id, step.effects);
    if (!changes_.empty()) settle(0, step.effects);
    return;
  }
  Rules(*this).retention().note_expiry(*session);
  end_session(*session, SessionEnded::Reason::expired,
              Rules(*this).node_returns().ending_at_expiry(*session), step.effects);
}

void State::end_session(const Session& session, SessionEnded::Reason reason, dlm::Ending how,
                        Effects& effects) {
  effects.push_back(SessionEnded{session.at, session.id, session.generation, reason});
  if (session.unattached()) effects.emplace_back(HttpChanged{{}, session.id});
  Rules(*this).barriers().remove_session(session, effects);
  results_.remove(session.id);
  Rules(*this).retention().note_end(session, effects);
  Rules(*this).recovery().complete_failures_of(session.id, effects);
  const bool leaves_nothing =
      session.lease_state.revoked && !MUTANT("revoked_session_leaves_orphans");
  sessions_.kill(session.id, leaves_nothing ? dlm::Ending::purged : how);
  Rules(*this).lockspaces().note_dead(session);
}

void State::close_session(const Session& session, Close::Cause cause, Effects& effects) {
  Rules(*this).retention().note_close(session, cause);
  if (MUTANT("close_visits_all_sessions")) {
    for (const auto& [id, other] : sessions_.sessions()) CHECK(find(id) == &other);
  }
  end_session(session, SessionEnded::Reason::closed, dlm::Ending::closed, effects);
  free_some(session.id, limits_.purge_step, effects);
}

// The session ends at once, but its program may rely on its locks until their deadline. So they
// wait like those of an orphan [safety rule 72].
void State::evict(const Step& step, const Session& session) {
  if (locks_.count_of(session.id) == 0 || MUTANT("forced_leave_frees_at_once")) {
    return end_session(session, SessionEnded::Reason::closed, dlm::Ending::purged, step.effects);
  }
  const bool waited = session.orphaned();
  step.effects.push_back(
      SessionEnded{session.at, session.id, session.generation, SessionEnded::Reason::closed});
  Rules(*this).barriers().remove_session(session, step.effects);
  results_.remove(session.id);
  sessions_.evict(session.id, step.ring);
  Rules(*this).recovery().complete_failures_of(session.id, step.effects);
  if (!waited) step.effects.push_back(BecameOrphan{session.at, *session.mark()});
}

void State::drop_all(const Session& session, Effects& effects) {
  if (!session.awaits_node()) return sessions_.kill(session.id, dlm::Ending::purged);
  // The effect stops the timers that wait for the node.
  end_session(session, SessionEnded::Reason::closed, dlm::Ending::purged, effects);
}

void State::on(const Step& step, const Purge&) {
  if (hold_storage_.has_outcome()) Rules(*this).holds().answer_waits(step.effects);
  if (locks_.has_postponed()) {
    const std::size_t before = changes_.size();
    locks_.continue_postponed(changes_);
    settle(before, step.effects);
  }
  std::size_t budget = limits_.purge_step;
  if (!MUTANT("purge_finishes_oldest_session")) {
    const std::size_t shared = drops_.empty() ? budget : (budget + 1) / 2;
    for (const auto& [id, share] : share_among_dead(sessions_, shared)) {
      const Session* session = sessions_.find(id);
      if (budget == 0 || session == nullptr || !session->dead()) continue;
      budget -= std::min(budget, free_some(id, std::min(share, budget), step.effects));
    }
  }
  while (budget > 0 && !drops_.empty()) {
    budget -= std::min(budget, Rules(*this).orphans().drop_some(budget, step.effects));
  }
  while (budget > 0 && has_locks_to_free()) {
    const SessionId next = sessions_.dead().empty() ? kNobody : *sessions_.dead().begin();
    budget -= std::min(budget, free_some(next, budget, step.effects));
  }
}

void State::begin_membership(const MemberSet& set,
                             std::span<const std::pair<base::NodeId, Format>> reads) {
  Membership membership = membership_;
  const bool is_new_table = membership_.in_force->members.empty();
  membership.begin(set, reads);
  set_membership(std::move(membership));
  // No ticket from before the change may equal the next one [safety rule 130].
  if (machines_.follow(set, is_new_table ? 0 : next_token() + 1) && !is_new_table)
    locks_.draw_token();
  if (is_new_table) Rules(*this).retention().close_retaining_lockspaces();
  Rules(*this).retention().forget_stops_of_former_members();
  Rules(*this).holds().begin_epoch();
}

void State::on(const Step&, const ChangeMembers& change) {
  if (!why_change_hides_holders(*this, change.set).empty()) return;
  Membership membership = membership_;
  membership.change(change.set);
  set_membership(std::move(membership));
}

void State::drop_wanted_members() {
  set_membership({membership_.in_force, nullptr, membership_.reads});
}

void State::set_membership(Membership membership) {
  membership_digest_ = membership.digest();
  membership_ = std::move(membership);
}

void State::on(const Step& step, const ColdEnd& end) {
  if (cold_ != end.cold) return;
  if (hold_storage_.is_restoring() && !MUTANT("cold_ends_before_holds")) return;
  cold_.reset();
  cold_lease_ = base::Duration::zero();
  Rules(*this).recovery().end_cold_wait(step.effects);
  free_some(kNobody, limits_.purge_step, step.effects);
}

bool State::admit(const Step& step, const Request& request) {
  std::optional<Reply> instead =
      reply_instead(sessions_, results_, limits_.sessions, step.origin, request);
  if (!instead) {
    Rules(*this).retention().note_request(request.session);
    return true;
  }
  step.effects.push_back(Replied{step.origin, request.session, request.generation, *instead});
  return false;
}

std::size_t State::free_some(SessionId id, std::size_t budget, Effects& effects) {
  const std::size_t before = changes_.size();
  const Session* session = sessions_.find(id);
  const dlm::Ending how =
      id == kNobody ? dlm::Ending::purged : std::get<Dead>(session->standing).how;
  const std::size_t orphans_before = locks_.orphans_of(id);
  const bool all = locks_.release_some(id, how, budget, changes_,
                                       Rules(*this).retention().retainer_at_end(session, effects));
  const std::size_t used = changes_.size() - before;
  std::size_t without_effect =
      how == dlm::Ending::closed ? locks_.orphans_of(id) - orphans_before : 0;
  if (http_.find(id) != nullptr) {
    for (const dlm::Effect& change : std::span(changes_).subspan(before)) {
      if (change.lock.session == id) http_.erase(id, change.lock.acquired_by);
    }
  }
  settle(before, effects);
  if (all && id != kNobody) {
    Rules(*this).recovery().forget_holder(id, effects);
    if (locks_.count_of(id) > 0) {
      sessions_.bequeath(id);
    } else {
      without_effect += lockspaces_.remove_user(id);
      if (watched_) sessions_gone_.push_back(*session);
      http_.remove(id);
      sessions_.remove(id);
    }
    Rules(*this).lockspaces().recover_members(effects);
  }
  const bool counts_all = !MUTANT("purge_counts_effects_only");
  return std::max<std::size_t>(used + (counts_all ? without_effect : 0), 1);
}

const Session* State::find_opened(const Processor& by, OpenNumber number) const {
  const Session* session = sessions_.find_opened(by, number);
  return session && !session->ended() ? session : nullptr;
}

std::vector<Mark> State::orphans() const {
  std::vector<Mark> marks;
  for (SessionId id : sessions_.orphans()) marks.push_back(*sessions_.find(id)->mark());
  return marks;
}

bool State::waits(const Mark& mark) const {
  const Session* session = sessions_.find(mark.session);
  return session && session->mark() == mark;
}

bool State::purge_pending() const {
  return has_locks_to_free() || locks_.has_postponed() || hold_storage_.has_outcome();
}

bool State::has_locks_to_free() const {
  return !sessions_.dead().empty() || !drops_.empty() || (!cold_ && locks_.count_of(kNobody) > 0);
}

StateCounts State::counts() const {
  StateCounts counts;
  counts.sessions = sessions_.of_clients();
  counts.orphans = sessions_.orphans().size();
  counts.dead = sessions_.dead().size();
  counts.resources = locks_.resources();
  counts.locks = locks_.locks() - locks_.count_of(kNobody);
  for (const SessionId house : sessions_.houses()) {
    counts.rights += locks_.count_of(house);
  }
  counts.locks -= counts.rights;
  counts.resources -= locks_.resources_of_rights();
  counts.waiting = locks_.waiters();
  for (const base::RetainingLockspace& mark : retaining()) {
    const auto cold = cold_failure_of(base::bytes_of(mark.name));
    const std::size_t gates = cold ? locks_.count_of(*cold) : 0;
    counts.locks -= gates;
    counts.waiting -= gates;
  }
  counts.barriers = barriers_.barriers();
  counts.outcomes = barriers_.outcomes();
  return counts;
}

std::uint64_t State::digest() const {
  std::uint64_t digest =
      dlm::mix(locks_.digest(), sessions_.digest() + results_.digest() + http_.digest());
  digest = dlm::mix(
      digest, lockspaces_.digest() + boots_.digest() + failures_.digest() + machines_.digest());
  digest = dlm::mix(digest, barriers_.digest());
  digest = dlm::mix(digest, static_cast<std::uint64_t>(cold_lease_.count()));
  if (!holds_.all().empty()) digest = dlm::mix(digest, holds_.digest());
  if (const std::uint64_t stored = hold_storage_.digest()) digest = dlm::mix(digest, stored);
  if (!copies_.all().empty()) digest = dlm::mix(digest, copies_.digest());
  digest = dlm::mix(digest, membership_digest_);
  digest = dlm::mix(digest, terms_.digest());
  for (const auto& [session, lockspace] : drops_) {
    digest = dlm::hash_bytes(dlm::mix(digest, base::value(session)), base::bytes_of(lockspace));
  }
  if (!cold_) return digest;
  digest = dlm::mix(digest, cold_->sequence);
  digest = dlm::mix(digest, base::value(cold_->representative));
  return dlm::mix(digest, cold_->nonce);
}

}  // namespace lockd
