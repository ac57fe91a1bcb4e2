// Causes the faults of a run in which a few copies keep losing their connections. The rules of
// grants matter only if all complete copies are absent together, which random faults seldom cause.
#pragma once

#include <memory>
#include <set>
#include <string_view>
#include <vector>

#include "tests/sim/group_process.h"

namespace sim {

class GroupChurn {
 public:
  using Processes = std::vector<std::unique_ptr<GroupProcess>>;

  GroupChurn(GroupRun& run, const Processes& processes, base::Random random);

  void reached(GroupProcess& process, std::string_view moment);

 private:
  void play_round();
  void scatter(Duration at, bool is_blackout);
  void delay_answer(GroupProcess& process);
  void send_at(Duration at);
  void partition(const GroupProcess& process, std::string_view moment);
  void drop(GroupProcess& process, std::uint64_t exit_one_in);
  void stop(GroupProcess& process, Duration time);

  // The action is skipped if the process is not running then, or the faults have ended.
  void act_at(Duration at, GroupProcess& process, std::function<void()> action);

  GroupRun& run_;
  const Processes& processes_;
  base::Random random_;
  const std::uint64_t exit_one_in_ = random_.chance(1, 2) ? 8 : 100;
  const std::uint64_t partition_one_in_ = random_.chance(1, 2) ? 4 : 100;
  const std::uint64_t aim_one_in_ = 4 + random_.below(20);
  Duration blackout_at_ = Duration::max();
  Duration calm_until_{};
  Duration absent_until_{};  // Until then, absences are long, and spare the member `cut_off_`.
  const GroupProcess* cut_off_ = nullptr;
  std::set<const GroupProcess*> slow_;  // These stop once they have connected again.
  Duration connected_until_{};          // No further partition begins before this time.
  bool is_quiet_ = false;
};

}  // namespace sim
