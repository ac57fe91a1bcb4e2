// Reports what a ring member does, to the trace and to the flight recorder. It decides nothing.
#pragma once

#include <cstdint>
#include <vector>

#include "evs/acquaintances.h"
#include "evs/candidates.h"
#include "evs/flight_recorder.h"
#include "evs/node.h"
#include "evs/ring.h"
#include "evs/token_pass.h"

namespace evs {

class Reporter {
 public:
  Reporter(const Config& config, const Candidates& candidates, Acquaintances& acquaintances,
           TraceSink* trace)
      : config_(config), candidates_(candidates), acquaintances_(acquaintances), trace_(trace) {}

  // Sets the time of the records that follow.
  void set_time(Instant now) { now_ = now; }

  void trace(TraceEvent event, const RingId& ring, Sequence sequence = 0, std::uint32_t index = 0);
  void trace(const TraceRecord& record);

  void members(TraceEvent event, const RingId& ring, const std::vector<Processor>& members);
  void missing_token(TraceEvent event, Instant now, const Ring& ring, const TokenPass& pass);
  void candidates(const RingId& ring, const std::vector<Candidate>& before, Reason reason,
                  const JoinMessage* join = nullptr);
  void acknowledgement(TraceEvent event, const Ring& ring, std::size_t index, Duration stood);
  void departed(const Ring& ring, const NodeStatus& status, const std::vector<Processor>& departed);
  void joined(const Ring& ring, const std::vector<Processor>& joined);
  void retransmissions(Instant now, const RingId& ring, std::uint64_t packets);

  // Call this before the configured nodes change.
  void renumber(const std::vector<base::NodeId>& nodes) {
    recorder_.renumber(config_.nodes, nodes);
  }

  const FlightRecorder& recorder() const { return recorder_; }

 private:
  const Config& config_;
  const Candidates& candidates_;
  Acquaintances& acquaintances_;
  TraceSink* trace_;
  FlightRecorder recorder_;
  Instant now_;

  // The packets of this ring that were sent again since that time.
  std::uint64_t packets_again_ = 0;
  Duration again_since_{};
};

}  // namespace evs
