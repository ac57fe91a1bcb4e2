#include "lockd/clients/corosync/vote_quorum.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/fields.h"

namespace lockd {

using liblock::protocol::CorosyncAction;
using liblock::protocol::NodeOutcome;

// A change, or with the action `describe` the report with which a node enters a ring.
struct VoteQuorum::Message {
  base::RingId ring;
  bool was_quorate = false;
  Call call;

  static void fields(auto& io, auto& v) {
    io("ring", v.ring);
    io("was_quorate", v.was_quorate);
    io("call", v.call);
  }
};

void VoteQuorum::on_configuration(base::Instant now, const evs::Configuration& configuration) {
  ring_.reset();
  if (configuration.kind != evs::ConfigurationKind::regular) return;
  ring_ = configuration.id;
  nodes_.clear();
  for (const base::Processor& member : configuration.members) nodes_.insert(member.node);
  decide_by_ = now.boot + timeout_;
  reported_expected_.clear();
  wait_is_cancelled_ = false;
  needs_review_ = true;
  if (members_ != nullptr && (expected_ != 0 || settings_ != Settings{}))
    send({0, CorosyncAction::describe, expected_, settings_});
}

void VoteQuorum::send(const Call& call) {
  if (unsent_.size() == kUnsentMax) unsent_.pop_front();
  const Message message{ring_.value_or(base::RingId{}), state_.quorate, call};
  base::FieldWriter(unsent_.emplace_back(), base::Counts::two_bytes)("", message);
}

NodeOutcome VoteQuorum::submit(const Call& call) {
  if (members_ == nullptr) return NodeOutcome::too_old;
  if (unsent_.size() == kUnsentMax) return NodeOutcome::too_many;
  if (call.action == CorosyncAction::set_expected) {
    const bool loses_quorum = state_.quorate && call.expected / 2 >= state_.present;
    if (call.expected < std::max(state_.present, 1U) || (loses_quorum && !state_.two_node))
      return NodeOutcome::invalid;
  }
  if (call.action == CorosyncAction::use_settings &&
      call.settings.config_version < settings_.config_version) {
    return NodeOutcome::invalid;
  }
  send(call);
  return NodeOutcome::done;
}

std::optional<base::Buffer> VoteQuorum::poll_multicast(std::size_t room) {
  if (unsent_.empty() || unsent_.front().size() > room) return std::nullopt;
  base::Buffer message = std::move(unsent_.front());
  unsent_.pop_front();
  return message;
}

std::optional<VoteQuorum::Call> VoteQuorum::on_delivery(base::NodeId sender, base::Bytes payload) {
  base::FieldReader in(payload, base::Counts::two_bytes);
  Message message;
  in("", message);
  if (!in.finish()) return std::nullopt;
  const Call& call = message.call;
  needs_review_ = true;
  switch (call.action) {
    case CorosyncAction::describe:
      if (message.ring != ring_) break;
      if (call.expected != 0) reported_expected_[sender] = call.expected;
      // A node that joins a quorate partition does not wait for the others.
      wait_is_cancelled_ |= message.was_quorate;
      if (call.settings.config_version > settings_.config_version) settings_ = call.settings;
      break;
    case CorosyncAction::set_expected:
      expected_ = call.expected;
      for (const base::NodeId node : nodes_) reported_expected_[node] = call.expected;
      break;
    case CorosyncAction::cancel_wait:
      wait_is_cancelled_ = true;
      break;
    case CorosyncAction::use_settings:
      if (call.settings.config_version < settings_.config_version) break;
      settings_ = call.settings;
      expected_ = 0;
      reported_expected_.clear();
      break;
    default:
      return std::nullopt;
  }
  return call;
}

std::uint32_t VoteQuorum::votes_in_ring() const {
  std::uint32_t votes = 0;
  for (const Member& member : members_->members)
    votes += !member.joining && nodes_.contains(member.id) ? member.votes : 0;
  return votes;
}

// The expected votes grow with the votes that are present, and end when they reach those of all
// members. A majority that never lowered them does not take them over from a node that returns.
std::uint32_t VoteQuorum::agreed_expected_votes() const {
  std::uint32_t highest = 0;
  std::uint32_t unaffected = votes_in_ring();
  for (const auto& [node, expected] : reported_expected_) {
    const Member* member = members_->find(node);
    if (member == nullptr || member->joining) continue;
    highest = std::max(highest, expected);
    unaffected -= member->votes;
  }
  if (highest == 0 || unaffected >= majority_of(*members_)) return 0;
  const std::uint32_t expected = std::max(highest, votes_in_ring());
  return expected == votes_of(*members_) ? 0 : expected;
}

VoteQuorum::State VoteQuorum::count_votes() const {
  State state{*ring_, majority_ == Majority::present};
  if (members_ == nullptr) return state;
  for (const Member& member : members_->members) {
    if (member.witness) state.witnesses.push_back(member.id);
  }
  const std::uint32_t all = votes_of(*members_);
  state.two_node = settings_.two_node && members_->members.size() == 2 && state.witnesses.empty();
  state.wait_for_all = settings_.wait_for_all || state.two_node;
  state.expected = expected_ != 0 ? expected_ : all;
  state.present = votes_in_ring();
  state.needed = state.two_node ? 1 : state.expected / 2 + 1;

  const bool is_relaxed = state.two_node || state.expected < all;
  const bool waits = state.wait_for_all && !state_.quorate && !wait_is_cancelled_ &&
                     state.present < state.expected;
  state.quorate = (state.quorate || is_relaxed) && state.present >= state.needed && !waits &&
                  members_->find(self_) != nullptr;
  return state;
}

bool VoteQuorum::review(base::Instant now, Majority majority, const MemberSetPtr& members) {
  if (members != members_) {
    if (members && members_ && votes_of(*members) != votes_of(*members_)) {
      expected_ = 0;
      reported_expected_.clear();
    }
    members_ = members;
    needs_review_ = true;
  }
  if (!ring_ || (majority == Majority::unknown && now.boot < decide_by_)) return false;
  needs_review_ |= std::exchange(majority_, majority) != majority;
  if (!std::exchange(needs_review_, false)) return false;
  if (members_ != nullptr) expected_ = agreed_expected_votes();
  const State before = std::exchange(state_, count_votes());
  return before != state_;
}

std::optional<base::Duration> VoteQuorum::next_timeout() const {
  if (!ring_ || state_.ring == *ring_) return std::nullopt;
  return decide_by_;
}

}  // namespace lockd
