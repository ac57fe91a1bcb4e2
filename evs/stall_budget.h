// Limits the time for which suspect nodes may hold up the ring. The ring is sampled in each
// heartbeat interval, so the path of messages pays nothing for it.
#pragma once

#include <bitset>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "evs/config.h"
#include "evs/message.h"

namespace evs {

class StallBudget {
 public:
  explicit StallBudget(const Config& config) : config_(config) {}

  struct Sample {
    bool forming = false;  // The member is not in the state Operational.
    RingId ring;
    Sequence delivered = 0;
    Sequence highest = 0;  // Of the packets that the member holds.
    bool has_queued = false;
    std::uint64_t packets_sent = 0;
    Duration token_unanswered{};  // The successor has not shown that it got the token.
    std::size_t members = 0;
    Duration round_trip{};  // The longest to any of the members.
  };

  // Whether the ring has been stalled for longer than its round-trip times explain. Each call
  // begins a new interval.
  bool is_stalled(Duration now, const Sample& sample);

  // A lossy member can slow every request down without ever stalling the ring for a whole interval.
  // So pending work is checked again after a quarter of the interval.
  std::optional<Duration> recheck_at() const { return recheck_at_; }
  void recheck(const Sample& sample);

  // Whether the work was still pending then, although the ring was not busy. It describes the
  // interval that ended with the last call of is_stalled().
  bool was_slow() const { return was_slow_; }

  // Whether this ring was stalled in this interval or one of the four before it, and nobody has
  // been charged for that. A paused node looks healthy for up to 200 ms, so the cause of a short
  // stall shows only after its end.
  bool has_unpaid_stall() const { return unpaid_.any(); }

  // Charges these suspects for this interval or, after a stall, for its unpaid intervals. The
  // charge is tripled if they have relapsed before. Once the budget is used up, it returns those
  // that have been charged for a third of it. A node that has only just become a suspect may be at
  // the healthy end of a new fault.
  std::vector<Processor> charge(std::vector<Processor> suspects, bool relapsed);

  // An interval has passed without a charge.
  void refill();

  // A candidate has failed. It may have caused the stalls, so the others get some time back.
  void forgive();

 private:
  bool detect_stall(Duration now, const Sample& sample);
  Duration limit() const;

  const Config& config_;
  Duration spent_{};
  std::map<base::NodeId, Duration> charged_;  // An entry is erased when it has been refilled.
  std::optional<Sample> waiting_;  // The work that was pending then has not been done yet.
  Duration waiting_since_{};
  std::optional<Duration> recheck_at_;
  std::optional<Sequence> slow_from_;  // What had been delivered when a recheck failed.
  bool was_slow_ = false;
  std::bitset<5> unpaid_;  // Bit 0 stands for this interval.
  RingId ring_;            // Of the last sample.
};

}  // namespace evs
