// Tracks which members share this member's state, and which are known to have no better one. It
// follows the key views and their contests in the order in which the member applies them.
#pragma once

#include <set>
#include <vector>

#include "liblock/group/contest.h"

namespace liblock::group {

class Roster {
 public:
  // Takes a key view, and the request if it is a repeated one.
  void on_view(const ViewPtr& view, const std::optional<Contest::Request>& request);
  void on_winner(const Contest::Winner& winner);
  void on_accept(const MemberId& member) { unheard_.erase(member); }

  const View& view() const { return *view_; }

  // The next three describe the time since the last winner. A rival may have a state that wins.
  bool has_rivals() const { return !rivals_.empty(); }
  bool has_appeal() const { return has_appeal_; }

  // After a merge, several sides apply the stream to different states.
  bool is_divided() const { return is_divided_; }

  // This member has entered a group in which nobody had a state, and none has been chosen since.
  bool is_founder() const { return is_founder_; }

  bool is_heard(const MemberId& member) const { return !unheard_.contains(member); }
  bool has_heard_all() const { return unheard_.size() == unheard_.count(view_->self); }
  std::vector<MemberId> heard() const;
  MemberBits heard_bits() const { return bits_without(unheard_); }

  // These describe the members that share the state, or are loading it.
  std::vector<Peer> side() const;
  MemberBits side_bits() const { return bits_without(outside_); }
  bool is_alone() const;
  std::size_t own_place() const;

 private:
  bool is_on_side(const Peer& peer) const { return has_state(peer) && !outside_.contains(peer.id); }
  MemberBits bits_without(const std::set<MemberId>& excluded) const;

  ViewPtr view_;
  std::set<MemberId> outside_;
  std::set<MemberId> rivals_;
  std::set<MemberId> unheard_;
  bool has_appeal_ = false;
  bool is_divided_ = false;
  bool is_founder_ = false;
};

}  // namespace liblock::group
