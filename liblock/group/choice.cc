#include "liblock/group/choice.h"

#include <algorithm>

#include "base/mutant.h"

namespace liblock::group {

Choice::Choice(ViewPtr view, std::optional<MemberId> newcomer) : view_(std::move(view)) {
  for (const Peer& peer : view_->members) {
    if (peer.role == MemberRole::stateless && peer.id != view_->self) continue;
    present_.emplace_hint(present_.end(), peer.id, Participant{peer.side, std::nullopt});
    Side& side = sides_[peer.side];
    side.silent = ++side.members;
    if (peer.id == newcomer) newcomer_side_ = peer.side;
  }
}

void Choice::on_offer(const MemberId& sender, const Offer& offer) {
  const auto found = present_.find(sender);
  if (is_decided_ || found == present_.end() || found->second.offered) return;
  found->second.offered = offer.copy;
  Side& side = sides_.at(found->second.side);
  --side.silent;
  if (offer.copy == Copy::current) ++side.current;
  offers_.emplace_back(sender, offer);
  review();
}

void Choice::on_decide(const MemberId& sender) {
  if (!is_decided_ && is_present(sender)) decide();
}

// A member that was away, however briefly, may have seen other offers. It takes no further part.
void Choice::on_view(const View& view) {
  for (const Peer& peer : view.left) {
    const auto found = present_.find(peer.id);
    if (found == present_.end() || peer.id == view_->self) continue;
    Side& side = sides_.at(found->second.side);
    --side.members;
    if (!found->second.offered) --side.silent;
    if (found->second.offered == Copy::current) --side.current;
    present_.erase(found);
    last_departure_ = view.id;
  }
  if (!is_decided_) review();
}

std::vector<Peer> Choice::own_side() const {
  const std::uint32_t own = present_.at(view_->self).side;
  std::vector<Peer> peers;
  for (const Peer& peer : view_->members) {
    if (peer.side == own && is_present(peer.id)) peers.push_back(peer);
  }
  return peers;
}

void Choice::review() {
  bool is_complete = true;
  for (const auto& [number, side] : sides_) {
    const bool suffices = is_merge() ? MUTANT("state_first_offer_wins") : number != newcomer_side_;
    if (side.current > 0 && suffices) return decide();
    if (side.current == 0 && side.silent > 0) is_complete = false;
  }
  if (is_complete) decide();
}

auto Choice::merit(const Candidate& candidate) const {
  const Offer& offer = candidate.second;
  const std::uint32_t side = present_.at(candidate.first).side;
  const bool is_current = offer.copy == Copy::current;
  return std::tuple(is_current && !is_merge() && side != newcomer_side_,
                    MUTANT("state_rank_ignored") ? 0 : offer.rank,
                    (MUTANT("state_quorum_ignored") ? History() : offer.history).last_quorum(),
                    offer.history.messages, offer.copy, is_current ? sides_.at(side).members : 1);
}

void Choice::decide() {
  is_decided_ = true;
  // An outdated copy has already lost against a current one on its own side.
  std::erase_if(offers_, [this](const Candidate& one) {
    if (!is_present(one.first) || one.second.copy == Copy::none) return true;
    return one.second.copy != Copy::current && sides_.at(present_.at(one.first).side).current > 0;
  });
  if (offers_.empty()) return;
  const auto& [donor, offer] =
      *std::ranges::max_element(offers_, {}, [this](const Candidate& one) { return merit(one); });
  const bool is_current = offer.copy == Copy::current;
  Winner winner{donor, offer.history, {}};
  if (!is_current) {
    winner.history.is_idle = true;
    winner.history.is_tentative = offer.copy == Copy::outdated && !MUTANT("state_resumes_at_once");
    winner.history.doubtful_until = {};
  }
  if ((is_merge() || !is_current) && !MUTANT("state_choice_never_doubted")) {
    winner.history.doubtful_until = std::max(winner.history.doubtful_until, last_departure_);
  }
  const std::uint32_t side = present_.at(donor).side;
  for (const auto& [member, participant] : present_) {
    if (is_current ? participant.side != side : member != donor) winner.joiners.push_back(member);
  }
  winner_ = std::move(winner);
}

}  // namespace liblock::group
