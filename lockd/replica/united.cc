#include "lockd/replica/united.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

using base::Processor;

United::United(const Exchanges& exchanges) : exchanges_(exchanges) {
  for (const auto& [processor, told] : exchanges) {
    hear(told);
    if (MUTANT("own_record_decides")) break;
  }
  for (const auto& [epoch, attempt] : attempts_) {
    known_active(attempt.basis->last_active, attempt.basis->last_set);
    if (MUTANT("attempt_taken_for_active")) known_active(epoch, attempt.basis->set);
  }
  for (const auto& [epoch, attempt] : attempts_) {
    if (epoch.number > last_active_.number) judge(attempt);
  }
  if (in_doubt_.size() >= kRecordAttemptsMax && !MUTANT("single_node_fills_its_record"))
    settle_own_attempt();
}

// Nobody can refute an attempt that a node has made and written alone. If it had crashed a moment
// later, its record would call that epoch active [safety rule 20].
void United::settle_own_attempt() {
  const Attempt& last = in_doubt_.back();
  if (exchanges_.size() != 1 || last.members.size() != 1 ||
      last.members.front().node != exchanges_.begin()->first.node ||
      !is_majority(*last.basis->set, disks())) {
    return;
  }
  known_active(last.epoch, last.basis->set);
  in_doubt_.clear();
}

std::vector<Overruled> United::overruled() const {
  std::vector<Overruled> found;
  for (const auto& [epoch, set] : overruled_) {
    if (epoch.number > last_active_.number) found.push_back({epoch, set});
  }
  return found;
}

std::uint64_t United::highest_number() const {
  std::uint64_t highest = last_active_.number;
  if (!attempts_.empty()) highest = std::max(highest, attempts_.rbegin()->first.number);
  if (!overruled_.empty()) highest = std::max(highest, overruled_.rbegin()->first.number);
  return highest;
}

MemberSetPtr United::set_before() const {
  MemberSetPtr set = last_set_;
  Epoch best = last_active_;
  for (const Attempt& attempt : in_doubt_) {
    if (rank(attempt.epoch) > rank(best)) {
      best = attempt.epoch;
      set = attempt.basis->set;
    }
  }
  if (!MUTANT("set_comes_with_the_table")) return set;
  for (const Attempt& attempt : tables_) {
    if (rank(attempt.epoch) > rank(best)) {
      best = attempt.epoch;
      set = attempt.basis->set;
    }
  }
  return set;
}

std::optional<Epoch> United::latest() const {
  Epoch best = last_active_;
  for (const auto* attempts : {&in_doubt_, &tables_}) {
    if (attempts == &in_doubt_ && MUTANT("unrefuted_attempt_ignored")) continue;
    for (const Attempt& attempt : *attempts) {
      if (rank(attempt.epoch) > rank(best)) best = attempt.epoch;
    }
  }
  return best.number == 0 ? std::nullopt : std::optional(best);
}

std::vector<Disk> United::disks() const {
  std::vector<Disk> disks;
  for (const auto& [processor, told] : exchanges_) {
    if (writes(told)) disks.push_back(disk_of(processor, told));
  }
  return disks;
}

std::vector<base::NodeId> United::awaited_by_change() const {
  std::vector<MemberSetPtr> sets;
  for (const Attempt& attempt : in_doubt_) {
    if (id_of(attempt.basis->set) != id_of(last_set_)) sets.push_back(attempt.basis->set);
  }
  if (sets.empty() || last_set_ == nullptr) return {};
  sets.push_back(last_set_);

  const std::vector<Disk> present = disks();
  std::set<base::NodeId> awaited;
  for (const MemberSetPtr& set : sets) {
    if (is_majority(*set, present)) continue;
    for (const Member& member : set->members) {
      const Disk disk{member.id, member.store};
      if (votes_of(*set, {&disk, 1}) > 0 && std::ranges::count(present, disk) == 0)
        awaited.insert(member.id);
    }
  }
  return {awaited.begin(), awaited.end()};
}

bool United::tried(const MemberSet& set) const {
  const auto is_it = [&](const auto& known) { return id_of(known.second.basis->set) == set.id; };
  return std::any_of(attempts_.begin(), attempts_.end(), is_it) ||
         std::any_of(overruled_.begin(), overruled_.end(),
                     [&](const auto& over) { return over.second == set.id; });
}

