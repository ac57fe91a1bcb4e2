// People who change the members of the simulated cluster, and its disks; and what daemons tell each
// other outside the ring.
#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <utility>

#include "lockd/members/member_change.h"
#include "lockd/state/members_only.h"
#include "tests/sim/world.h"

namespace sim {

using lockd::ChangePlan;
using lockd::MemberWish;
using std::chrono::milliseconds;

namespace {

constexpr Duration kNoticeEvery = milliseconds(200);
constexpr Duration kPutRightEvery = milliseconds(60);

}  // namespace

// As if all had founded the cluster long ago, and everything had stopped since.
void World::found_before() {
  auto set = std::make_shared<lockd::MemberSet>();
  set->id = 1;
  set->founded = {1, node_id(0), 1};
  const bool by_the_last_version =
      options_.updates ||
      (options_.seed % 4 == 0 && !options_.is_focused() && !options_.plan &&
       options_.workload != Workload::http && options_.workload != Workload::storage &&
       options_.workload != Workload::groups && options_.workload != Workload::callers &&
       options_.workload != Workload::holds && !options_.recovery.is_on &&
       !options_.has_restarts() && !options_.has_backlogs());
  set->format = by_the_last_version ? lockd::kOldestFormat : lockd::kNewestFormat;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    lockd::Member member;
    member.id = node_id(i);
    member.store = machines_[i]->disk().record()->store;
    member.votes = options_.votes_of(i);
    member.witness = options_.witness && i + 1 == machines_.size();
    if (options_.recovery.is_on && !options_.storage.mark_at)
      member.machine = lockd::identify_machine(member.id, member.store, machines_[i]->machine_id);
    set->members.push_back(member);
  }
  if (options_.users) set->settings.rules = standing_rules();
  if (!options_.storage.mark_at) set->settings.retaining = options_.storage.marks;
  founded_with_rules_ = options_.rules;
  for (auto& machine : machines_) machine->was_active(1, set);
}

void World::begin_members() {
  if (!with_daemons()) return;
  drawer_.resize(machines_.size());
  const bool fresh = options_.change_every > Duration(0) && !options_.format_held &&
                     random_.chance(1, options_.new_uuid ? 2 : 4);
  if (fresh) coverage_.add(options_.updates ? "runs.founded_in_update" : "runs.founded");
  if (!fresh) {
    found_before();
  } else if (options_.lease_limit > Duration(0)) {
    for (auto& machine : machines_) machine->record_lease_limit();
  }
  queue_.push(now_ + kNoticeEvery, Happening::notices, 0);
  schedule(Happening::member_change, options_.change_every);
  schedule(Happening::rule_change, options_.rule_change_every);
  schedule(Happening::ban, options_.ban_every);
  schedule(Happening::raise_tokens, options_.raise_every);
  if (options_.disaster != Disaster::none) queue_.push(now_, Happening::disaster, 0);
}

void World::tell_notices() {
  queue_.push(now_ + kNoticeEvery, Happening::notices, 0);
  const auto speaks = [&](std::size_t i) {
    return machines_[i]->running() && !machines_[i]->paused;
  };
  for (std::size_t from = 0; from < machines_.size(); ++from) {
    for (std::size_t to = 0; to < machines_.size(); ++to) {
      if (from == to || !speaks(from) || !speaks(to) || !network_.connected(from, to)) continue;
      if (!healed_ && random_.chance(1, 3)) continue;
      acting_ = to;
      machines_[to]->hear(now_, *machines_[from]);
      note_notice(from, to);
      after_machine(to);
    }
  }
}

// Why nodes do not come together shows in whom each lets in.
void World::say_notices() {
  for (const std::size_t node : with_daemons() ? running() : std::vector<std::size_t>()) {
    const lockd::Notice notice = machines_[node]->daemon().replica().notice();
    std::string text = "knows epoch " + std::to_string(notice.epoch) + " of the cluster " +
                       base::to_string(notice.founded) + (notice.done ? ", done," : "") +
                       " and lets in";
    for (const auto& contact : notice.members) text += " " + base::to_string(contact.node);
    say(node, text);
    const auto& record = machines_[node]->disk().record();
    if (!record) continue;
    for (const lockd::Attempt& attempt : record->attempts) {
      say(node, "has an attempt at epoch " + std::to_string(attempt.epoch.number) +
                    (attempt.basis ? ", last change: " + attempt.basis->set->change : ""));
    }
  }
}

