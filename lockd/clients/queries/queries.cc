#include "lockd/clients/queries/queries.h"

#include <algorithm>
#include <map>
#include <utility>

#include "lockd/clients/queries/outsiders.h"
#include "lockd/replica/member_advice.h"
#include "lockd/state/barrier_uses.h"
#include "lockd/state/state.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// A listing visits this many resources for one page at most, so that a filter that matches nothing
// costs a client pages, not the ring its turn.
constexpr std::size_t kVisitedPerPage = 2048;

// And so many at a time, since a visit cannot be cut short.
constexpr std::size_t kVisitedPerStep = 16;

// The mode of a resource is the strongest of at most so many holders.
constexpr std::size_t kHoldersLookedAt = 64;

std::string as_text(base::Bytes bytes) {
  return base::text_of(bytes);
}

std::string_view state_word(const ReplicaStatus& status) {
  return status.cold && status.phase == ReplicaPhase::active ? "cold" : to_string(status.phase);
}

void add(std::vector<protocol::Counter>& counters, const ReplicaStatistics& of) {
  const std::pair<const char*, std::uint64_t> values[] = {
      {"activations", of.activations},
      {"activations_in_transition", of.activations_in_transition},
      {"cold_starts", of.cold_starts},
      {"table_lost_at", of.table_lost_at},
      {"saved_tables_used", of.saved_tables_used},
      {"snapshots_served", of.snapshots_served},
      {"snapshots_loaded", of.snapshots_loaded},
      {"snapshots_restarted", of.snapshots_restarted},
      {"commands_applied", of.applied},
      {"commands_resent", of.resent},
      {"outcomes_held", of.held_told},
      {"outcomes_discarded", of.held_discarded},
      {"orphans_marked", of.orphans_marked},
      {"orphans_expired", of.orphans_expired},
      {"orphans_resumed", of.orphans_resumed},
      {"digests_compared", of.digest_comparisons},
      {"lease_renewals", of.renewals},
      {"messages_malformed", of.malformed},
  };
  for (const auto& [name, value] : values) counters.push_back({name, value});
}

constexpr const char* kMinimumHold = "minimum hold";

bool is_gate(const dlm::LockView& lock) {
  return (lock.flags & base::lock_flag::gate) != 0;
}

// The gate of a cold start is not a user's request. Only recovery requests can be ahead of it.
std::size_t count_waiters(const State& table, const dlm::ResourceView& resource) {
  std::size_t waiters = resource.waiters;
  if (waiters == 0 || table.failures().all().empty()) return waiters;
  table.locks().visit_locks(resource.name, resource.holders, kHoldersLookedAt,
                            [&](const dlm::LockView& lock) { waiters -= is_gate(lock) ? 1 : 0; });
  return waiters;
}

protocol::ShowLock shown(const State& table, const dlm::LockView& lock) {
  protocol::ShowLock shown;
  shown.granted = lock.granted;
  shown.waiting = lock.waiting;
  shown.mode = lock.mode;
  shown.wants = lock.wants;
  shown.token = lock.token;
  shown.flags = lock.flags | (lock.slots != 0 ? base::lock_flag::slot : 0);
  if (!lock.range.whole() || (lock.waiting && !lock.wanted_range.whole()))
    shown.flags |= base::lock_flag::ranged;
  shown.position = static_cast<std::uint32_t>(lock.position);
  shown.since = lock.since;
  shown.owner = base::value(lock.owner);
  shown.orphan = lock.orphan;
  shown.session = lock.lock.session;
  shown.request = lock.lock.acquired_by;
  if (const Session* session = table.find(lock.lock.session)) {
    name_program(table, *session, shown.request, shown);
    // A session that has ended keeps its locks until the next PURGE. It must not look like a
    // running program meanwhile, because clients would skip its job (liblock/client/busy_check.h).
    shown.orphaned = session->has_lost_client();
    if (is_gate(lock)) shown.command = "closed after a cold start; see lockctl failures";
  } else if (const MinimumHold* hold = table.minimum_holds().find(lock.lock.session)) {
    shown.node = hold->node;
    shown.pid = hold->pid;
    shown.uid = hold->uid;
    shown.command = kMinimumHold;
  }
  return shown;
}

