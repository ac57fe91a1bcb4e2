// A handle that follows the ring from when it is opened, and reports members and quorum after
// trackstart. Each library supplies its own form of the callbacks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "liblock/corosync/nodes.h"

namespace corosync {

// This layout is part of corosync's ABI, where each header has its own name for it.
struct RingNumber {
  std::uint32_t node;
  std::uint64_t sequence;
};
static_assert(sizeof(RingNumber) == 16);

using NodeIds = std::vector<std::uint32_t>;

inline std::uint32_t size_of(const NodeIds& nodes) {
  return static_cast<std::uint32_t>(nodes.size());
}

class RingHandle : public NodesHandle {
 public:
  RingHandle() : NodesHandle(protocol::HelloKind::evs) {}

  base::Result<bool, cs_error_t> is_quorate() {
    expedite_next_dispatch();  // The callbacks must not lag behind this answer.
    return info().transform([](const auto& now) { return now.votes.quorate; });
  }

  cs_error_t track(unsigned flags) {
    Lock lock(mutex_);
    if ((flags & (CS_TRACK_CURRENT | CS_TRACK_CHANGES)) != 0) {
      const cs_error_t error = wait(lock, [&] { return is_known(); });
      if (error != CS_OK) return error;
      tell_nodes({}, {});
      tell_quorum(quorum_->quorate);
    }
    const bool again = tracks_;
    tracks_ = tracks_ || (flags & (CS_TRACK_CHANGES | CS_TRACK_CHANGES_ONLY)) != 0;
    return leave(lock, again ? CS_ERR_EXIST : CS_OK);
  }

  // Returns false if the handle was not tracking.
  bool stop_tracking() {
    const Lock lock(mutex_);
    return std::exchange(tracks_, false);
  }

 protected:
  // Reports the current ring. This and the following functions require the mutex.
  virtual void tell_nodes(NodeIds joined, NodeIds left) = 0;
  virtual void tell_quorum(bool quorate) = 0;
  virtual void tell_expected(std::uint32_t) {}
  virtual void before_reporting_departure() {}

  RingNumber ring_number() const {
    return {base::value(ring().ring.representative), ring().ring.sequence};
  }
  NodeIds members() const {
    NodeIds nodes;
    for (const base::Processor& one : ring().members) nodes.push_back(base::value(one.node));
    return nodes;
  }

 private:
  // Whether the members and quorum of the current ring are known.
  bool is_known() const { return !changes_ && quorum_ && quorum_->ring == ring().ring; }
  bool expects_event() const override { return tracks_ && !is_known(); }

  void hear(liblock::EvsEvent&& event) override {
    std::visit([this](const auto& one) { on(one); }, event);
  }
  void on(const protocol::EvsConfiguration& configuration) {
    changes_ = configuration.kind == protocol::EvsKind::transitional;
    if (changes_) hold();  // The quorum says which of the new nodes are witnesses.
    for (const base::Processor& one : configuration.left) gone_.insert(base::value(one.node));
    holds_departure_ |= !configuration.left.empty();
  }
  void on(const protocol::EvsSettled&) {
    const NodeIds now = members();
    const auto was_there = [&](std::uint32_t node) {
      return std::ranges::contains(before_, node) && gone_.count(node) == 0;
    };
    NodeIds joined;
    std::copy_if(now.begin(), now.end(), std::back_inserter(joined),
                 [&](std::uint32_t node) { return !was_there(node); });
    NodeIds left;
    std::copy_if(before_.begin(), before_.end(), std::back_inserter(left), [&](std::uint32_t node) {
      return gone_.count(node) > 0 || !std::ranges::contains(now, node);
    });
    before_ = now;
    gone_.clear();
    if (tracks_) tell_nodes(std::move(joined), std::move(left));
  }
  void on(const protocol::VoteState& quorum) {
    const auto before = std::exchange(quorum_, quorum).value_or(protocol::VoteState{});
    if (tracks_ && before.expected != quorum.expected) tell_expected(quorum.expected);
    if (tracks_ && (before.ring != quorum.ring || before.quorate != quorum.quorate))
      tell_quorum(quorum.quorate);
    if (!is_known()) return;
    if (std::exchange(holds_departure_, false)) before_reporting_departure();
    release();
  }
  template <typename Other>
  void on(const Other&) {}

  bool tracks_ = false;
  bool changes_ = false;  // A ring change is in progress.
  bool holds_departure_ = false;
  std::optional<protocol::VoteState> quorum_;
  NodeIds before_;                // The last reported members, or those of the first ring.
  std::set<std::uint32_t> gone_;  // Those of them that have left since, if only for a moment.
};

}  // namespace corosync