// A machine that could order a change now, if there is one.
std::optional<std::size_t> World::where_members_can_change() {
  const std::vector<std::size_t> up = running();
  if (up.empty()) return std::nullopt;
  for (std::size_t i = 0, first = random_.below(up.size()); i < up.size(); ++i) {
    const std::size_t node = up[(first + i) % up.size()];
    if (machines_[node]->paused || machines_[node]->leaving()) continue;
    if (machines_[node]->daemon().replica().table() != nullptr) return node;
  }
  return std::nullopt;
}

bool World::wish(std::size_t at, MemberWish wish) {
  const lockd::Replica& replica = machines_[at]->daemon().replica();
  const lockd::MembersStatus status = replica.members();
  wish.by = "somebody";
  wish.address = "somewhere";
  ChangePlan plan = plan_change(wish, *replica.table()->membership(), status.disks, status.done);
  if (plan.outcome == ChangePlan::Outcome::refused) coverage_.add("members.refused");
  if (plan.outcome != ChangePlan::Outcome::possible) return false;
  lockd::record_machines(*replica.table(), *plan.set);
  plan.set->id = random_.u64();
  constexpr std::array kChanges = {"members.added", "members.removed", "members.replaced",
                                   "members.weighed"};
  if (wish.kind == MemberWish::Kind::set_rules) {
    coverage_.add("rules.changed");
  } else if (static_cast<std::size_t>(wish.kind) < kChanges.size()) {
    coverage_.add(kChanges[static_cast<std::size_t>(wish.kind)]);
    if (!healed_ || partition_lasts_) coverage_.add("members.changed");
  }
  wished_.push_back(std::make_shared<const lockd::MemberSet>(*plan.set));
  say(at, "wishes: " + plan.set->change);
  acting_ = at;
  machines_[at]->change_members(now_, *plan.set);
  after_machine(at);
  return true;
}

// Somebody works on a machine, first on one that was removed.
void World::crash_for_disk() {
  const std::vector<std::size_t> up = running();
  if (up.empty()) return;
  const auto removed = std::ranges::find_if(up, [&](std::size_t node) {
    const auto& record = machines_[node]->disk().record();
    return record && record->role == lockd::RecordRole::removed;
  });
  crash(removed != up.end() ? *removed : up[random_.below(up.size())]);
}

// One step of a rolling update. False if no running daemon is old.
bool World::update_one() {
  for (const std::size_t node : running()) {
    Machine& machine = *machines_[node];
    if (machine.reads() == lockd::kNewestFormat || machine.paused || machine.leaving()) continue;
    machine.install_for_next_start(lockd::kNewestFormat);
    coverage_.add("members.updated");
    stop(node);
    return true;
  }
  return false;
}

void World::change_members() {
  if (healed_) return;
  schedule(Happening::member_change, options_.change_every);
  if (options_.format_held && undo_or_confirm_update()) return;
  if (options_.updates && random_.chance(2, 3) && update_one()) return;
  if (random_.chance(1, options_.workload == Workload::holds ? 24 : 4)) return crash_for_disk();
  const auto at = where_members_can_change();
  if (!at) return;
  MemberWish any;
  any.kind = static_cast<MemberWish::Kind>(random_.below(4));
  any.node = node_id(random_.below(machines_.size()));
  any.votes = any.kind == MemberWish::Kind::add ? 1 : static_cast<std::uint8_t>(random_.below(3));
  static_cast<void>(wish(*at, any));
}

void World::raise_tokens() {
  if (healed_) return;
  schedule(Happening::raise_tokens, options_.raise_every);
  MemberWish raise;
  raise.kind = MemberWish::Kind::raise_tokens;
  raise.token_floor = highest_ceiling_ + random_.below(1'000'000'000);
  const auto at = where_members_can_change();
  if (at && wish(*at, raise)) coverage_.add("tokens.raised");
}

// If the others were a majority then, of all sets that may count.
bool World::may_lose_disk(std::size_t node) const {
  std::vector<lockd::Disk> left;
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    const auto& record = machines_[i]->disk().record();
    if (i != node && record && record->role != lockd::RecordRole::removed) {
      left.push_back({node_id(i), record->store});
    }
  }
  bool known = false;
  for (const auto& machine : machines_) {
    const auto& record = machine->disk().record();
    if (!record || is_foreign(*record)) continue;
    for (const lockd::MemberSetPtr& set : machine->pending_sets()) {
      if (!is_majority(*set, left)) return false;
    }
    known = known || record->set != nullptr;
    if (record->set && !is_majority(*record->set, left)) return false;
    for (const lockd::Attempt& attempt : record->attempts) {
      if (attempt.basis && !is_majority(*attempt.basis->set, left)) return false;
    }
  }
  return known;
}

