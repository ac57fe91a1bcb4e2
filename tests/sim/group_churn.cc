#include "tests/sim/group_churn.h"

#include <chrono>

namespace sim {

using std::chrono::microseconds;
using std::chrono::milliseconds;

GroupChurn::GroupChurn(GroupRun& run, const Processes& processes, base::Random random)
    : run_(run), processes_(processes), random_(random) {
  if (random_.chance(1, 2))
    blackout_at_ = random_.between(kReturnWindow + milliseconds(500), run_.options.faulty_time);
  send_at(kReturnWindow / 2);
  run_.host.run_at(kReturnWindow, [this] { play_round(); });
}

void GroupChurn::play_round() {
  if (!run_.has_faults()) return;
  if (run_.now() < calm_until_) {
    send_at(run_.now());
    return run_.host.run_at(run_.now() + milliseconds(100), [this] { play_round(); });
  }
  const Duration end = run_.now() + random_.between(milliseconds(5), milliseconds(40));
  const bool is_blackout = end >= blackout_at_;
  if (is_blackout) blackout_at_ = Duration::max();
  for (std::uint64_t left = 1 + random_.below(6); left > 0; --left)
    send_at(random_.between(run_.now(), end));
  scatter(end, is_blackout);
  const Duration next = end + random_.between(milliseconds(20), milliseconds(400));
  send_at(random_.between(end, next));
  run_.host.run_at(next, [this] { play_round(); });
}

// Some members stop reading before all lose their connections, so they miss the last writes.
void GroupChurn::scatter(Duration at, bool is_blackout) {
  for (const auto& one : processes_) {
    GroupProcess& process = *one;
    if (!process.has_state() || !process.is_alive()) continue;
    if (&process == cut_off_ && run_.now() < absent_until_ && !is_blackout) continue;
    if (is_blackout || random_.chance(4, 5))
      act_at(at, process, [=, this, &process] { drop(process, is_blackout ? 3 : exit_one_in_); });
    if (random_.chance(1, 2)) {
      act_at(random_.between(run_.now(), at), process,
             [=, this, &process] { stop(process, at - run_.now()); });
    } else if (random_.chance(1, is_blackout ? 2 : 12)) {
      slow_.insert(&process);
    }
    if (random_.chance(1, 2 * partition_one_in_))
      act_at(random_.between(run_.now(), at), process,
             [this, &process] { partition(process, "group_member"); });
  }
  if (!is_blackout) return;
  run_.host.run_at(at, [this] {
    is_quiet_ = random_.chance(1, 3);
    for (std::size_t node = 0; node < run_.options.nodes; ++node)
      run_.host.aim_at(node, "group_member", AimedFault::crash);
  });
}

void GroupChurn::reached(GroupProcess& process, std::string_view moment) {
  if (moment == "group_connect" && slow_.contains(&process)) return delay_answer(process);
  if (run_.now() < std::max(kReturnWindow, calm_until_)) return;
  if (moment == "group_granted" && random_.chance(1, partition_one_in_))
    return act_at(run_.now() + random_.between(Duration(0), 3 * run_.options.delay_max), process,
                  [=, this, &process] { partition(process, moment); });
  if (!random_.chance(1, aim_one_in_)) return;
  const Duration delay = random_.between(Duration(0), microseconds(200));
  act_at(run_.now() + delay, process, [=, this, &process] {
    if (random_.chance(1, partition_one_in_)) {
      partition(process, moment);
    } else if (random_.chance(1, 3)) {
      drop(process, exit_one_in_);
    } else if (!is_quiet_) {
      process.send();
    }
  });
}

// The member enters, and the others choose a state before it has offered its own.
void GroupChurn::delay_answer(GroupProcess& process) {
  act_at(run_.now() + microseconds(100), process, [this, &process] {
    slow_.erase(&process);
    const Duration time = random_.between(run_.timeout, 3 * run_.timeout);
    calm_until_ = run_.now() + time + milliseconds(50);
    stop(process, time);
  });
}

void GroupChurn::send_at(Duration at) {
  run_.host.run_at(at, [this] {
    if (is_quiet_ || !run_.has_faults()) return;
    std::vector<GroupProcess*> running;
    for (const auto& process : processes_) {
      if (process->is_running()) running.push_back(process.get());
    }
    if (!running.empty()) running[random_.below(running.size())]->send();
  });
}

void GroupChurn::partition(const GroupProcess& process, std::string_view moment) {
  if (run_.now() < connected_until_) return;
  connected_until_ = run_.now() + 2 * run_.options.lease;
  run_.host.aim_at(process.place(), moment, AimedFault::partition);
  if (random_.chance(1, 3)) return;

  // The majority gets a grant without this member, and its copies are absent when the two merge.
  cut_off_ = &process;
  calm_until_ = run_.now() + milliseconds(1000);
  run_.host.run_at(calm_until_, [this] { absent_until_ = run_.now() + run_.options.lease; });
}

void GroupChurn::drop(GroupProcess& process, std::uint64_t exit_one_in) {
  if (random_.chance(1, exit_one_in)) return process.exit();
  process.break_connection();
  const Duration longest = run_.now() < absent_until_ ? 2 * run_.options.lease : milliseconds(300);
  if (random_.chance(1, 2)) stop(process, random_.between(Duration(0), longest));
}

void GroupChurn::stop(GroupProcess& process, Duration time) {
  process.stop(std::min(run_.now() + time, run_.options.faulty_time));
}

void GroupChurn::act_at(Duration at, GroupProcess& process, std::function<void()> action) {
  run_.host.run_at(at, [this, &process, action = std::move(action)] {
    if (run_.has_faults() && process.is_running()) action();
  });
}

}  // namespace sim