std::optional<protocol::BarrierRound> round_of(const std::optional<barrier::RoundView>& round) {
  if (!round) return std::nullopt;
  return protocol::BarrierRound{round->generation, static_cast<std::uint32_t>(round->arrived),
                                static_cast<std::uint32_t>(round->missing)};
}

std::optional<protocol::BarrierUser> shown_user(const std::optional<barrier::User>& user) {
  if (!user) return std::nullopt;
  return protocol::BarrierUser{user->node, user->uid};
}

protocol::BarrierItem barrier_item_of(const barrier::BarrierView& view) {
  return {view.name.lockspace,
          view.name.barrier,
          {view.config.parties, view.config.unit, view.config.on_death, view.config.two_steps,
           view.auto_delete, view.patience},
          round_of(view.entering),
          round_of(view.inside)};
}

}  // namespace

protocol::Meter meter_of(std::string name, const base::Histogram& times) {
  return {std::move(name),
          times.sum(),
          {times.kEnds.begin(), times.kEnds.end()},
          {times.steps().begin(), times.steps().end()}};
}

Queries::Queries(QueriesConfig config, base::Processor self, const Replica& replica)
    : config_(std::move(config)), self_(self), replica_(replica) {}

protocol::ListItem Queries::item_of(const State& table, const dlm::ResourceView& resource,
                                    bool detailed) const {
  protocol::ListItem item;
  item.lockspace = as_text(resource.name.lockspace);
  item.resource = as_text(resource.name.resource);
  item.granted = static_cast<std::uint32_t>(resource.holders);
  item.waiting = static_cast<std::uint32_t>(count_waiters(table, resource));
  bool first = true;
  const std::size_t holders = std::min(resource.holders, kHoldersLookedAt);
  table.locks().visit_locks(resource.name, 0, holders, [&](const dlm::LockView& lock) {
    item.mode = std::max(item.mode, lock.mode);
    if (!std::exchange(first, false)) return;
    item.token = lock.token;
    if (detailed) item.range = lock.range;
    if (const Session* session = table.find(lock.lock.session)) {
      item.node = session->at.node;
      item.orphaned = session->has_lost_client();
      const bool retained = session->kind() == SessionKind::failure;
      item.command = retained ? "retained by failure " + std::to_string(base::value(session->id))
                              : table.program_of(*session, lock.lock.acquired_by);
      item.retained = detailed && retained;
    } else if (const MinimumHold* hold = table.minimum_holds().find(lock.lock.session)) {
      item.node = hold->node;
      item.command = kMinimumHold;
    }
  });
  return item;
}

protocol::ListPage Queries::answer(const Reader& reader, const protocol::List& query) const {
  protocol::ListPage page;
  page.query = query.query;
  const State* table = replica_.last_table();
  page.stale = replica_.table() == nullptr;
  if (table == nullptr) return page;

  dlm::Table::Cursor cursor{query.cursor, false};
  for (std::size_t visited = 0; visited < kVisitedPerPage && !cursor.end;
       visited += kVisitedPerStep) {
    // A step may visit a few more than it was asked to.
    if (page.items.size() + 2 * kVisitedPerStep > protocol::kListItemsMax) break;
    cursor = table->locks().visit_resources(
        cursor, kVisitedPerStep, [&](const dlm::ResourceView& resource) {
          if (resource.holders + resource.waiters == 0) return;  // A right, and no lock.
          const std::string lockspace = as_text(resource.name.lockspace);
          const std::string name = as_text(resource.name.resource);
          if (!query.lockspace.empty() && lockspace != query.lockspace) return;
          if (name.compare(0, query.prefix.size(), query.prefix) != 0) return;
          if (!reader.may_see(lockspace, name)) return;
          protocol::ListItem item = item_of(*table, resource, query.detailed);
          if (item.granted + item.waiting > 0 && page.items.size() < protocol::kListItemsMax)
            page.items.push_back(std::move(item));
        });
  }
  page.more = !cursor.end;
  page.cursor = cursor.position;
  return page;
}

protocol::ShowPage Queries::answer(const Reader& reader, const protocol::Show& query) const {
  protocol::ShowPage page;
  page.query = query.query;
  const State* table = replica_.last_table();
  page.stale = replica_.table() == nullptr;
  if (const auto why = reader.refusal(query.lockspace, query.resource)) {
    if (query.detailed) page.refusal = why->substr(0, protocol::kAdviceBytesMax);
    return page;
  }
  if (table == nullptr) return page;

