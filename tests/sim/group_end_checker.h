// Checks the errors and the memory of one member against what has happened to its program.
//
//   END     The member ends, or its save fails, only for a reason that applies to it.
//   BUFFER  The member holds no more than its limits allow.
#pragma once

#include <utility>
#include <vector>

#include "liblock/evs/member_connection.h"
#include "tests/sim/group_promise_checker.h"
#include "tests/sim/group_state_checker.h"

namespace sim {

class GroupEndChecker {
 public:
  // The program keeps these up to date.
  struct Facts {
    bool is_leaving = false;
    bool has_failed_load = false;
    std::size_t failed_saves = 0;
    std::optional<Duration> ranking_since;
  };

  GroupEndChecker(GroupRun& run, const GroupStreamChecker& streams, const GroupStateChecker& states,
                  const GroupPromiseChecker& promise, ProgramIndex program,
                  const group::MemberConfig& config)
      : run_(run),
        streams_(streams),
        states_(states),
        promise_(promise),
        program_(program),
        config_(config) {}

  void observe(const group::StreamEvent& event, std::size_t held_bytes);
  void claims(const group::GrantClaim& claim);
  void stalls(Duration until);

  // `end` is null if the program could not connect, or if a fault has closed its socket.
  void disconnected(const group::ConnectionEnd* end);
  void holds(std::size_t bytes, std::size_t outgoing_bytes);
  void save_failed(group::Error why);
  void ended(group::Error why);

  Facts facts;

 private:
  bool applies(group::Error why) const;
  Duration stalled_since(Duration since) const;

  GroupRun& run_;
  const GroupStreamChecker& streams_;
  const GroupStateChecker& states_;
  const GroupPromiseChecker& promise_;
  ProgramIndex program_;
  group::MemberConfig config_;

  group::ViewPtr view_;
  std::vector<std::pair<Duration, Duration>> stalls_;
  std::size_t held_bytes_ = 0;
  std::map<ViewId, Duration> claimed_at_;
  bool is_copy_missing_ = false;  // This refers to the last refusal.
  bool was_disconnected_ = false;
  bool has_donor_failed_ = false;  // This and the next refer to the last event of the stream.
  bool is_donor_full_ = false;
};

}  // namespace sim
