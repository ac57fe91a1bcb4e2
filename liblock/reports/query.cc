#include "liblock/reports/query.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <ctime>
#include <iterator>
#include <map>
#include <string_view>
#include <thread>
#include <tuple>

#include "base/os/clocks.h"
#include "liblock/api/ask.h"
#include "liblock/api/lock_pages.h"
#include "liblock/reports/releases.h"
#include "liblock/reports/waiting_features.h"

namespace liblock::reports {
namespace {

// More than a daemon keeps.
constexpr std::uint32_t kChangesMax = 512;
constexpr std::uint32_t kDeadlocksMax = 64;

// The gate of a cold start is not a user's request, so it must not take a place in the queue.
void remove_gate(Showing& showing) {
  const auto gate = std::ranges::find_if(showing.locks, [](const ShownLock& lock) {
    return (lock.flags & base::lock_flag::gate) != 0;
  });
  if (gate == showing.locks.end()) return;
  showing.closed_by = gate->session;
  for (auto behind = showing.locks.erase(gate); behind != showing.locks.end(); ++behind)
    --behind->position;
}

protocol::GroupKey key_of_group(const std::string& name) {
  protocol::GroupKey key;
  std::ranges::copy(base::bytes_of(name).first(std::min(name.size(), key.bytes.size())),
                    key.bytes.begin());
  return key;
}

}  // namespace

std::string group_name(const protocol::GroupKey& group) {
  const std::string name = base::text_of(group.bytes);
  return name.substr(0, name.find_last_not_of('\0') + 1);
}

base::Result<Query, Failure> Query::connect(const std::string& socket, int patience_ms) {
  lock_options options{};
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  options.query_only = 1;
  options.answer_timeout_ms = patience_ms;
  lock_client* client = nullptr;
  const int error = lock_connect(&options, &client);
  if (error != 0) return base::error(failure_of(error, nullptr, socket));
  return Query(Client(client), socket);
}

template <typename Answer>
base::Result<Answer, Failure> Query::ask(const protocol::Request& question) const {
  Answer answer;
  const int error = liblock::ask<Answer>(client_.get(), question, [&](const Answer& told) {
    answer = told;
    return 0;
  });
  if (error != 0) return base::error(failure(error));
  return answer;
}

template <typename Page, typename Question, typename Take>
base::Result<void, Failure> Query::ask_all(Question question, Take take) const {
  for (;;) {
    auto page = ask<Page>(question);
    if (!page) return base::error(page.error());
    if (!take(question, *page)) return base::error(failure(LOCK_ERROR_PROTOCOL));
    if (!page->more) return {};
  }
}

base::Result<LockList, Failure> Query::list(const std::string& lockspace,
                                            const std::string& prefix) {
  LockList list;
  const auto take = [&](protocol::List& question, protocol::ListPage& page) {
    if (page.more && page.cursor == question.cursor) return false;
    question.cursor = page.cursor;
    list.stale = page.stale;
    std::ranges::move(page.items, std::back_inserter(list.locks));
    return true;
  };
  const auto told =
      ask_all<protocol::ListPage>(protocol::List{0, lockspace, prefix, 0, true}, take);
  if (!told) return base::error(told.error());
  std::ranges::sort(list.locks, {}, [](const protocol::ListItem& lock) {
    return std::tie(lock.lockspace, lock.resource);
  });
  list.names = node_names();
  return list;
}

void Query::add_last_calls(Showing& showing) const {
  constexpr std::size_t kHoldersMax = 64;
  std::size_t asked = 0;
  for (ShownLock& lock : showing.locks) {
    if (!lock.granted || lock.orphan || ++asked > kHoldersMax) continue;
    const auto call = ask<protocol::LastCall>(protocol::LastCallQuery{0, lock.session});
    if (!call) return;
    if (call->known) lock.last_call = call->ago;
  }
}

std::optional<protocol::Leases> Query::leases(std::vector<protocol::SessionId> sessions) const {
  const std::size_t count = sessions.size();
  auto answer = ask<protocol::Leases>(protocol::LeasesQuery{0, std::move(sessions)});
  if (!answer || answer->sessions.size() != count) return std::nullopt;
  return std::move(*answer);
}

std::optional<protocol::WaitTimes> Query::wait_times(
    std::vector<protocol::SessionId> sessions) const {
  const std::size_t count = sessions.size();
  auto answer = ask<protocol::WaitTimes>(protocol::WaitTimesQuery{0, std::move(sessions)});
  if (!answer || answer->sessions.size() != count) return std::nullopt;
  return std::move(*answer);
}

std::optional<protocol::ColdStart> Query::cold_start() const {
  return wait_times().value_or(protocol::WaitTimes{}).cold_start;
}

base::Result<protocol::ChangeAnswer, Failure> Query::end_wait(
    const protocol::Request& request) const {
  return ask<protocol::ChangeAnswer>(request);
}

void Query::add_leases(std::span<Showing> locks) const {
  constexpr std::size_t kHoldersMax = 1024;
  std::map<protocol::SessionId, std::vector<ShownLock*>> holders;
  for (Showing& showing : locks) {
    for (ShownLock& lock :
         std::span(showing.locks).first(std::min(showing.locks.size(), kHoldersMax))) {
      const bool may_be_http = lock.pid == 0 && lock.command.starts_with(base::kCallerPrefix);
      const bool is_hold = holder_kind(lock) == HolderKind::minimum_hold;
      if ((lock.granted && !lock.orphan) || may_be_http || is_hold)
        holders[lock.session].push_back(&lock);
    }
  }
  for (auto next = holders.begin(); next != holders.end();) {
    std::vector<protocol::SessionId> sessions;
    for (; next != holders.end() && sessions.size() < protocol::kShowLocksMax; ++next)
      sessions.push_back(next->first);
    const auto answer = leases(sessions);
    if (!answer) return;
    const auto times = wait_times(sessions);
    for (std::size_t i = 0; i < sessions.size(); ++i) {
      const protocol::SessionLease& found = answer->sessions[i];
      for (ShownLock* lock : holders.at(sessions[i])) {
        lock->hold_left = found.hold_left;
        if (found.lease == base::Duration::zero()) continue;
        lock->http = found.http;
        if (!lock->granted) continue;
        lock->lease = found.lease;
        lock->revoked = found.revoked;
        const auto left = times ? times->sessions[i].expires_in : std::nullopt;
        // An HTTP session is always expiring, but a healthy client renews it after a third.
        if (left && (lock->orphaned || found.revoked || *left < found.lease / 2))
          lock->wait_left = left;
      }
    }
  }
}

void Query::add_names(std::span<Showing> locks) const {
  const Directory known = directory();
  for (Showing& showing : locks) {
    for (ShownLock& lock : showing.locks) lock.identity = known.identify(lock);
  }
}

Directory Query::directory() const {
  const auto own = ask<protocol::Status>(protocol::StatusQuery{});
  if (!own) return {};
  return {node_names(), is_through_agent(*own) ? protocol::NodeId{} : own->node, &local_user_name};
}

bool Query::uses_agent() const {
  const auto own = ask<protocol::Status>(protocol::StatusQuery{});
  return own && is_through_agent(*own);
}

std::optional<protocol::Ages> Query::ages(std::uint64_t cursor) const {
  const auto answer = ask<protocol::Ages>(protocol::AgesQuery{0, cursor});
  return answer ? std::optional(*answer) : std::nullopt;
}

base::Result<Showing, Failure> Query::show(const std::string& lockspace, const std::string& name,
                                           const base::Range& range) {
  auto showing = locks_on(lockspace, name, 0, range);
  if (!showing) return showing;
  add_leases({&*showing, 1});
  add_failures({&*showing, 1});
  add_names({&*showing, 1});
  add_last_calls(*showing);
  showing->cold_start = cold_start();
  for (ShownLock& lock : showing->locks) {
    if (showing->cold_start && lock.granted && value(lock.session) == 0)
      lock.wait_left = showing->cold_start->left;
  }
  return showing;
}

base::Result<LockPage, Failure> Query::page(const LockList& list, const LockChoice& choice,
                                            std::size_t first, std::size_t count) {
  const std::vector<const protocol::ListItem*> chosen = choose(list, choice);
  LockPage page{chosen.size(), {}};
  const std::size_t end = std::min(chosen.size(), first + count);
  for (std::size_t i = first; i < end; ++i) {
    // One name can have far more ranges than a live view could fetch every second.
    const protocol::ListItem& item = *chosen[i];
    auto showing = locks_on(item.lockspace, item.resource, item.range.whole() ? 0 : item.granted);
    if (!showing) return base::error(showing.error());
    page.locks.push_back(std::move(*showing));
  }
  add_leases(page.locks);
  add_failures(page.locks);
  add_names(page.locks);
  return page;
}

base::Result<Showing, Failure> Query::locks_on(const std::string& lockspace,
                                               const std::string& name, std::uint32_t holders,
                                               const base::Range& range) {
  Showing showing;
  showing.lockspace = lockspace.empty() ? "default" : lockspace;
  showing.name = name;
  const auto now = static_cast<std::uint32_t>(std::time(nullptr));
  std::map<std::pair<protocol::SessionId, protocol::RequestId>, std::size_t> places;
  const auto take = [&](protocol::LocksPage& answer) {
    protocol::ShowPage& page = answer.page;
    showing.stale = showing.stale || page.stale;
    if (showing.locks.empty() && page.more && page.locks.size() < holders)
      showing.holders_omitted = holders - static_cast<std::uint32_t>(page.locks.size());
    for (std::size_t i = 0; i < page.locks.size(); ++i) {
      ShownLock lock{std::move(page.locks[i])};
      lock.range = answer.ranges[i].range;
      lock.wanted_range = lock.granted ? answer.ranges[i].wanted : lock.range;
      lock.now = now;
      // A lock comes again if it has been converted since.
      const auto [place, is_new] = places.try_emplace({lock.session, lock.request}, places.size());
      if (is_new) showing.locks.emplace_back();
      showing.locks[place->second] = std::move(lock);
    }
    if (page.has_value) showing.value = page.value;
    showing.value_invalid = showing.value_invalid || page.value_invalid;
    return 0;
  };
  const int error =
      visit_lock_pages(client_.get(), {0, showing.lockspace, name, range}, take, holders);
  if (error != 0) return base::error(failure(error));
  remove_gate(showing);
  return showing;
}

base::Result<Deadlocks, Failure> Query::deadlocks() {
  Deadlocks all;
  for (std::uint32_t back = 0; back < kDeadlocksMax; ++back) {
    const auto deadlock = ask<protocol::DeadlockAnswer>(protocol::DeadlockQuery{0, back});
    if (!deadlock) return base::error(deadlock.error());
    if (!deadlock->found) break;
    all.deadlocks.push_back(*deadlock);
  }
  all.names = node_names();
  return all;
}

base::Result<LockspaceList, Failure> Query::lockspaces() {
  LockspaceList list;
  const auto take = [&](protocol::LockspacesQuery& question, protocol::LockspacesPage& page) {
    for (protocol::LockspaceItem& item : page.items) {
      if (item.state.lockspace <= question.after) return false;
      question.after = item.state.lockspace;
      list.lockspaces.push_back(std::move(item));
    }
    list.stale = page.stale;
    return !page.more || !page.items.empty();
  };
  const auto told = ask_all<protocol::LockspacesPage>(protocol::LockspacesQuery{}, take);
  if (!told) return base::error(told.error());
  list.retention = failures("").value_or(FailureList{});
  list.names = node_names();
  return list;
}

base::Result<BarrierList, Failure> Query::barriers(const std::string& lockspace,
                                                   const std::string& prefix) {
  BarrierList list;
  const auto take = [&](protocol::BarriersQuery& question, protocol::BarriersPage& page) {
    if (page.details.size() != page.items.size()) return false;
    for (std::size_t i = 0; i < page.items.size(); ++i) {
      protocol::BarrierItem& item = page.items[i];
      if (std::tie(item.lockspace, item.barrier) <=
          std::tie(question.after_lockspace, question.after_barrier)) {
        return false;
      }
      question.after_lockspace = item.lockspace;
      question.after_barrier = item.barrier;
      if (!item.barrier.starts_with(prefix)) continue;
      list.barriers.push_back({std::move(item), page.details[i]});
    }
    list.stale = !page.primary;
    return !page.more || !page.items.empty();
  };
  protocol::BarriersQuery question;
  question.lockspace = lockspace;
  question.detailed = true;
  const auto told = ask_all<protocol::BarriersPage>(question, take);
  if (!told) return base::error(told.error());
  const Directory known = directory();
  for (ListedBarrier& barrier : list.barriers) {
    if (const auto& owner = barrier.detail.owner)
      barrier.identity = known.identify(owner->node, owner->uid, "");
  }
  return list;
}

base::Result<Waits, Failure> Query::waits() {
  const auto listing = list("", "");
  if (!listing) return base::error(listing.error());
  Waits waits;
  for (const protocol::ListItem& lock : listing->locks) {
    if (lock.waiting == 0) continue;
    if (waits.resources.size() == kWaitsMax) {
      ++waits.left_out;
      continue;
    }
    auto showing = locks_on(lock.lockspace, lock.resource);
    if (!showing) return base::error(showing.error());
    add_last_calls(*showing);
    waits.resources.push_back(std::move(*showing));
  }
  add_leases(waits.resources);
  add_failures(waits.resources);
  return waits;
}

base::Result<protocol::Status, Failure> Query::status() {
  return ask<protocol::Status>(protocol::StatusQuery{});
}

base::Result<FullStatus, Failure> Query::full_status() {
  FullStatus full;
  auto status = this->status();
  if (!status) return base::error(status.error());
  auto ring = ask<protocol::RingStatus>(protocol::RingStatusQuery{});
  if (!ring) return base::error(ring.error());
  full.status = std::move(*status);
  full.ring = std::move(*ring);
  if (const auto cluster = this->cluster()) full.advice = cluster->waits;
  full.names = node_names();
  full.name = name_in(full.names, full.status.node);
  full.narrow_paths = narrow_paths(full.status);
  full.health = health();
  if (full.advice.empty() && !full.status.primary)
    full.advice = outsiders().value_or(protocol::Outsiders{}).advice;
  if (const auto info = corosync_info()) full.corosync = info->votes;
  full.leases = leases({});
  full.cold_start = cold_start();
  std::ranges::copy(full.health.counters, std::back_inserter(full.status.counters));
  return full;
}

base::Result<RingLog, Failure> Query::ring_log() {
  RingLog log;
  const auto take = [&](protocol::RingLogQuery& question, protocol::RingLogPage& page) {
    for (protocol::RingEvent& event : page.events) {
      if (event.number <= question.since) return false;
      question.since = event.number;
      log.events.push_back(std::move(event));
    }
    return !page.more || !page.events.empty();
  };
  const auto told = ask_all<protocol::RingLogPage>(protocol::RingLogQuery{}, take);
  if (!told) return base::error(told.error());
  return log;
}

base::Result<Reasons, Failure> Query::why(bool all) {
  Reasons reasons;
  for (std::uint32_t back = 0; back == 0 || (all && back < kChangesMax); ++back) {
    auto why = ask<protocol::Why>(protocol::WhyQuery{0, back});
    if (!why) return base::error(why.error());
    if (!why->changed) break;
    reasons.changes.push_back(std::move(*why));
  }
  if (const auto told = status()) {
    reasons.broken_links = broken_links_of(told->counters);
    reasons.narrow_paths = narrow_paths(*told);
  }
  reasons.health = health();
  reasons.names = node_names();
  return reasons;
}

std::optional<protocol::ClusterView> Query::cluster() const {
  auto view = ask<protocol::ClusterView>(protocol::ClusterQuery{});
  return view ? std::optional(std::move(*view)) : std::nullopt;
}

std::optional<protocol::Names> Query::names() const {
  auto names = ask<protocol::Names>(protocol::NamesQuery{});
  return names ? std::optional(std::move(*names)) : std::nullopt;
}

base::Result<protocol::CorosyncInfo, Failure> Query::corosync_info() {
  return ask<protocol::CorosyncInfo>(protocol::CorosyncCall{});
}

base::Result<void, Failure> Query::use_settings(const protocol::CorosyncSettings& settings) {
  const auto answer = ask<protocol::NodeAnswer>(
      protocol::CorosyncCall{0, protocol::CorosyncAction::use_settings, 0, settings});
  if (!answer) return base::error(answer.error());
  if (answer->outcome == protocol::NodeOutcome::done) return {};
  if (answer->outcome == protocol::NodeOutcome::not_permitted)
    return base::error(Failure{kPermission, "only root and lockd's user may do this"});
  return base::error(Failure{
      kBusy,
      "lockd did not accept the new settings, possibly because of a concurrent change; try again"});
}

protocol::Health Query::health() const {
  auto health = ask<protocol::Health>(protocol::HealthQuery{});
  return health ? std::move(*health) : protocol::Health{};
}

base::Result<MemberList, Failure> Query::members() {
  auto members = ask<protocol::Members>(protocol::MembersQuery{});
  if (!members) return base::error(members.error());
  return MemberList{std::move(members->members), cluster(), names(), health(), uses_agent()};
}

base::Result<protocol::Outsiders, Failure> Query::outsiders() {
  return ask<protocol::Outsiders>(protocol::OutsidersQuery{});
}

base::Result<void, Failure> Query::check_format() {
  const auto now = status();
  if (!now) return base::error(now.error());
  const std::string problem = unsupported_format(*now);
  if (problem.empty()) return {};
  return base::error(Failure{kConfig, problem + "; " + kLeaveUnsupportedFormat});
}

base::Result<RuleList, Failure> Query::rules() {
  auto rules = ask<protocol::Rules>(protocol::RulesQuery{});
  if (!rules) return base::error(rules.error());
  return RuleList{rules->version, std::move(rules->rules)};
}

base::Result<std::vector<base::AgentBan>, Failure> Query::bans() {
  auto answer = ask<protocol::Bans>(protocol::BansQuery{});
  if (!answer) return base::error(answer.error());
  return std::move(answer->bans);
}

base::Result<protocol::AdminAnswer, Failure> Query::call(const protocol::AdminCall& call) {
  return ask<protocol::AdminAnswer>(call);
}

std::vector<NarrowPath> Query::narrow_paths(const protocol::Status& status) {
  std::vector<NarrowPath> paths = narrow_paths_of(status.counters);
  if (paths.empty()) return paths;
  const auto list = members();
  if (!list) return paths;
  for (NarrowPath& path : paths) {
    for (const protocol::Member& member : list->members) {
      if (value(member.node) == path.node && path.link == 1) path.address = member.address;
    }
    if (!list->cluster || path.link != 2) continue;
    for (const protocol::ClusterNode& node : list->cluster->nodes) {
      if (value(node.node) == path.node) path.address = node.second_address;
    }
  }
  return paths;
}

// Part of the status, among the counters.
base::Result<KeyUse, Failure> Query::key_use() {
  constexpr std::string_view kOfNode = "key_of_node_";
  const auto status = this->status();
  if (!status) return base::error(status.error());
  KeyUse use;
  for (const auto& [name, value] : status->counters) {
    const auto key = static_cast<std::uint16_t>(value);
    if (name == "key_in_use") {
      use.nodes.push_back({status->node, true, key});
    } else if (name.starts_with(kOfNode)) {
      std::uint32_t node = 0;
      const char* end = name.data() + name.size();
      if (std::from_chars(name.data() + kOfNode.size(), end, node).ptr != end) continue;
      use.nodes.push_back({protocol::NodeId{node}, false, key});
    }
  }
  std::ranges::sort(use.nodes, {}, &KeyUse::Node::node);
  const protocol::Names known = node_names();
  for (KeyUse::Node& one : use.nodes) {
    one.through_agent = is_through_agent(*status);
    one.node_name = name_in(known, one.node);
  }
  return use;
}

std::optional<protocol::Meters> Query::meters() const {
  auto meters = ask<protocol::Meters>(protocol::MetersQuery{});
  return meters ? std::optional(std::move(*meters)) : std::nullopt;
}

base::Result<std::vector<protocol::EvsProcesses::Process>, Failure> Query::processes() {
  std::vector<protocol::EvsProcesses::Process> all;
  protocol::EvsProcessesQuery question;
  for (;;) {
    auto told = ask<protocol::EvsProcesses>(question);
    if (!told) return base::error(told.error());
    if (told->processes.empty()) return all;
    if (told->processes.front().place <= question.after) {
      return base::error(failure(LOCK_ERROR_PROTOCOL));
    }
    question.after = told->processes.back().place;
    std::ranges::move(told->processes, std::back_inserter(all));
  }
}

base::Result<std::vector<protocol::ListedCopy>, Failure> Query::copies(
    const std::string& group) const {
  std::vector<protocol::ListedCopy> all;
  const protocol::GroupKey wanted = key_of_group(group);
  for (protocol::CopiesQuery question{0, wanted, {}};;) {
    auto page = ask<protocol::Copies>(question);
    if (!page) return base::error(page.error());
    if (!page->quorate) {
      return base::error(Failure{kUnavailable,
                                 "the copies of a group's state are unknown, because this node has "
                                 "no quorum or no lock table; see \"lockctl status\"",
                                 LOCK_ERROR_NOT_QUORATE});
    }
    if (page->copies.empty()) return all;
    const protocol::ListedCopy& last = page->copies.back();
    if (std::tie(last.group, last.member) <= std::tie(question.after_group, question.after_member))
      return base::error(failure(LOCK_ERROR_PROTOCOL));
    question = {0, last.group, last.member};
    for (protocol::ListedCopy& one : page->copies) {
      if (!group.empty() && one.group != wanted) return all;
      all.push_back(std::move(one));
    }
  }
}

base::Result<protocol::ChangeAnswer, Failure> Query::give_up(const std::string& group,
                                                             std::uint64_t copy) const {
  return ask<protocol::ChangeAnswer>(protocol::GiveUpCopies{0, key_of_group(group), copy});
}

base::Result<std::vector<std::string>, Failure> Query::groups() {
  std::vector<std::string> names;
  protocol::EvsGroupsQuery question;
  for (;;) {
    const auto told = ask<protocol::EvsGroups>(question);
    if (!told) return base::error(told.error());
    if (told->groups.empty()) return names;
    if (told->groups.front() <= question.after) return base::error(failure(LOCK_ERROR_PROTOCOL));
    question.after = told->groups.back();
    for (const protocol::GroupKey& group : told->groups) names.push_back(group_name(group));
  }
}

namespace {

constexpr std::chrono::milliseconds kReadyPause{50};

std::optional<Failure> why_not(const std::string& socket) {
  auto query = Query::connect(socket);
  if (!query) return query.error();
  const auto members = query->members();
  if (!members) return members.error();
  const auto self = std::ranges::find(members->members, true, &protocol::Member::self);
  if (self != members->members.end() && self->witness) {
    return Failure{kUnavailable, "this node is a witness: it votes but grants no locks"};
  }
  const auto full = query->full_status();
  if (!full) return full.error();
  const protocol::Status& status = full->status;
  if (status.primary && status.state == "active") return std::nullopt;
  std::string why = why_not_granting(*full);
  if (!full->narrow_paths.empty()) why += "; " + in_words(full->narrow_paths);
  return Failure{kUnavailable, "no locks are granted here: " + why};
}

}  // namespace

std::optional<Failure> await_ready(base::Duration wait, const std::string& socket) {
  const auto deadline = std::chrono::steady_clock::now() + wait;
  while (true) {
    std::optional<Failure> why = why_not(socket);
    if (!why || std::chrono::steady_clock::now() >= deadline) return why;
    std::this_thread::sleep_for(kReadyPause);
  }
}

}  // namespace liblock::reports
