#include "lockd/replica/ring_members.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"
#include "evs/config.h"
#include "lockd/members/member_change.h"
#include "lockd/replica/mix.h"
#include "lockd/replica/outdated.h"

namespace lockd {
namespace {

// A daemon that knows no member sets reads only the plain EXCHANGE, and attempts nothing in a ring
// whose fingerprints differ.
Exchange exchange_that_stops_old_nodes(const ReplicaConfig& config) {
  constexpr std::uint64_t kNotForOldVersions = 0x5e75'5e75'5e75'5e75;
  Exchange exchange;
  exchange.fingerprint = config.fingerprint() ^ kNotForOldVersions;
  exchange.lease = config.lease;
  return exchange;
}

}  // namespace

void RingMembers::begin_ring() {
  MUTATE("notices_end_at_install", on_activate());
  confirmed_by_.clear();
  done_ = confirmed_sent_ = change_sent_ = new_ring_asked_ = false;
  record_removal();
  if (!began_) began_ = ring_.now();
  for (const Processor& member : ring_.regular().members) relatives_.forget(member.node);
  listened_ = listens_first();
  advertised_format_ = format_to_advertise();
  find_ring_nodes();
  ring_.send(activation_.clock_claim());
  if (const OriginClaim claim = activation_.origin_claim(); claim != OriginClaim{})
    ring_.send(claim);
  ExchangeWithSets with_sets{activation_.exchange()};
  with_sets.exchange.sets = sets_claim();
  ring_.send(std::move(with_sets));
  ring_.send(knows_sets() ? exchange_that_stops_old_nodes(config_) : activation_.exchange());
}

void RingMembers::on_exchanges() {
  for (const auto& [processor, told] : activation_.round()->exchanges()) {
    if (told.sets) neighbours_.learn_format(processor.node, told.sets->reads, own_cluster().in_use);
  }
  exclude_outdated();
  find_ring_nodes();
}

// This ends the ring of a declined round, so that the remaining nodes can try again.
void RingMembers::exclude_outdated() {
  const std::optional<Round>& round = activation_.round();
  if (!round || !round->is_declined() || MUTANT("declined_ring_stays")) return;
  for (const auto& [processor, told] : round->exchanges()) {
    if (processor == self_ || !may_cause_decline(told)) continue;
    neighbours_.exclude(
        {processor, told.sets ? told.sets->program : "", has_history_without_set(told)});
  }
}

void RingMembers::on_activate() {
  // Until now a member that has missed a change may have needed a node that this one has removed.
  for (const Processor& member : ring_.regular().members) neighbours_.meet(member.node);
}

void RingMembers::on_epoch_confirmed() {
  last_joined_ = {epoch_.active->epoch.number, activation_.choice()->basis->set};
}

void RingMembers::after_written() {
  tell_confirmed();
  find_ring_nodes();
}

// Whether this node belongs to a cluster, or may: an attempt in doubt counts too.
bool RingMembers::knows_sets() const {
  const std::optional<Record>& record = keeper_.durable();
  return epoch_.active || epoch_.table || (record && (record->set || !record->attempts.empty()));
}

Format RingMembers::known_format() const {
  Format format = format_in_notices_;
  const auto include = [&](const MemberSetPtr& set) {
    if (set != nullptr) format = std::max(format, set->format);
  };
  include(config_.inherited);
  include(member_set());
  if (epoch_.table) include(epoch_.table->state.membership()->wanted);
  if (const std::optional<Record>& record = keeper_.durable()) {
    include(record->set);
    for (const Attempt& attempt : record->attempts) include(attempt.basis->set);
  }
  return format;
}

// A hold follows the cluster's format, so a node whose hold came too late can still join. Notices
// decide only who may join, so they state what the daemon can read [safety rule 107].
Format RingMembers::format_to_advertise() const {
  if (!holds_format_ || MUTANT("format_hold_ignored")) return config_.reads;
  const Format known = known_format();
  if (known == 0) return config_.reads;
  if (MUTANT("held_node_reports_old_format")) return known;
  return std::min(std::max(known, kOldestFormat), config_.reads);
}

SetsClaim RingMembers::sets_claim() const {
  SetsClaim claim;
  claim.reads = advertised_format_;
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
    if (record->last_active.number == 0 && !epoch_.table) claim.wanted = config_.inherited;
  }
  claim.holds_off = listened_;
  if (epoch_.table) {
    claim.labelled = epoch_.table->attempt;
    claim.wanted = epoch_.table->state.next_members();
  }
  return claim;
}

