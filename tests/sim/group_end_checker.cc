#include "tests/sim/group_end_checker.h"

#include "liblock/group/control.h"

namespace sim {

namespace {

// A limit is noticed only after the event that exceeds it. No simulated event is larger than this.
constexpr std::size_t kEventBytesMax = 4096;

const char* name_of_end(group::Error why) {
  switch (why) {
    case group::Error::left:
      return "left";
    case group::Error::disconnected:
      return "disconnected";
    case group::Error::too_slow:
      return "too_slow";
    case group::Error::save_failed:
      return "save_failed";
    case group::Error::load_failed:
      return "load_failed";
    case group::Error::load_timed_out:
      return "load_timed_out";
    case group::Error::rank_timed_out:
      return "rank_timed_out";
    case group::Error::no_answer:
      return "no_answer";
    case group::Error::no_state:
      return "no_state";
    case group::Error::no_grant:
      return "no_grant";
    default:
      return "unexpected";
  }
}

}  // namespace

void GroupEndChecker::observe(const group::StreamEvent& event, std::size_t held_bytes) {
  held_bytes_ = held_bytes;
  has_donor_failed_ = is_donor_full_ = false;
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) view_ = *view;
  const auto* verdict = std::get_if<group::GrantVerdict>(&event);
  if (verdict != nullptr && verdict->outcome == group::GrantVerdict::Outcome::refused) {
    // A stopped copy cannot say which writes it has, so it counts as missing.
    const Duration since = claimed_at_.at(verdict->view);
    is_copy_missing_ = promise_.has_missed_copy(*view_, since) || run_.stopped_until >= since;
  }
  const auto* message = std::get_if<group::Message>(&event);
  if (message == nullptr || !message->control) return;
  const group::Control control = *group::decode_control(message->payload);
  if (const auto* abort = std::get_if<group::Abort>(&control)) {
    has_donor_failed_ = abort->why == group::Abort::Why::save_failed;
    is_donor_full_ = abort->why == group::Abort::Why::too_slow;
  }
}

void GroupEndChecker::claims(const group::GrantClaim& claim) {
  claimed_at_.try_emplace(claim.view, run_.now());
}

void GroupEndChecker::stalls(Duration until) {
  stalls_.emplace_back(run_.now(), until);
  run_.troubled_until = std::max(run_.troubled_until, until);
}

Duration GroupEndChecker::stalled_since(Duration since) const {
  Duration total{};
  for (const auto& [from, until] : stalls_)
    total += std::max(Duration(0), std::min(until, run_.now()) - std::max(from, since));
  return total;
}

void GroupEndChecker::disconnected(const group::ConnectionEnd* end) {
  using Why = group::ConnectionEnd::Why;
  was_disconnected_ = true;
  if (end == nullptr) return;
  if (end->why == Why::silent) run_.count("daemon_hangs");
  const bool may_lack_set = run_.options.change_every > Duration(0) || run_.options.disk_loss;
  const bool is_possible =
      end->why == Why::too_old
          ? may_lack_set
          : end->may_retry() && end->why != Why::too_many && !run_.options.faultless;
  if (!is_possible)
    run_.report("END", program_, "lost its connection without cause: " + end->advice);
}

void GroupEndChecker::holds(std::size_t bytes, std::size_t outgoing_bytes) {
  held_bytes_ = bytes;
  const std::size_t limit =
      config_.has_state ? config_.unread_bytes_max + config_.window_bytes : config_.unread_bytes;
  if (bytes > limit + outgoing_bytes + kEventBytesMax)
    run_.report(
        "BUFFER", program_,
        "holds " + std::to_string(bytes) + " bytes with a limit of " + std::to_string(limit));
}

void GroupEndChecker::save_failed(group::Error why) {
  const bool has_timed_out = why == group::Error::save_timed_out;
  run_.count(has_timed_out ? "save_timed_out" : "save_failed");
  if (has_timed_out ? stalled_since({}) < run_.timeout / 2 : facts.failed_saves-- == 0)
    run_.report("END", program_, std::string("was blamed without cause: ") + group::describe(why));
}

void GroupEndChecker::ended(group::Error why) {
  run_.count(std::string("end.") + name_of_end(why));
  if (!applies(why))
    run_.report("END", program_, std::string("ended without cause as ") + name_of_end(why));
}

bool GroupEndChecker::applies(group::Error why) const {
  const Duration now = run_.now();
  switch (why) {
    case group::Error::left:
      return facts.is_leaving;
    case group::Error::disconnected:
      return was_disconnected_ && (!config_.rejoins || !view_ || facts.is_leaving);
    case group::Error::too_slow:
      return config_.has_state &&
             (is_donor_full_ || held_bytes_ + kEventBytesMax > config_.unread_bytes_max);
    case group::Error::save_failed:
      return has_donor_failed_;
    case group::Error::load_failed:
      return facts.has_failed_load;
    case group::Error::load_timed_out:
      return config_.has_state && stalled_since(now - run_.timeout) >= run_.timeout / 2;
    case group::Error::rank_timed_out:
      return facts.ranking_since && now - *facts.ranking_since >= run_.timeout;
    case group::Error::no_answer: {
      // A node needs a lease to notice that an agent has left it, and lists its members until then.
      const bool lists_lost_member =
          run_.options.agents > 0 && view_ &&
          std::ranges::any_of(view_->members, [this](const group::Peer& peer) {
            return peer.role != base::MemberRole::stateless &&
                   !streams_.stream_of(peer.id)->is_open;
          });
      const Duration unnoticed = lists_lost_member ? run_.options.lease : Duration{};
      return config_.has_state && now < run_.troubled_until + unnoticed + 2 * run_.timeout;
    }
    case group::Error::no_state:
      return config_.has_state && view_->quorate &&
             std::ranges::none_of(view_->members, [this](const group::Peer& peer) {
               const GroupStream& stream = *streams_.stream_of(peer.id);
               return !stream.views.empty() && stream.entries.back().view->id == view_->id &&
                      stream.is_open && states_.has_complete_state(stream.program);
             });
    case group::Error::no_grant:
      return is_copy_missing_ && !states_.has_complete_state(program_);
    default:
      return false;
  }
}

}  // namespace sim
