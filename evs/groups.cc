#include "evs/groups.h"

#include <algorithm>
#include <cstring>

#include "base/mutant.h"

namespace evs {

bool Groups::join(ReceiverId receiver, std::span<const GroupKey> groups) {
  const auto found = groups_.find(receiver);
  std::set<GroupKey> all = found == groups_.end() ? std::set<GroupKey>() : found->second;
  all.insert(groups.begin(), groups.end());
  if (all.size() > kGroupsMax) return false;
  found_for_.reset();
  for (const GroupKey& group : groups) receivers_[group].insert(receiver);
  if (!all.empty()) groups_[receiver] = std::move(all);
  return true;
}

void Groups::leave(ReceiverId receiver, std::span<const GroupKey> groups) {
  const auto own = groups_.find(receiver);
  if (own == groups_.end()) return;
  found_for_.reset();
  for (const GroupKey& group : groups) {
    if (own->second.erase(group) == 0 || MUTANT("groups_leave_forgotten")) continue;
    const auto found = receivers_.find(group);
    found->second.erase(receiver);
    if (found->second.empty()) receivers_.erase(found);
  }
  if (own->second.empty()) groups_.erase(own);
}

void Groups::leave_all(ReceiverId receiver) {
  const auto own = groups_.find(receiver);
  if (own == groups_.end()) return;
  const std::vector<GroupKey> groups(own->second.begin(), own->second.end());
  leave(receiver, groups);
}

const std::vector<ReceiverId>& Groups::receivers(std::span<const GroupKey> groups) {
  std::vector<ReceiverId>& all = found_;
  const bool same = groups.size() == 1 && found_for_ &&
                    std::memcmp(&*found_for_, groups.data(), sizeof(GroupKey)) == 0;
  if (same) return all;
  found_for_ = groups.size() == 1 ? std::optional(groups.front()) : std::nullopt;
  all.clear();
  for (const GroupKey& group : groups) {
    const auto found = receivers_.find(group);
    if (found == receivers_.end()) continue;
    for (const ReceiverId receiver : found->second) all.push_back(receiver);
  }
  if (groups.size() > 1 && !MUTANT("groups_delivered_twice")) {
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
  }
  return all;
}

std::vector<GroupKey> Groups::joined_behind(const GroupKey& after) const {
  std::vector<GroupKey> groups;
  for (auto at = receivers_.upper_bound(after);
       at != receivers_.end() && groups.size() < kGroupsMax; ++at) {
    groups.push_back(at->first);
  }
  return groups;
}

std::size_t Groups::joined(ReceiverId receiver) const {
  const auto found = groups_.find(receiver);
  return found == groups_.end() ? 0 : found->second.size();
}

const std::set<GroupKey>& Groups::groups_of(ReceiverId receiver) const {
  static const std::set<GroupKey> kNone;
  const auto found = groups_.find(receiver);
  return found == groups_.end() ? kNone : found->second;
}

}  // namespace evs
