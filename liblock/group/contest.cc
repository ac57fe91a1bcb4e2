#include "liblock/group/contest.h"

#include <algorithm>
#include <bit>
#include <tuple>

#include "base/mutant.h"

namespace liblock::group {
namespace {

bool has_bit(const MemberBits& bits, std::size_t index) {
  return index / 8 < bits.size() &&
         (static_cast<unsigned char>(bits[index / 8]) >> (index % 8) & 1U) != 0;
}

int count_bits(const MemberBits& bits) {
  int count = 0;
  for (const char byte : bits) count += std::popcount(static_cast<unsigned char>(byte));
  return count;
}

}  // namespace

std::optional<std::size_t> Contest::index_of(const MemberId& member) const {
  const auto found = std::ranges::lower_bound(view_->members, member, {}, &Peer::id);
  if (found == view_->members.end() || found->id != member || !has_state(*found))
    return std::nullopt;
  return found - view_->members.begin();
}

void Contest::on_bid(const Message& message, const Bid& bid) {
  const auto sender = index_of(message.sender);
  if (!is_open() || !sender) return;
  if (is_silent_.empty()) {
    for (const Peer& peer : view_->members) is_silent_.push_back(has_state(peer));
    silent_ = static_cast<std::size_t>(std::ranges::count_if(view_->members, has_state));
  }
  if (!is_silent_[*sender]) return;
  const auto answer_for = [this](std::size_t member) {
    silent_ -= is_silent_[member] ? 1 : 0;
    is_silent_[member] = false;
  };
  answer_for(*sender);
  for (std::size_t i = 0; bid.copy == Copy::current && i < is_silent_.size(); ++i) {
    if (has_bit(bid.side, i)) answer_for(i);
  }
  entries_.push_back({*sender, bid});
  if (silent_ == 0 || bid.is_final) decide(message);
}

void Contest::on_decide(const Message& message) {
  if (is_open() && index_of(message.sender)) decide(message);
}

void Contest::on_view(const View& view) {
  if (winner_ && std::ranges::contains(view.left, winner_->donor, &Peer::id))
    has_lost_donor_ = true;
  if (!is_open() || !is_key_view(view)) return;
  is_abandoned_ = true;
  is_doubtful_ = view.transitional || (view.cause == ViewCause::ring && !view.left.empty());
}

bool Contest::has_own_side_bid() const {
  return !is_silent_.empty() && !is_silent_[*index_of(view_->self)];
}

// An outdated copy has already lost against a current one on its own side. A newcomer's state
// competes only with states that have never had a grant.
std::vector<const Contest::Entry*> Contest::contenders() const {
  std::vector<const Entry*> found;
  for (const Entry& entry : entries_) {
    if (entry.bid.copy == Copy::current) found.push_back(&entry);
  }
  const std::vector<const Entry*> sides = found;
  for (const Entry& entry : entries_) {
    const auto includes = [&](const Entry* side) { return has_bit(side->bid.side, entry.sender); };
    if (entry.bid.copy == Copy::outdated && std::ranges::none_of(sides, includes))
      found.push_back(&entry);
  }
  if (std::ranges::any_of(found, [](const Entry* one) { return one->bid.lineage.was_granted(); }))
    return found;
  for (const Entry& entry : entries_) {
    if (entry.bid.copy == Copy::initial) found.push_back(&entry);
  }
  return found;
}

// `best` has the highest position.
const Contest::Entry& Contest::choose(const std::vector<const Entry*>& contenders,
                                      const Entry& best) const {
  bool uses_ranks = silent_ == 0 || !best.bid.lineage.was_granted();
  bool uses_positions = !MUTANT("contest_ignores_position");
  const History& history = best.bid.history;
  for (const Entry* entry : contenders) {
    const Lineage& lineage = entry->bid.lineage;
    if (entry->bid.is_final || (!entry->bid.rank && best.bid.lineage.was_granted()))
      uses_ranks = false;
    // This state may have confirmed later writes without a grant.
    if (lineage.legacy_epoch != 0 && std::tie(lineage.legacy_epoch, lineage.legacy_view) >=
                                         std::tie(history.quorate_epoch, history.quorate_view))
      uses_positions = false;
  }
  const auto merit = [&](const Entry* entry) {
    const Bid& bid = entry->bid;
    return std::tuple(uses_ranks && !MUTANT("contest_ignores_rank") ? bid.rank.value_or(0) : 0,
                      uses_positions ? bid.lineage.effective() : StatePosition{}, bid.is_final,
                      bid.history.last_quorum(), bid.history.messages, bid.copy,
                      count_bits(bid.side));
  };
  return **std::ranges::max_element(contenders, {}, merit);
}

void Contest::decide(const Message& message) {
  is_decided_ = true;
  is_doubtful_ = message.transitional;
  const std::vector<const Entry*> all = contenders();
  if (all.empty()) return;
  const auto position_of = [](const Entry* one) { return one->bid.lineage.effective(); };
  const Entry& best = **std::ranges::max_element(all, {}, position_of);
  const Entry& chosen = choose(all, best);
  Winner winner{
      view_->members[chosen.sender].id, chosen.bid.history, chosen.bid.lineage, {}, {}, {}};
  if (chosen.bid.copy != Copy::current) {
    winner.history.is_idle = true;
    winner.history.is_tentative =
        chosen.bid.copy == Copy::outdated && !best.bid.lineage.was_granted();
    winner.history.doubtful_until = {};
  }
  if (chosen.bid.copy == Copy::initial) winner.lineage.gap = gap_at(view_->id);
  // The state takes the place of the one that it has overruled, so the table treats them alike.
  if (position_of(&chosen) < position_of(&best) && !MUTANT("rank_winner_keeps_position")) {
    winner.lineage.position = position_of(&best);
    winner.lineage.is_live = false;
    if (MUTANT("rank_winner_needs_no_offers")) winner.lineage.position = position_of(&best).whole();
    if (!MUTANT("rank_declares_no_gap") && (view_->quorate || !MUTANT("rank_gap_needs_quorum")))
      winner.lineage.gap = gap_at(view_->id);
  }
  list_members(chosen, winner);
  winner_ = std::move(winner);
}

void Contest::list_members(const Entry& chosen, Winner& winner) const {
  std::vector<bool> is_heard(view_->members.size(), MUTANT("silent_member_counts_as_heard"));
  for (const auto& [sender, bid] : entries_) {
    winner.highest = std::max(winner.highest, bid.highest);
    if (bid.copy != Copy::none && bid.lineage.effective() > winner.lineage.effective()) continue;
    is_heard[sender] = true;
    for (std::size_t i = 0; i < std::min(is_heard.size(), 8 * bid.heard.size()); ++i)
      is_heard[i] = is_heard[i] || has_bit(bid.heard, i);
  }
  const bool is_shared = chosen.bid.copy == Copy::current;
  for (std::size_t i = 0; i < is_heard.size(); ++i) {
    const Peer& peer = view_->members[i];
    if (!has_state(peer)) continue;
    if (!is_heard[i]) winner.unheard.push_back(peer.id);
    if (i != chosen.sender && !(is_shared && has_bit(chosen.bid.side, i)))
      winner.joiners.push_back(peer.id);
  }
}

}  // namespace liblock::group