  const dlm::ResourceName name{base::bytes_of(query.lockspace), base::bytes_of(query.resource)};
  std::vector<dlm::LockView> locks;
  table->locks().visit_locks(name, query.skip, protocol::kShowLocksMax,
                             [&](const dlm::LockView& lock) { locks.push_back(lock); });
  page = page_of(name, locks);
  page.query = query.query;
  page.more = query.skip + locks.size() < table->locks().count_on(name);
  return page;
}

protocol::LocksPage Queries::answer(const Reader& reader, const protocol::LocksQuery& query) const {
  const State* table = replica_.last_table();
  protocol::LocksPage answer{query.query, table != nullptr};
  answer.page.stale = replica_.table() == nullptr;
  if (const auto why = reader.refusal(query.lockspace, query.resource))
    answer.refusal = why->substr(0, protocol::kAdviceBytesMax);
  if (table == nullptr || !answer.refusal.empty()) return answer;

  const dlm::ResourceName name{base::bytes_of(query.lockspace), base::bytes_of(query.resource)};
  answer.next = query.after;
  const dlm::Table::Page found =
      table->locks().list_locks(name, query.range, answer.next, protocol::kShowLocksMax);
  answer.page = page_of(name, found.locks);
  answer.page.more = found.more;
  for (const dlm::LockView& lock : found.locks)
    answer.ranges.push_back({true, lock.range, lock.wanted_range});
  return answer;
}

protocol::ShowPage Queries::page_of(const dlm::ResourceName& name,
                                    const std::vector<dlm::LockView>& locks) const {
  const State& table = *replica_.last_table();
  protocol::ShowPage page;
  page.stale = replica_.table() == nullptr;
  if (const auto resource = table.locks().find(name)) {
    page.has_value = resource->value != nullptr;
    page.value_invalid = resource->value_invalid;
    if (resource->value) page.value = *resource->value;
  }
  const std::int32_t clock_set = config_.clock_set();
  for (const dlm::LockView& lock : locks) {
    std::uint32_t& since = page.locks.emplace_back(shown(table, lock)).since;
    if (since != 0) since += static_cast<std::uint32_t>(clock_set);
  }
  return page;
}

// Also one that has ended since it was in a deadlock.
const Session* Queries::find_party(SessionId id) const {
  const State* table = replica_.last_table();
  if (table == nullptr) return nullptr;
  if (const Session* session = table->find(id)) return session;
  for (const SeenDeadlock& seen : table->deadlocks()) {
    const auto party = seen.parties.find(id);
    if (party != seen.parties.end()) return &party->second;
  }
  return nullptr;
}

protocol::LockRef Queries::ref_to(const dlm::LockName& lock) const {
  protocol::LockRef ref;
  ref.session = lock.session;
  ref.acquire = lock.acquired_by;
  if (const Session* session = find_party(lock.session)) {
    ref.node = session->at.node;
    ref.pid = session->pid;
    ref.command = session->program;
  }
  return ref;
}

std::vector<protocol::DeadlockStep> Queries::steps_of(const dlm::Deadlock& deadlock) const {
  std::vector<protocol::DeadlockStep> steps;
  for (const dlm::DeadlockStep& step : deadlock.steps) {
    if (steps.size() == protocol::kDeadlockStepsMax) break;
    steps.push_back({ref_to(step.waits), step.wants, ref_to(step.blocker), step.has, step.lockspace,
                     step.resource});
  }
  return steps;
}

protocol::Deadlock Queries::describe(const dlm::Deadlock& deadlock) const {
  return {deadlock.request, steps_of(deadlock)};
}

protocol::Ranges Queries::answer(const Reader& reader, const protocol::RangesQuery& query) const {
  protocol::Ranges ranges{query.query};
  const State* table = replica_.last_table();
  for (const protocol::LockId& id : query.locks) {
    protocol::LockRanges& shown = ranges.locks.emplace_back();
    const auto lock = table != nullptr ? table->find_lock(id.session, id.lock) : std::nullopt;
    if (lock && reader.may_see(base::text_of(lock->on.lockspace), base::text_of(lock->on.resource)))
      shown = {true, lock->range, lock->wanted_range};
  }
  return ranges;
}