// A file that names this node alone may be older than its cluster, and the disk new: then the other
// members grant locks already [safety rule 27].
bool RingMembers::listens_first() const {
  const std::optional<Record>& record = keeper_.durable();
  // The lost nodes may have come back since `lockctl recover` listened for them [safety rule 82].
  if (config_.inherited != nullptr && !knows_sets() && relatives_.any_has_quorum(ring_.now()) &&
      !MUTANT("survivors_found_beside_majority")) {
    return true;
  }
  if (config_.listen_first == Duration::zero() || config_.nodes.size() != 1 || !record ||
      MUTANT("founds_without_listening")) {
    return false;
  }
  // After "lockd init --fresh" somebody knows that there is nothing to be heard.
  if (record->last_active.number != 0 || !record->attempts.empty() ||
      record->lease_max == Duration::zero()) {
    return false;
  }
  return !began_ || base::elapsed_at_least(*began_, ring_.now()) < config_.listen_first ||
         neighbours_.know_cluster(own_cluster());
}

// Says that the record knows of the epoch that stands.
void RingMembers::tell_confirmed() {
  if (!epoch_.active || confirmed_sent_) return;
  if (keeper_.durable()->last_active != epoch_.active->epoch) return;
  confirmed_sent_ = true;
  ring_.send(Confirmed{});
}

void RingMembers::on(const Processor& origin, Confirmed&&) {
  if (!epoch_.active || done_) return;
  confirmed_by_.insert(origin);
  if (activation_.round()->is_majority(confirmed_by_) || MUTANT("done_at_activate")) end_change();
}

// Whoever was removed is not needed any more, and may go [safety rules 36, 37].
void RingMembers::end_change() {
  done_ = true;
  removed_ = is_removed();
  record_removal();
  find_ring_nodes();
}

// Again in the next ring, if it comes before the write: what was wanted in the last one is dropped.
void RingMembers::record_removal() {
  if (!removed_ || !activation_.may_write() || ring_.in_transition()) return;
  Record record = keeper_.latest();
  record.role = RecordRole::removed;
  keeper_.want(std::move(record));
}

// Members of every set that this node knows to count, or that may: by its record, its table, and
// while a change is not over also those who are here [safety rules 37, 44].
void RingMembers::find_ring_nodes() {
  std::set<base::NodeId> nodes{self_.node};
  if (!is_removed()) add_ring_nodes(nodes);
  ring_nodes_.assign(nodes.begin(), nodes.end());
  if (!is_removed()) {
    neighbours_.correct(own_cluster(), ring_nodes_);
  }
  // This node itself must stay; who else is too many has to wait.
  while (ring_nodes_.size() > evs::kMembersMax) {
    ring_nodes_.erase(ring_nodes_.back() == self_.node ? ring_nodes_.begin()
                                                       : std::prev(ring_nodes_.end()));
  }
}

void RingMembers::add_ring_nodes(std::set<base::NodeId>& nodes) const {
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
    for (const Attempt& attempt : record->attempts) add_if_decided(attempt.basis->set);
  }
  if (epoch_.table) {
    add(epoch_.table->state.membership()->in_force);
    add_if_decided(epoch_.table->state.membership()->wanted);
  }
  if (!epoch_.active) return;
  add(activation_.choice()->basis->set);
  if (done_) return;
  for (const Processor& member : ring_.regular().members) nodes.insert(member.node);
}

// For certain: the change is over, whether the record says so yet or not. A disk that never had a
// vote is no member yet.
bool RingMembers::is_removed() const {
  if (removed_) return true;
  if (keeper_.durable() && keeper_.durable()->role == RecordRole::removed) return true;
  if (!keeper_.voter() && !MUTANT("new_disk_was_removed")) return false;
  return done_ && activation_.choice()->basis->set->find(self_.node) == nullptr;
}

OwnCluster RingMembers::own_cluster() const {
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
  if (set != nullptr) {
    own.in_use = set->format;
    own.founded = set->founded;
  } else if (knows_sets()) {
    own.in_use = Notice::kFounding;
  }
  own.settled = done_;
  return own;
}

Notice RingMembers::notice() const {
  const OwnCluster own = own_cluster();
  Notice notice;
  notice.sender = self_;
  notice.reads = config_.reads;
  notice.in_use = own.in_use;
  notice.founded = own.founded;
  notice.epoch = own.epoch;
  if (const MemberSetPtr set = member_set()) notice.version = set->version;
  notice.done = done_;
  notice.removed = is_removed();
  for (const base::NodeId node : ring_nodes_) notice.members.push_back({node, ""});
  return notice;
}