// While the machine is down.
void World::change_disk(std::size_t node) {
  Machine& machine = *machines_[node];
  if (options_.updates && machine.reads() < lockd::kNewestFormat && random_.chance(1, 2)) {
    coverage_.add("members.updated");
    machine.update();
  }
  if (!random_.chance(1, 2)) return;
  if (machine.disk().record()->role == lockd::RecordRole::removed) {
    coverage_.add("members.disk_after_removal");
    machine.new_disk(lockd::RecordRole::amnesiac);
  } else if (!may_lose_disk(node)) {
    return;
  } else if (drawer_[node] && random_.chance(1, 2)) {
    coverage_.add("members.old_disk_back");
    machine.swap_disk(*drawer_[node]);
  } else {
    coverage_.add("members.disk_lost");
    coverage_.add("fault.disk_loss");
    drawer_[node] = machine.disk();
    machine.new_disk(lockd::RecordRole::amnesiac);
  }
}

// With a new epoch that nothing disturbed.
bool World::format_rises() const {
  if (!with_daemons() || partition_lasts_) return false;  // The absent may read less.
  lockd::Format all_read = lockd::kNewestFormat;
  for (const auto& machine : machines_) all_read = std::min(all_read, machine->reads());
  return std::ranges::any_of(resting(), [&](std::size_t i) {
    const lockd::MemberSetPtr set = machines_[i]->daemon().replica().members().in_force;
    return set != nullptr && set->format < all_read;
  });
}

// Like a new format, this takes one more change of the member set.
bool World::records_machines() const {
  return with_daemons() && std::ranges::any_of(resting(), [&](std::size_t i) {
           const lockd::State& table = *machines_[i]->daemon().replica().table();
           const auto machine = table.machines().of(node_id(i));
           return !table.retaining().empty() &&
                  (machine.announced.machine == 0 || machine.announced.machine != machine.recorded);
         });
}

// After everything has healed: all machines become members again, with the votes that they began
// with. One step at a time.
void World::put_members_right() {
  queue_.push(now_ + kPutRightEvery, Happening::put_right, 0);
  if (partition_lasts_) return remove_absent_member();
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    Machine& machine = *machines_[i];
    if (!machine.running()) return;
    const bool old = machine.reads() < lockd::kNewestFormat;
    const auto& record = machine.disk().record();
    if (!old && !has_to_found_again(i) && record && record->role != lockd::RecordRole::removed &&
        !is_foreign(*record)) {
      continue;
    }
    if (record && record->role == lockd::RecordRole::removed)
      coverage_.add("members.disk_after_removal");
    crash(i);
    machine.update();
    if (has_to_found_again(i)) {
      machine.list(all_listed(options_));
    } else if (!old) {
      machine.new_disk(lockd::RecordRole::amnesiac);
    }
    restart(i);
    return;
  }
  if (confirm_update_on_one_node() || recover_from_full_record()) return;
  const auto at = where_members_can_change();
  if (!at) return;
  const lockd::MembersStatus status = machines_[*at]->daemon().replica().members();
  const std::vector<base::Processor>& ring = machines_[*at]->node().regular().members;
  const bool together = std::ranges::all_of(status.in_force->members, [&](const auto& member) {
    return std::ranges::find(ring, member.id, &base::Processor::node) != ring.end();
  });
  if (!status.done || status.wanted != nullptr || !together) return;
  if (lift_a_ban(*at)) return;
  bool refused = false;  // Something else has to come first.
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    const lockd::Member* member = status.in_force->find(node_id(i));
    MemberWish next;
    next.node = node_id(i);
    next.votes = options_.votes_of(i);
    if (member == nullptr) {
      next.kind = MemberWish::Kind::add;
      next.witness = options_.witness && i + 1 == machines_.size();
    } else if (member->joining) {
      return;
    } else if (member->votes != next.votes) {
      next.kind = MemberWish::Kind::set_votes;
    } else if (member->store != machines_[i]->disk().record()->store) {
      next.kind = MemberWish::Kind::replace;
    } else {
      continue;
    }
    if (wish(*at, next)) return;
    refused = true;
  }
  // What somebody has wished before may come late.
  const bool awaited = std::ranges::any_of(
      machines_, [](const auto& one) { return one->daemon().replica().awaits_change(); });
  if (refused || awaited) return;
  members_right_ = whole();  // Else it may be a part that others have left.
}

}  // namespace sim