protocol::DeadlockAnswer Queries::answer(const Reader& reader,
                                         const protocol::DeadlockQuery& query) const {
  protocol::DeadlockAnswer answer;
  answer.query = query.query;
  const State* table = replica_.last_table();
  if (table == nullptr) return answer;
  std::uint32_t back = query.back;
  for (auto seen = table->deadlocks().rbegin(); seen != table->deadlocks().rend(); ++seen) {
    const dlm::Deadlock& deadlock = seen->deadlock;
    if (!may_see_all(reader, deadlock.steps) || back-- > 0) continue;
    answer.found = true;
    answer.victim = deadlock.victim.session;
    answer.request = deadlock.request;
    answer.steps = steps_of(deadlock);
    break;
  }
  return answer;
}

protocol::LockspaceState state_of(const std::string& name, const Lockspace& lockspace) {
  protocol::LockspaceState state;
  state.lockspace = name;
  state.generation = lockspace.generation;
  state.recovered = lockspace.gone.empty();
  const auto add = [](std::vector<protocol::LockspaceMember>& to,
                      const std::vector<LockspaceMember>& members) {
    for (const LockspaceMember& member : members) {
      if (to.size() < protocol::kMembersMax) to.push_back({member.processor.node, member.slot});
    }
  };
  add(state.members, lockspace.members);
  add(state.failed, lockspace.gone);
  return state;
}

protocol::LockspacesPage Queries::answer(const Reader& reader,
                                         const protocol::LockspacesQuery& query) const {
  protocol::LockspacesPage page;
  page.query = query.query;
  page.stale = replica_.table() == nullptr;
  const State* table = replica_.last_table();
  if (table == nullptr) return page;
  const auto& all = table->lockspaces().all();
  auto at = all.upper_bound(query.after);
  for (; at != all.end() && page.items.size() < protocol::kLockspacesMax; ++at) {
    const Lockspace& lockspace = at->second;
    if (!reader.may_see(at->first, {})) continue;
    page.items.push_back(
        {state_of(at->first, lockspace), lockspace.uid, lockspace.gid, lockspace.permissions});
  }
  page.more = at != all.end();
  return page;
}

protocol::BarriersPage Queries::answer(const Reader& reader,
                                       const protocol::BarriersQuery& query) const {
  protocol::BarriersPage page;
  page.query = query.query;
  page.detailed = query.detailed;
  page.primary = replica_.table() != nullptr;
  const State* table = replica_.last_table();
  if (table == nullptr) return page;
  const bool begins = query.after_barrier.empty() && query.after_lockspace.empty();
  // The first name behind it, as bytes go.
  barrier::Name from{query.after_lockspace,
                     query.after_barrier + (begins ? "" : std::string(1, 0))};
  if (begins) from.lockspace = query.lockspace;
  if (begins && query.detailed) page.uses = barrier_uses_of(*table);
  // Once, but for a reader who may not see some: for him an empty page would be the end.
  for (bool end = false; !end && !page.more;) {
    std::size_t visited = 0;
    const barrier::Name first = from;
    table->barriers().visit(first, protocol::kBarriersMax + 1, [&](const auto& view) {
      ++visited;
      from = {view.name.lockspace, view.name.barrier + std::string(1, 0)};
      if (!query.lockspace.empty() && view.name.lockspace != query.lockspace) {
        end = end || view.name.lockspace > query.lockspace;
        return;
      }
      if (!reader.may_see(view.name.lockspace, view.name.barrier)) return;
      if (page.items.size() == protocol::kBarriersMax) {
        page.more = true;
        return;
      }
      page.items.push_back(barrier_item_of(view));
      if (!query.detailed) return;
      page.details.push_back({shown_user(view.owner), static_cast<std::uint32_t>(view.late)});
    });
    end = end || visited <= protocol::kBarriersMax;
  }
  return page;
}

// The members, with their addresses as this node has them; those of the file before there is a set.
std::vector<QueriesConfig::Node> Queries::nodes() const {
  std::vector<QueriesConfig::Node> nodes;
  if (const MemberSetPtr set = replica_.member_set()) {
    for (const Member& member : set->members) {
      const std::uint32_t votes = member.joining ? 0 : member.votes;
      nodes.push_back({member.id, votes, member.witness,
                       member.addresses.empty() ? "" : member.addresses.front()});
    }
  } else {
    nodes = config_.nodes;
  }
  for (QueriesConfig::Node& node : nodes) {
    if (config_.address_of) node.address = config_.address_of(node.id);
  }
  return nodes;
}

