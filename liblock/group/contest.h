// Decides which state continues at a view (internals/group-grants.md). The result
// depends only on the bids for that view, so a member that has just entered reaches the same one.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "liblock/group/control.h"

namespace liblock::group {

class Contest {
 public:
  struct Winner {
    MemberId donor;
    History history;
    Lineage lineage;
    StatePosition highest;
    std::vector<MemberId> joiners;  // These members must load the state. They are sorted.
    std::vector<MemberId> unheard;  // These may still have a better one.
  };

  // In a repeated view, this member has asked for the contest.
  struct Request {
    MemberId sender;
    bool is_appeal = false;
  };

  explicit Contest(ViewPtr view, std::optional<Request> request = std::nullopt)
      : view_(std::move(view)), request_(request) {}

  void on_bid(const Message& message, const Bid& bid);
  void on_decide(const Message& message);

  // A later view in which the ring or the members with a state have changed ends an open contest.
  void on_view(const View& view);

  const View& view() const { return *view_; }
  const std::optional<Request>& request() const { return request_; }
  bool is_open() const { return !is_decided_ && !is_abandoned_; }
  bool is_decided() const { return is_decided_; }
  bool has_own_side_bid() const;

  // The ring broke up, so another part of the group may have reached another result.
  bool is_doubtful() const { return is_doubtful_; }
  bool has_lost_donor() const { return has_lost_donor_; }

  // A contest is decided without a winner if no member has a state.
  const std::optional<Winner>& winner() const { return winner_; }

 private:
  struct Entry {
    std::size_t sender = 0;  // This is an index into the view.
    Bid bid;
  };

  std::optional<std::size_t> index_of(const MemberId& member) const;
  void decide(const Message& message);
  std::vector<const Entry*> contenders() const;
  const Entry& choose(const std::vector<const Entry*>& contenders, const Entry& best) const;
  void list_members(const Entry& chosen, Winner& winner) const;

  ViewPtr view_;
  std::optional<Request> request_;
  std::vector<Entry> entries_;
  std::vector<bool> is_silent_;  // It stays empty until the first bid.
  std::size_t silent_ = 0;
  bool is_decided_ = false;
  bool is_abandoned_ = false;
  bool is_doubtful_ = false;
  bool has_lost_donor_ = false;
  std::optional<Winner> winner_;
};

}  // namespace liblock::group
