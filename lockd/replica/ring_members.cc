// Who belongs to the cluster: what this node tells of member sets, whom it lets into its ring, and
// how a change is carried through [safety rules 27 to 46].
#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/mutant.h"
#include "evs/config.h"
#include "lockd/members/member_change.h"
#include "lockd/replica/impl.h"
#include "lockd/replica/mix.h"

namespace lockd {
namespace {

// Of EXCHANGEs that only old versions read: it makes them keep still.
constexpr std::uint64_t kNotForOldVersions = 0x5e75'5e75'5e75'5e75;

}  // namespace

// Whether the cluster uses member sets, or may: an attempt in doubt counts as in use.
bool Replica::Impl::knows_sets() const {
  const auto names_set = [&](const Attempt& attempt) {
    return attempt.basis != nullptr && is_member_set(attempt.basis->set);
  };
  const std::optional<Record>& record = keeper_.durable();
  return (active_ && round_->choice()->basis != nullptr) ||
         (table_ && table_->state.membership() != nullptr) ||
         (record && (is_member_set(record->set) ||
                     std::any_of(record->attempts.begin(), record->attempts.end(), names_set)));
}

Format Replica::Impl::format() const {
  const BasisPtr& basis = round_->choice()->basis;
  return basis == nullptr ? kFormatOfLists : basis->set->format;
}

// In the first format a disk without a vote is never written.
bool Replica::Impl::may_write() const {
  if (config_.reads < kFormatOfSets) return keeper_.voter();
  return keeper_.durable() && keeper_.durable()->role != RecordRole::removed;
}

// A record that has promised nothing gives no vote in the first format, unless all are here:
// whoever is missing may be in a cluster already [safety rule 27].
RecordRole Replica::Impl::claimed_role() const {
  const Record& record = *keeper_.durable();
  if (record.role != RecordRole::voter) return RecordRole::amnesiac;
  if (config_.reads < kFormatOfSets || record.last_active.number != 0) return record.role;
  const bool all =
      std::all_of(config_.nodes.begin(), config_.nodes.end(), [&](const ReplicaNode& node) {
        return std::any_of(regular_.members.begin(), regular_.members.end(),
                           [&](const Processor& member) { return member.node == node.id; });
      });
  return all || MUTANT("majority_founds") ? RecordRole::voter : RecordRole::amnesiac;
}

SetsClaim Replica::Impl::sets_claim() const {
  SetsClaim claim;
  claim.reads = config_.reads;
  const auto self = std::find_if(config_.nodes.begin(), config_.nodes.end(),
                                 [&](const ReplicaNode& node) { return node.id == self_.node; });
  claim.serves = !self->witness;
  claim.program = config_.program;
  claim.name = config_.name;
  claim.addresses = config_.addresses;
  if (const std::optional<Record>& record = keeper_.durable()) {
    claim.has_record = true;
    claim.store = record->store;
    claim.role = yielded_ ? RecordRole::removed : record->role;
    claim.set = record->set;
    claim.overruled = record->overruled;
    if (record->last_active.number == 0 && !table_) claim.wanted = config_.inherited;
  }
  claim.holds_off = holds_off() || listens_first();
  if (table_) {
    claim.labelled = table_->attempt;
    if (const Membership* membership = table_->state.membership()) {
      claim.wanted = membership->wanted;
    }
  }
  return claim;
}

bool Replica::Impl::holds_off() const {
  return held_off_ && base::elapsed_at_least(*held_off_, now_) < hold_off_;
}

// A file that names this node alone may be older than its cluster, and the disk new: then the other
// members grant locks already [safety rule 27].
bool Replica::Impl::listens_first() const {
  const std::optional<Record>& record = keeper_.durable();
  if (config_.listen_first == Duration::zero() || config_.nodes.size() != 1 || !record ||
      MUTANT("founds_without_listening")) {
    return false;
  }
  // After "lockd init --fresh" somebody knows that there is nothing to be heard.
  if (record->last_active.number != 0 || !record->attempts.empty() ||
      record->lease_max == Duration::zero()) {
    return false;
  }
  return !began_ || base::elapsed_at_least(*began_, now_) < config_.listen_first ||
         neighbours_.know_cluster(own_cluster());
}

Exchange Replica::Impl::exchange_for_old() const {
  if (!knows_sets()) return exchange();
  Exchange m;
  m.fingerprint = config_.fingerprint() ^ kNotForOldVersions;
  m.lease = config_.lease;
  return m;
}

void Replica::Impl::on(Instant, const Processor& origin, ExchangeWithSets&& m) {
  if (round_ && config_.reads >= kFormatOfSets) round_->add(origin, std::move(m));
}

// Says that the record knows of the epoch that stands.
void Replica::Impl::tell_confirmed() {
  if (!active_ || active_->confirmed_sent || round_->choice()->basis == nullptr) return;
  if (keeper_.durable()->last_active != active_->epoch) return;
  active_->confirmed_sent = true;
  send(Confirmed{});
}

void Replica::Impl::on(Instant, const Processor& origin, Confirmed&&) {
  if (!active_ || active_->done || round_->choice()->basis == nullptr) return;
  active_->confirmed_by.insert(origin);
  if (round_->is_majority(active_->confirmed_by) || MUTANT("done_at_activate")) end_change();
}

// Whoever was removed is not needed any more, and may go [safety rules 36, 37].
void Replica::Impl::end_change() {
  active_->done = true;
  removed_ = is_removed();
  record_removal();
  find_ring_nodes();
}

// Again in the next ring, if it comes before the write: what was wanted in the last one is dropped.
void Replica::Impl::record_removal() {
  if (!removed_ || !may_write() || in_transition_) return;
  Record record = keeper_.latest();
  record.role = RecordRole::removed;
  keeper_.want(std::move(record));
}

// Members of every set that this node knows to count, or that may: by its record, its table, and
// while a change is not over also those who are here [safety rules 37, 44].
void Replica::Impl::find_ring_nodes() {
  std::set<base::NodeId> nodes{self_.node};
  if (!is_removed()) add_ring_nodes(nodes);
  ring_nodes_.assign(nodes.begin(), nodes.end());
  if (config_.reads >= kFormatOfSets && !is_removed()) {
    neighbours_.correct(own_cluster(), ring_nodes_);
  }
  // This node itself must stay; who else is too many has to wait.
  while (ring_nodes_.size() > evs::kMembersMax) {
    ring_nodes_.erase(ring_nodes_.back() == self_.node ? ring_nodes_.begin()
                                                       : std::prev(ring_nodes_.end()));
  }
}

void Replica::Impl::add_ring_nodes(std::set<base::NodeId>& nodes) const {
  const auto add = [&](const MemberSetPtr& set) {
    if (set == nullptr) return;
    for (const Member& member : set->members) nodes.insert(member.id);
  };
  // Who is to be let in would end the ring that is to decide so.
  const auto add_if_decided = [&](const MemberSetPtr& set) {
    if (set == nullptr) return;
    for (const Member& member : set->members) {
      if (!member.joining) nodes.insert(member.id);
    }
  };
  const std::optional<Record>& record = keeper_.durable();
  if (!knows_sets() || !record) {
    for (const ReplicaNode& node : config_.nodes) nodes.insert(node.id);
  }
  if (record) {
    add(record->set);
    for (const Attempt& attempt : record->attempts) {
      if (attempt.basis) add_if_decided(attempt.basis->set);
    }
  }
  if (table_ && table_->state.membership() != nullptr) {
    add(table_->state.membership()->in_force);
    add_if_decided(table_->state.membership()->wanted);
  }
  if (!active_) return;
  if (const BasisPtr& basis = round_->choice()->basis) add(basis->set);
  if (active_->done) return;
  for (const Processor& member : regular_.members) nodes.insert(member.node);
}

// For certain: the change is over, whether the record says so yet or not. A disk that never had a
// vote is no member yet.
bool Replica::Impl::is_removed() const {
  if (removed_) return true;
  if (keeper_.durable() && keeper_.durable()->role == RecordRole::removed) return true;
  if (!keeper_.voter() && !MUTANT("new_disk_was_removed")) return false;
  return active_ && active_->done && round_->choice()->basis->set->find(self_.node) == nullptr;
}

OwnCluster Replica::Impl::own_cluster() const {
  OwnCluster own;
  own.self = self_;
  MemberSetPtr set;
  if (const std::optional<Record>& record = keeper_.durable()) {
    own.epoch = record->last_active.number;
    set = record->set;
  }
  // Else a notice from before could keep this node out, which was just let in.
  if (last_joined_.epoch > own.epoch) {
    own.epoch = last_joined_.epoch;
    set = last_joined_.set;
  }
  if (knows_sets()) own.in_use = set ? std::max(set->format, kFormatOfSets) : kFormatOfSets;
  if (is_member_set(set)) own.founded = set->founded;
  own.settled = active_ && active_->done;
  return own;
}

Notice Replica::Impl::notice() const {
  const OwnCluster own = own_cluster();
  Notice notice;
  notice.sender = self_;
  notice.reads = config_.reads;
  notice.in_use = own.in_use;
  notice.founded = own.founded;
  notice.epoch = own.epoch;
  if (const MemberSetPtr set = member_set()) notice.version = set->version;
  notice.done = active_ && active_->done;
  notice.removed = is_removed();
  for (const base::NodeId node : ring_nodes_) notice.members.push_back({node, ""});
  return notice;
}

void Replica::Impl::handle_notice(Instant now, const Notice& notice) {
  if (notice.sender.node == self_.node || config_.reads < kFormatOfSets) return;
  neighbours_.hear(now, notice);
  if (!is_removed() && must_yield_to(notice)) {
    yielded_ = removed_ = true;
    record_removal();
  }
  find_ring_nodes();
}

// Whether this cluster was founded by accident, beside the sender's. Both sides ask this, so the
// answer must never be yes for the original: that one has the sender as a member, or has more
// members or a longer history. A cluster without a majority may be the one that ours was meant to
// replace [safety rule 27].
bool Replica::Impl::must_yield_to(const Notice& other) const {
  const MemberSetPtr set = member_set();
  if (set == nullptr || !is_of_another_cluster(own_cluster(), other)) return false;
  if (MUTANT("accidental_cluster_goes_on")) return false;
  if (!config_.founding_unconfirmed && !MUTANT("deliberate_cluster_yields")) return false;
  if (!other.done || other.removed || set->find(other.sender.node) != nullptr) return false;
  const auto others = static_cast<std::size_t>(std::ranges::count_if(
      other.members, [&](const Notice::Contact& one) { return set->find(one.node) == nullptr; }));
  const std::size_t ours = set->members.size();
  return others >= ours && other.version >= set->version &&
         (others > ours || other.version > set->version);
}

// The lowest holder asks for all; if it fails the ring changes anyway.
bool Replica::Impl::poll_new_ring() {
  if (new_ring_asked_ || stop_reason_ || !operational_ || !wants_another_ring()) return false;
  new_ring_asked_ = true;
  return true;
}

bool Replica::Impl::wants_another_ring() const {
  if (told_to_listen_ && !listens_first()) return true;
  if (yielded_) return active_.has_value();
  if (serving()) {
    const Membership* membership = table_->state.membership();
    if (membership == nullptr) return held_off_ && !holds_off();
    return membership->wanted != nullptr && *active_->holders.begin() == self_;
  }
  // The first format has to go on without the disk that does not write.
  return holds_off() && !active_ && regular_.members.front() == self_ &&
         round_->choice() != nullptr && round_->choice()->basis && round_->choice()->basis->by_all;
}

// What needs no person: a member that has joined gets its vote, and the format rises [safety rule
// 45].
void Replica::Impl::change_by_itself() {
  const Membership* membership = table_->state.membership();
  if (membership == nullptr || membership->wanted != nullptr || active_->change_sent ||
      !active_->done || *active_->holders.begin() != self_ || !may_change_by_itself(*membership)) {
    return;
  }
  const std::vector<Disk> here = members().disks;
  std::vector<Disk> holders;
  for (const Disk& disk : here) {
    const auto is_it = [&](const Processor& holder) { return holder.node == disk.node; };
    if (std::any_of(active_->holders.begin(), active_->holders.end(), is_it)) {
      holders.push_back(disk);
    }
  }
  std::optional<MemberSet> next = next_by_itself(*membership, holders, here);
  if (!next) return;
  for (const auto& [processor, told] : round_->exchanges()) {
    if (told.sets) learn_name(*next, processor.node, told.sets->name);
  }
  next->id = mix(mix(next->after, regular_.id.nonce), active_->steps);
  active_->change_sent = true;
  send_command(ChangeMembers{std::move(*next)});
}

MemberSetPtr Replica::Impl::member_set() const {
  if (active_ && active_->confirmed && round_->choice()->basis) return round_->choice()->basis->set;
  if (table_ && table_->state.membership() != nullptr) {
    return table_->state.membership()->in_force;
  }
  const std::optional<Record>& record = keeper_.durable();
  return record && is_member_set(record->set) ? record->set : nullptr;
}

MembersStatus Replica::Impl::members() const {
  MembersStatus status;
  status.in_force = member_set();
  if (table_ && table_->state.membership() != nullptr) {
    status.wanted = table_->state.membership()->wanted;
  }
  status.in_epoch = active_ && active_->confirmed;
  status.done = status.in_epoch && active_->done;
  if (!round_) return status;
  for (const auto& [processor, told] : round_->exchanges()) {
    if (told.sets) status.programs[processor.node] = told.sets->program;
    if (told.sets && told.sets->has_record && told.sets->role != RecordRole::removed) {
      status.disks.push_back({processor.node, told.sets->store});
    }
  }
  return status;
}

}  // namespace lockd