void United::hear(const Exchange& told) {
  if (told.record) {
    known_active(told.record->last_active, told.sets->set);
    for (const Attempt& attempt : told.record->attempts) add(attempt);
  }
  if (!MUTANT("overruled_forgotten")) {
    for (const Overruled& over : told.sets->overruled) overruled_.emplace(over.epoch, over.set);
  }
  for (const Delivered& delivered : told.delivered) {
    add(delivered.attempt);
    if (delivered.regular) known_active(delivered.attempt.epoch, delivered.attempt.basis->set);
  }
  if (!told.table) return;
  add(*told.sets->labelled);
  labels_.insert(told.sets->labelled->epoch);
}

void United::add(const Attempt& attempt) {
  Attempt& known = attempts_.try_emplace(attempt.epoch, attempt).first->second;
  if (known.members.empty()) known.members = attempt.members;
}

void United::known_active(const Epoch& epoch, const MemberSetPtr& set) {
  if (set != nullptr && last_set_ != nullptr && set->founded != last_set_->founded) {
    two_clusters_ = true;
  }
  if (epoch > last_active_) {
    last_active_ = epoch;
    last_set_ = set;
  }
}

void United::judge(const Attempt& attempt) {
  const bool labelled = labels_.count(attempt.epoch) != 0;
  if (is_overruled(attempt.epoch) || is_refuted(attempt)) {
    overrule(attempt);
    if (labelled && !MUTANT("label_refuted")) tables_.push_back(attempt);
  } else if (!labelled && (is_of_the_past(attempt) || is_impossible(attempt))) {
    overrule(attempt);
  } else {
    in_doubt_.push_back(attempt);
  }
}

bool United::is_overruled(const Epoch& epoch) const {
  const auto has_its_number = [&](const auto& one) { return one.first.number == epoch.number; };
  if (MUTANT("epoch_by_number_only")) return std::ranges::any_of(overruled_, has_its_number);
  return overruled_.contains(epoch);
}

void United::overrule(const Attempt& attempt) {
  overruled_.emplace(attempt.epoch, id_of(attempt.basis->set));
}

// Safety rule 32 a, which is safety rule 15: a member of its ring, not restarted since, did not
// deliver the ACTIVATE, which was safe.
bool United::is_refuted(const Attempt& attempt) const {
  const Epoch& epoch = attempt.epoch;
  return std::any_of(exchanges_.begin(), exchanges_.end(), [&](const auto& member) {
    const auto& [processor, told] = member;
    const bool was_member =
        MUTANT("restarted_member_refutes")
            ? std::ranges::contains(attempt.members, processor.node, &Processor::node)
            : std::ranges::binary_search(attempt.members, processor);
    if (!was_member) return false;
    const auto is_it = [&](const Delivered& one) { return one.attempt.epoch == epoch; };
    return epoch.number > told.forgotten &&
           std::none_of(told.delivered.begin(), told.delivered.end(), is_it);
  });
}

// Safety rule 32 c: it did not know the last epoch known active, so that one was active without it.
bool United::is_of_the_past(const Attempt& attempt) const {
  if (last_active_.number == 0) return false;
  if (MUTANT("attempt_of_the_past_stands")) return false;
  return attempt.basis->last_active != last_active_ &&
         std::ranges::find(attempt.basis->in_doubt, last_active_) == attempt.basis->in_doubt.end();
}

// Safety rule 32 b: so many disks here have not written it that no majority can have.
bool United::is_impossible(const Attempt& attempt) const {
  if (MUTANT("nobody_counts_who_wrote")) return false;
  std::vector<Disk> without;
  for (const auto& [processor, told] : exchanges_) {
    if (!writes(told) || !told.record) continue;
    const RecordClaim& record = *told.record;
    const auto is_it = [&](const Attempt& one) { return one.epoch == attempt.epoch; };
    const bool listed = std::any_of(record.attempts.begin(), record.attempts.end(), is_it);
    if (!listed && record.last_active.number < attempt.epoch.number) {
      without.push_back(disk_of(processor, told));
    }
  }
  const Basis& basis = *attempt.basis;
  const auto lacks = [&](const Disk& disk) { return has_disk(*basis.set, disk); };
  if (basis.by_all) return std::any_of(without.begin(), without.end(), lacks);
  const auto lost = [&](const MemberSetPtr& set) {
    return set != nullptr && votes_of(*set) - votes_of(*set, without) < majority_of(*set);
  };
  return lost(basis.set) || lost(basis.last_set);
}

// Of equal numbers a label, or an epoch known active, goes before a mere attempt [safety rule 18].
std::tuple<std::uint64_t, bool, base::RingId> United::rank(const Epoch& epoch) const {
  return {epoch.number, labels_.count(epoch) != 0 || epoch == last_active_, epoch.ring};
}

}  // namespace lockd
