// How a member offers its state in a contest.
#include <algorithm>
#include <utility>

#include "base/mutant.h"
#include "liblock/group/synchroniser.h"

namespace liblock::group {
namespace {

// This many members of a side make their offer at once. The others step in after a delay.
constexpr std::size_t kPromptOffers = 3;

// A member whose program is busy leaves the offer to the others for this many ticks.
constexpr int kBusyTicks = 8;

// In a larger group, the members wait a tick for further entries, which would cancel their bids.
constexpr std::size_t kSmallGroup = 8;
constexpr base::Duration kGatheringMax = std::chrono::seconds(1);

std::uint64_t table_epoch(std::uint64_t epoch) {
  return epoch >> 32U;
}

}  // namespace

void Synchroniser::ask_for_rank() {
  std::vector<Peer> side = roster_.side();
  if (replica_.copy() != Copy::current)
    std::erase_if(side, [&](const Peer& peer) { return peer.id != view_->self; });
  turn_->rank_task = TaskId{++last_task_};
  turn_->awaits_poll_until.reset();
  replica_.release();
  const History& history = replica_.history();
  events_.push(Rank{*turn_->rank_task, std::move(side), history.quorate_epoch, history.messages});
}

// A silent member with a higher position appeals later, so a state with a position need not wait
// long. Of the others, only a current one may continue without the silent members. If it had a
// quorum in the preceding epoch of the lock table, it would win by the default rule.
void Synchroniser::limit_wait(base::Duration now, const View& view) {
  turn_->is_polling_due = false;
  const History& history = replica_.history();
  const bool has_position = replica_.copy() >= Copy::outdated && replica_.lineage().was_granted();
  if (!has_position && replica_.copy() != Copy::current) return;
  const bool is_primary = view.quorate && !history.is_idle && history.quorate_epoch != 0 &&
                          table_epoch(history.quorate_epoch) + 1 >= table_epoch(view.epoch);
  const bool is_flooded = has_position && held_.bytes() > config_.unread_bytes_max / 2;
  const bool is_short = has_position || (is_primary && !config_.has_rank);
  if ((is_flooded ||
       now - turn_->since >= (is_short ? config_.short_timeout() : config_.timeout)) &&
      !std::exchange(turn_->has_asked_to_decide, true))
    outbox_.add_control(Decide{view.id});
}

// A member that is fetching a state leaves the answer to its donor.
void Synchroniser::bid(base::Duration now, const Contest& contest) {
  if (replica_.fetching() != nullptr) return;
  const View& view = contest.view();
  if (!turn_) begin_turn(now, contest);
  if (contest.has_own_side_bid()) return limit_wait(now, view);
  Copy copy = replica_.copy();
  if (copy == Copy::initial) {
    if (view.quorate && claimant_.is_record_unknown()) {
      // The daemon has no table yet, which is not the fault of the other members.
      if (!MUTANT("newcomer_times_out_without_table")) turn_->since = now;
      return;
    }
    if (!turn_->has_offered)
      may_not_found_ = claimant_.is_listed() && (view.quorate || may_not_found_);
    if (may_not_found_) copy = Copy::none;
  }
  // The position must arrive before the others stop waiting, with or without the rank.
  const Lineage& lineage = replica_.lineage();
  const auto rank_timeout = lineage.was_granted() && !MUTANT("position_waits_for_rank")
                                ? std::optional(config_.short_timeout() - 4 * config_.tick())
                                : std::nullopt;
  if (!turn_->poll_offer(now, rank_timeout)) return;
  Bid bid{view.id,
          copy,
          turn_->rank,
          replica_.history(),
          lineage,
          replica_.highest(),
          is_final(copy, view)};
  if (copy == Copy::none && MUTANT("broken_load_forgets_position")) bid.highest = {};
  if (!turn_->rank_task) bid.rank = turn_->rank.value_or(0);
  if (copy == Copy::current) bid.side = roster_.side_bits();
  // A founder has seen all others enter, so it too knows which of them have answered.
  if (copy == Copy::current || (bid.is_final && !MUTANT("founder_forgets_heard_members")))
    bid.heard = roster_.heard_bits();
  outbox_.add_control(bid);
}

// The first bid of a side makes its sender the donor, so less suitable members wait longer.
void Synchroniser::begin_turn(base::Duration now, const Contest& contest) {
  const Copy copy = replica_.copy();
  const bool is_current = copy == Copy::current;
  turn_ = Turn{now, now};
  if (is_current && !roster_.is_alone()) {
    const int ticks = donor_.has_failed()                    ? 4
                      : donor_.is_saving()                   ? 2
                      : roster_.own_place() >= kPromptOffers ? 1
                                                             : 0;
    turn_->offer_at += ticks * config_.tick();
    if (!MUTANT("busy_member_donates"))
      turn_->awaits_poll_until = turn_->offer_at + kBusyTicks * config_.tick();
  }
  const bool is_gathering = abandoned_since_ && now - *abandoned_since_ < kGatheringMax;
  if (contest.view().members.size() > kSmallGroup &&
      (is_gathering || (!is_current && !roster_.is_founder())))
    turn_->offer_at += config_.tick();
  const bool has_state = copy >= (config_.is_stored ? Copy::initial : Copy::outdated);
  if (config_.has_rank && has_state && !is_final(copy, contest.view())) ask_for_rank();
}

// The side with the last grant has every confirmed write, so only a rank can beat it.
bool Synchroniser::is_final(Copy copy, const View& view) const {
  if (copy != Copy::current)
    return copy == Copy::initial && roster_.is_founder() && !roster_.has_rivals();
  if (!roster_.has_rivals()) return true;
  const Lineage& lineage = replica_.lineage();
  const bool had_last_grant = view.quorate && lineage.position.is_whole() &&
                              table_epoch(replica_.granted_epoch()) + 1 >= table_epoch(view.epoch);
  return (lineage.is_live || had_last_grant) && !config_.has_rank && !roster_.has_appeal();
}

void Synchroniser::accept() {
  if (accepted_in_ == claimant_.key_view()) return;
  if (replica_.copy() != Copy::current && replica_.fetching() == nullptr) return;
  accepted_in_ = claimant_.key_view();
  if (!roster_.is_heard(view_->self)) outbox_.add_control(Accept{accepted_in_, replica_.highest()});
}

}  // namespace liblock::group