protocol::Status Queries::answer(Instant now, const protocol::StatusQuery& query) const {
  const ReplicaStatus status = replica_.status(now);
  protocol::Status answer;
  answer.query = query.query;
  answer.node = self_.node;
  answer.cluster = config_.cluster;
  answer.daemon = config_.version;
  answer.state = state_word(status);
  answer.primary = replica_.table() != nullptr;
  answer.voter = !status.amnesiac && !status.observer;
  answer.epoch = status.epoch ? status.epoch->number : 0;
  answer.ring = status.configuration.id;
  answer.votes = status.votes_present;
  answer.quorum = status.votes_needed;
  for (const QueriesConfig::Node& node : nodes()) answer.votes_configured += node.votes;
  answer.holders = static_cast<std::uint32_t>(status.holders);
  answer.lease = config_.lease;
  const State* table = replica_.last_table();
  if (table != nullptr) {
    const StateCounts counts = table->counts();
    answer.sessions = counts.sessions;
    answer.resources = counts.resources;
    answer.locks = counts.locks;
    answer.waiting = counts.waiting;
    answer.orphaned = counts.orphans;
  }
  add(answer.counters, replica_.statistics());
  answer.counters.push_back({"snapshot_bytes_loaded", status.bytes_loaded});
  if (table != nullptr) {
    answer.counters.push_back(
        {protocol::kFormatCounter, std::uint64_t{table->membership()->in_force->format}});
  }
  if (const MemberSetPtr set = replica_.member_set(); set && set->settings.sessions_per_user != 0)
    answer.counters.push_back({"sessions_per_user_set", set->settings.sessions_per_user});
  if (config_.more_counters) config_.more_counters(answer.counters);
  return answer;
}

protocol::Health Queries::answer(Instant now, const protocol::HealthQuery& query) const {
  protocol::Health health = lockd::answer(now, config_.ring, query);
  health.counters.insert(
      health.counters.end(),
      {{protocol::kOutsidersCounter, list_outsiders(now, replica_).size()},
       {"other_cluster_heard", advice_on_other_cluster(now, replica_).empty() ? 0U : 1U},
       {"tokens_ahead_seconds", replica_.status(now).tokens_ahead_seconds},
       {"cache_entries_limited", replica_.statistics().cache_entries_limited}});
  return health;
}

protocol::Outsiders Queries::answer(Instant now, const protocol::OutsidersQuery& query) const {
  return {query.query, list_outsiders(now, replica_),
          advice_on_quorum(now, replica_).substr(0, protocol::kAdviceBytesMax)};
}

protocol::Meters Queries::answer(Instant now, const protocol::MetersQuery& query) const {
  protocol::Meters answer{query.query, replica_.lease_left(now), {}};
  if (config_.more_meters) config_.more_meters(answer.meters);
  return answer;
}

protocol::Members Queries::answer(Instant now, const protocol::MembersQuery& query) const {
  const ReplicaStatus status = replica_.status(now);
  const std::vector<base::Processor>& members = status.configuration.members;
  const bool all_hold = replica_.table() != nullptr && status.holders == members.size();

  protocol::Members answer;
  answer.query = query.query;
  answer.ring = status.configuration.id;
  for (const QueriesConfig::Node& node : nodes()) {
    protocol::Member shown;
    shown.node = node.id;
    shown.votes = node.votes;
    shown.witness = node.witness;
    shown.self = node.id == self_.node;
    shown.address = node.address;
    const auto member =
        std::find_if(members.begin(), members.end(),
                     [&](const base::Processor& one) { return one.node == node.id; });
    if (member != members.end()) {
      shown.incarnation = base::value(member->incarnation);
      shown.state = protocol::MemberState::member;
      if (all_hold || (shown.self && status.phase == ReplicaPhase::active)) {
        shown.state = protocol::MemberState::active;
      } else if (shown.self && status.phase == ReplicaPhase::loading) {
        shown.state = protocol::MemberState::loading;
      }
    }
    answer.members.push_back(std::move(shown));
  }
  return answer;
}

}  // namespace lockd
