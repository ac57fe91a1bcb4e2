#include "lockd/members/neighbours.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace lockd {
namespace {

// A daemon that can read our formats, and has merely missed their rise, catches up in the ring.
// That is impossible if its epochs have no member set [safety rule 143].
bool is_outdated(const OwnCluster& own, const Notice& notice) {
  if (MUTANT("outdated_notice_admits")) return false;
  if (notice.reads < kOldestFormat) return true;
  return notice.in_use < kOldestFormat && notice.epoch != 0 &&
         (notice.epoch >= own.epoch || notice.founded.sequence == 0);
}

}  // namespace

void Neighbours::hear(base::Instant now, const Notice& notice) {
  too_old_.erase(notice.sender.node);
  if (const auto found = excluded_.find(notice.sender.node); found != excluded_.end()) {
    const Excluded& excluded = found->second;
    const bool is_unchanged = excluded.daemon == notice.sender && notice.in_use < kOldestFormat;
    if (!excluded.has_history_without_set || !is_unchanged) excluded_.erase(found);
  }
  if (heard_.size() >= kNeighboursMax && heard_.count(notice.sender.node) == 0) {
    heard_.erase(std::min_element(heard_.begin(), heard_.end(), [](const auto& a, const auto& b) {
      return a.second.at.boot < b.second.at.boot;
    }));
  }
  Heard heard{notice, now, false, notice.done};
  const auto before = heard_.find(notice.sender.node);
  if (before != heard_.end() && !MUTANT("done_is_forgotten")) {
    const Notice& last = before->second.notice;
    heard.notice.done |= last.done && last.founded == notice.founded && last.epoch == notice.epoch;
  }
  heard_.insert_or_assign(notice.sender.node, std::move(heard));
}

void Neighbours::meet(base::NodeId node) {
  const auto found = heard_.find(node);
  if (found != heard_.end()) found->second.met = true;
}

void Neighbours::learn_format(base::NodeId node, Format reads, Format in_use) {
  if (reads >= in_use) {
    too_old_.erase(node);
  } else {
    too_old_.insert(node);
  }
  if (const auto found = heard_.find(node); found != heard_.end()) {
    found->second.notice.reads = reads;
  }
}

void Neighbours::exclude(Excluded excluded) {
  const base::NodeId node = excluded.daemon.node;
  excluded_.insert_or_assign(node, std::move(excluded));
}

std::map<base::NodeId, std::string> Neighbours::outdated(base::Instant now, const OwnCluster& own,
                                                         const MemberSetPtr& set) const {
  std::map<base::NodeId, std::string> nodes;
  for (const auto& [node, excluded] : excluded_) {
    if (set == nullptr || set->find(node) != nullptr) nodes[node] = excluded.program;
  }
  for (const auto& [node, heard] : heard_) {
    if (heard.is_recent(now) && !heard.notice.removed && is_outdated(own, heard.notice))
      nodes[node] = heard.notice.program;
  }
  return nodes;
}

// The notice with the latest epoch, if that is later than ours. Among notices of the same epoch the
// most recent one counts, because the sender of an older one may have died.
const Notice* Neighbours::knows_better(const OwnCluster& own) const {
  const Heard* best = nullptr;
  const auto rank = [](const Heard& heard) { return std::pair(heard.notice.epoch, heard.at.boot); };
  for (const auto& [node, heard] : heard_) {
    const Notice& notice = heard.notice;
    const bool ours =
        notice.founded.sequence != 0 && (own.epoch == 0 || notice.founded == own.founded);
    if (!ours || notice.epoch <= own.epoch) continue;
    if (best == nullptr || rank(heard) > rank(*best)) best = &heard;
  }
  return best == nullptr ? nullptr : &best->notice;
}

const Notice* Neighbours::keeps_out(const OwnCluster& own) const {
  const Notice* better = knows_better(own);
  return better != nullptr && better->done && !better->names(own.self.node) ? better : nullptr;
}

// Of another cluster, or too old for this one.
bool Neighbours::is_stranger(const OwnCluster& own, base::NodeId node) const {
  if (MUTANT("strangers_are_let_in")) return false;
  if (too_old_.contains(node) || excluded_.contains(node)) return true;
  const auto heard = heard_.find(node);
  if (heard == heard_.end()) return false;
  const Notice& notice = heard->second.notice;
  return is_of_another_cluster(own, notice) || notice.reads < own.in_use ||
         is_outdated(own, notice);
}

// A node that was removed while it was away still names itself, so only members are asked.
bool Neighbours::is_named_by_member(const Notice& latest, base::NodeId node) const {
  return std::any_of(heard_.begin(), heard_.end(), [&](const auto& one) {
    const Notice& notice = one.second.notice;
    const bool member = latest.names(one.first) || MUTANT("removed_node_names_itself");
    return member && notice.founded.sequence != 0 && notice.names(node);
  });
}

// Whom these nodes would let into a ring with this one.
std::vector<base::NodeId> Neighbours::needed_by(const std::vector<base::NodeId>& nodes,
                                                const OwnCluster& own) const {
  std::vector<base::NodeId> needed;
  for (const base::NodeId node : nodes) {
    const auto found = heard_.find(node);
    if (found == heard_.end() || found->second.met) continue;
    const Notice& notice = found->second.notice;
    if (notice.founded != own.founded || !notice.names(own.self.node)) continue;
    for (const Notice::Contact& contact : notice.members) needed.push_back(contact.node);
  }
  return needed;
}

void Neighbours::correct(const OwnCluster& own, std::vector<base::NodeId>& nodes) const {
  if (keeps_out(own) != nullptr) {
    nodes = {own.self.node};
    return;
  }
  if (const Notice* better = knows_better(own); better != nullptr && better->names(own.self.node)) {
    if (better->done && better->founded == own.founded && !MUTANT("removed_is_waited_for")) {
      std::erase_if(nodes, [&](base::NodeId node) { return !better->names(node); });
    }
    // The file beside an empty record may list a node that was removed. The members do not hear
    // that one, and could not form a ring with who lets it in [safety rule 43].
    if (own.epoch == 0 && !MUTANT("new_disk_follows_its_file")) {
      std::erase_if(nodes, [&](base::NodeId node) { return !is_named_by_member(*better, node); });
    }
    for (const Notice::Contact& contact : better->members) nodes.push_back(contact.node);
  }
  if (!own.settled && own.founded.sequence != 0) {
    const std::vector<base::NodeId> needed = needed_by(nodes, own);
    nodes.insert(nodes.end(), needed.begin(), needed.end());
  }
  std::erase_if(nodes,
                [&](base::NodeId node) { return node != own.self.node && is_stranger(own, node); });
  std::sort(nodes.begin(), nodes.end());
  nodes.erase(std::unique(nodes.begin(), nodes.end()), nodes.end());
}

}  // namespace lockd
