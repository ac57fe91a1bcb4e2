// Merges what the ring's members have reported about epochs and member sets [safety rule 37]: the
// last epoch known to be active, the attempts that may have been active since, and the overruled
// ones [safety rule 32]. lockd/replica/choice_by_sets.cc draws the conclusions.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "lockd/replica/choice.h"

namespace lockd {

// 0 for none.
inline std::uint64_t id_of(const MemberSetPtr& set) {
  return set == nullptr ? 0 : set->id;
}

// Whether this disk can write, and so may be asked to.
inline bool writes(const Exchange& told) {
  return told.sets->has_record && told.sets->role != RecordRole::removed;
}

inline Disk disk_of(const base::Processor& processor, const Exchange& told) {
  return {processor.node, told.sets->store};
}

class United {
 public:
  // `exchanges` must outlive this object, and none may be outdated (lockd/replica/outdated.h).
  explicit United(const Exchanges& exchanges);

  const Epoch& last_active() const { return last_active_; }
  const MemberSetPtr& last_set() const { return last_set_; }
  bool two_clusters() const { return two_clusters_; }

  // Attempts above the last epoch known active which may have been active. Sorted.
  const std::vector<Attempt>& in_doubt() const { return in_doubt_; }

  // The attempts that were never active, including those listed in voting records.
  std::vector<Overruled> overruled() const;

  std::uint64_t highest_number() const;

  // Returns the set of the highest epoch that may have been active. The set in an overruled
  // attempt's table does not count [safety rule 33].
  MemberSetPtr set_before() const;

  // Returns the highest epoch whose table may continue. A complete table of an overruled attempt
  // qualifies, because it contains every outcome that was reported [safety rule 18].
  std::optional<Epoch> latest() const;

  // Whether any member has already attempted this set [safety rule 34].
  bool tried(const MemberSet& set) const;

  // While a change is in doubt, returns the absent voters of each set that lacks its majority
  // [safety rule 30]. A node with another disk is absent.
  std::vector<base::NodeId> awaited_by_change() const;

  // Returns the disks in the ring that can write.
  std::vector<Disk> disks() const;

 private:
  void hear(const Exchange& told);
  void add(const Attempt& attempt);
  void known_active(const Epoch& epoch, const MemberSetPtr& set);
  void judge(const Attempt& attempt);
  void settle_own_attempt();
  bool is_overruled(const Epoch& epoch) const;
  void overrule(const Attempt& attempt);
  bool is_refuted(const Attempt& attempt) const;
  bool is_of_the_past(const Attempt& attempt) const;
  bool is_impossible(const Attempt& attempt) const;
  std::tuple<std::uint64_t, bool, base::RingId> rank(const Epoch& epoch) const;

  const Exchanges& exchanges_;
  Epoch last_active_;
  MemberSetPtr last_set_;
  bool two_clusters_ = false;
  std::set<Epoch> labels_;
  std::map<Epoch, Attempt> attempts_;
  std::map<Epoch, std::uint64_t> overruled_;  // With the id of the set.
  std::vector<Attempt> in_doubt_;
  std::vector<Attempt> tables_;  // Overruled attempts whose table a member still has.
};

}  // namespace lockd
