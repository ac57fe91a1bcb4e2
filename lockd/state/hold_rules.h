// Begins, ends and restores minimum holds, and answers the requests that wait until a majority has
// stored them. lockd/state/minimum_holds.h explains how holds appear in the lock table.
#pragma once

#include "lockd/state/recovery_rules.h"
#include "lockd/state/state_context.h"

namespace lockd {

class HoldRules : private StateContext {
 public:
  HoldRules(const StateContext& context, MinimumHolds& holds, HoldStorage& storage,
            HttpSessions& http, dlm::Table& locks, dlm::Effects& changes,
            const RecoveryRules& recovery_rules)
      : StateContext(context),
        holds_(holds),
        storage_(storage),
        http_(http),
        locks_(locks),
        changes_(changes),
        recovery_rules_(recovery_rules) {}

  void on(const Step& step, const KeepLock& keep);
  void on(const Step& step, const HoldTick& tick);
  void on(const Step& step, const HoldsStored& stored);
  void on(const Step& step, const HoldsOverdue& overdue);
  void on(const Step& step, const RestoreHolds& restore);

  // Call this when the epoch's member set is in the table.
  void begin_epoch();

  // Answers a bounded number of the requests whose wait for the disks is over.
  void answer_waits(Effects& effects);

  // The caller of the following functions settles their changes to the lock table.
  Status begin_hold(const Session& session, RequestId request,
                    const liblock::operations::KeepLock& keep, Effects& effects);
  void end_hold(SessionId id, Effects& effects);

  // Ends the minimum holds that wait at the head of the queue, and would be granted next.
  void end_holds_on(const dlm::ResourceName& name, Effects& effects);

  // Returns the status of a successful request that may have ended holds since `version`.
  Status await_ends(const Request& request, std::uint64_t version);

 private:
  Status end_own_holds(const KeepLock& keep, Effects& effects);
  std::vector<SessionId> holds_on(const dlm::ResourceName& name);
  bool queue_hold(SessionId id, const dlm::ResourceName& name, dlm::Effects& changes);
  void restore_hold(const RestoreHolds::Hold& restored, Effects& effects);
  void shorten_hold(SessionId id, std::uint32_t milliseconds_left, Effects& effects);
  void draw_version();
  void answer_wait(const HoldStorage::Wait& wait, Status status, Effects& effects);

  MinimumHolds& holds_;
  HoldStorage& storage_;
  HttpSessions& http_;
  dlm::Table& locks_;
  dlm::Effects& changes_;
  RecoveryRules recovery_rules_;
};

}  // namespace lockd
