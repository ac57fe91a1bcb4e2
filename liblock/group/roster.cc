#include "liblock/group/roster.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"

namespace liblock::group {

void Roster::on_view(const ViewPtr& view, const std::optional<Contest::Request>& request) {
  if (std::exchange(view_, view) == nullptr) {
    is_founder_ = std::ranges::count_if(view->members, has_state) == 1;
    return;
  }
  if (MUTANT("roster_forgets_heard_members")) {
    for (const Peer& peer : view->members) {
      if (has_state(peer)) unheard_.insert(peer.id);
    }
  }
  for (const Peer& peer : view->left) {
    for (auto* members : {&outside_, &rivals_, &unheard_}) members->erase(peer.id);
  }
  const bool is_merge = view->cause == ViewCause::ring;
  for (const Peer& peer : view->joined) {
    if (!has_state(peer)) continue;
    outside_.insert(peer.id);
    unheard_.insert(peer.id);
    if (is_merge || peer.role == MemberRole::rejoiner) rivals_.insert(peer.id);
    is_divided_ = is_divided_ || is_merge;
  }
  if (!request) return;
  if (request->sender != view->self) outside_.insert(request->sender);
  if (!request->is_appeal) return;
  rivals_.insert(request->sender);
  unheard_.insert(request->sender);
  has_appeal_ = true;
}

void Roster::on_winner(const Contest::Winner& winner) {
  outside_.clear();
  rivals_.clear();
  unheard_ = {winner.unheard.begin(), winner.unheard.end()};
  has_appeal_ = is_divided_ = is_founder_ = false;
}

std::vector<MemberId> Roster::heard() const {
  std::vector<MemberId> members;
  for (const Peer& peer : view_->members) {
    if (has_state(peer) && (is_heard(peer.id) || peer.id == view_->self))
      members.push_back(peer.id);
  }
  return members;
}

std::vector<Peer> Roster::side() const {
  std::vector<Peer> peers;
  std::ranges::copy_if(view_->members, std::back_inserter(peers),
                       [this](const Peer& peer) { return is_on_side(peer); });
  return peers;
}

bool Roster::is_alone() const {
  return std::ranges::none_of(view_->members, [this](const Peer& peer) {
    return peer.id != view_->self && is_on_side(peer);
  });
}

std::size_t Roster::own_place() const {
  std::size_t place = 0;
  for (const Peer& peer : view_->members) {
    if (peer.id == view_->self) break;
    place += is_on_side(peer) ? 1 : 0;
  }
  return place;
}

MemberBits Roster::bits_without(const std::set<MemberId>& excluded) const {
  const std::vector<Peer>& members = view_->members;
  MemberBits bits((members.size() + 7) / 8, '\0');
  for (std::size_t i = 0; i < members.size(); ++i) {
    if (has_state(members[i]) && !excluded.contains(members[i].id))
      bits[i / 8] = static_cast<char>(static_cast<unsigned char>(bits[i / 8]) | 1U << (i % 8));
  }
  return bits;
}

}  // namespace liblock::group