void RingMembers::handle_notice(Instant now, const Notice& notice) {
  if (notice.sender.node == self_.node) return;
  neighbours_.hear(now, notice);
  exclude_outdated();  // A notice that was delayed must not keep a declined ring together.
  if (notice.epoch != 0 && notice.in_use >= kOldestFormat &&
      !is_of_another_cluster(own_cluster(), notice))
    format_in_notices_ = std::max(format_in_notices_, notice.in_use);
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
bool RingMembers::must_yield_to(const Notice& other) const {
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
bool RingMembers::poll_new_ring() {
  if (new_ring_asked_ || ring_.stop_reason() || !ring_.is_operational() || !wants_another_ring())
    return false;
  new_ring_asked_ = true;
  return true;
}

bool RingMembers::wants_another_ring() const {
  if (listened_ && !listens_first() && !MUTANT("postponed_founding_forgotten")) return true;
  if (yielded_) return epoch_.active.has_value();
  if (!epoch_.serving()) return false;
  if (advertised_format_ != format_to_advertise() && !MUTANT("format_hold_change_unannounced"))
    return true;
  return epoch_.table->state.next_members() != nullptr && *epoch_.active->holders.begin() == self_;
}

// What needs no person: a member that has joined gets its vote, and the format rises [safety rule
// 45].
void RingMembers::change_by_itself() {
  const Membership* membership = epoch_.table->state.membership();
  if (membership->wanted != nullptr || change_sent_ || !done_ ||
      *epoch_.active->holders.begin() != self_ || !may_change_by_itself(*membership)) {
    return;
  }
  const std::vector<Disk> here = members().disks;
  std::vector<Disk> holders;
  for (const Disk& disk : here) {
    const auto is_it = [&](const Processor& holder) { return holder.node == disk.node; };
    if (std::any_of(epoch_.active->holders.begin(), epoch_.active->holders.end(), is_it)) {
      holders.push_back(disk);
    }
  }
  std::optional<MemberSet> next = next_by_itself(*membership, holders, here);
  if (!next) return;
  for (const auto& [processor, told] : activation_.round()->exchanges()) {
    learn_name(*next, processor.node, told.sets->name);
  }
  send_change(std::move(*next));
}

// Any node may send one, so the id depends on the sender.
void RingMembers::send_change(MemberSet next) {
  next.id = mix(mix(mix(next.after, ring_.regular().id.nonce), epoch_.active->steps), self_);
  change_sent_ = true;
  ring_.send_command(ChangeMembers{std::move(next)});
}

void RingMembers::set_format_hold(bool held) {
  holds_format_ = held;
  if (held) update_confirmed_ = false;
}

void RingMembers::confirm_update() {
  holds_format_ = false;
  update_confirmed_ = true;
}

bool RingMembers::holds_format() const {
  const MemberSetPtr set = member_set();
  return holds_format_ || (set != nullptr && set->settings.holds_format && !update_confirmed_);
}

// A node that has not been confirmed yet sets the hold again, so the last confirmation decides.
void RingMembers::share_format_hold() {
  if (!holds_format_ && !update_confirmed_) return;
  const Membership* membership = epoch_.table->state.membership();
  if (membership->wanted != nullptr || change_sent_ || !done_) return;
  const MemberSet& set = *membership->in_force;
  if (set.settings.holds_format == holds_format_) {
    update_confirmed_ = false;
  } else if (MemberSet next = with_format_hold(set, holds_format_);
             bytes_of(next) <= kMemberSetBytesMax) {
    send_change(std::move(next));
  }
}

MemberSetPtr RingMembers::member_set() const {
  if (epoch_.active && epoch_.active->confirmed) return activation_.choice()->basis->set;
  if (epoch_.table) {
    return epoch_.table->state.membership()->in_force;
  }
  const std::optional<Record>& record = keeper_.durable();
  return record ? record->set : nullptr;
}

MembersStatus RingMembers::members() const {
  MembersStatus status;
  status.in_force = member_set();
  if (epoch_.table) {
    status.wanted = epoch_.table->state.membership()->wanted;
  }
  status.in_epoch = epoch_.active && epoch_.active->confirmed;
  status.done = status.in_epoch && done_;
  if (!activation_.round()) return status;
  for (const auto& [processor, told] : activation_.round()->exchanges()) {
    if (told.sets) status.programs[processor.node] = told.sets->program;
    if (told.sets && told.sets->has_record && told.sets->role != RecordRole::removed) {
      status.disks.push_back({processor.node, told.sets->store});
    }
  }
  return status;
}

}  // namespace lockd
