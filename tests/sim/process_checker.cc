#include "tests/sim/process_checker.h"

#include <algorithm>

namespace sim {

namespace {

std::vector<Pid> pids_of(const std::vector<liblock::protocol::EvsProcess>& processes) {
  std::vector<Pid> pids;
  pids.reserve(processes.size());
  for (const auto& one : processes) pids.push_back(one.pid);
  std::sort(pids.begin(), pids.end());
  return pids;
}

std::string words_of(const std::vector<Pid>& pids) {
  std::string text;
  for (const Pid pid : pids) text += " " + std::to_string(pid);
  return text;
}

bool holds(const std::vector<Pid>& pids, Pid pid) {
  return std::binary_search(pids.begin(), pids.end(), pid);
}

}  // namespace

void ProcessChecker::report(const char* property, Pid pid, const std::string& what) {
  if (violations_.size() >= EvsChecker::kViolationsMax) return;
  violations_.push_back({property, "process " + std::to_string(pid) + " " + what});
}

void ProcessChecker::enters(Pid pid, const base::Processor& node, const base::GroupKey& group) {
  processes_[pid] = Process{};
  processes_[pid].group = group;
  processes_[pid].node = node;
}

void ProcessChecker::sends(Pid pid, std::uint64_t message) {
  processes_.at(pid).unheard.insert(message);
}

void ProcessChecker::leaves(Pid pid) {
  processes_.at(pid).leaving = true;
}

void ProcessChecker::dies(Pid pid) {
  const auto process = processes_.find(pid);
  if (process != processes_.end()) process->second.lives = false;
}

void ProcessChecker::sees(Pid pid, const liblock::protocol::EvsView& view,
                          const std::optional<base::RingId>& transition) {
  ++views_;
  Process& process = processes_.at(pid);
  const std::vector<Pid> members = pids_of(view.members);
  const std::vector<Pid> left = pids_of(view.left);
  const std::vector<Pid> joined = pids_of(view.joined);
  const std::string words = base::to_string(view.ring) + ":" + words_of(members) + " left" +
                            words_of(left) + " joined" + words_of(joined);
  if (!process.view) {
    if (joined != std::vector<Pid>{pid} || !holds(members, pid)) {
      report("P1", pid, "was first told " + words);
    }
  } else {
    std::vector<Pid> expected;
    for (const Pid one : *process.view) {
      if (!holds(left, one)) expected.push_back(one);
    }
    expected.insert(expected.end(), joined.begin(), joined.end());
    std::sort(expected.begin(), expected.end());
    if (expected != members)
      report("P2", pid, "was told " + words + " after" + words_of(*process.view));
    const std::pair between(process.last_view,
                            transition ? words + " in " + base::to_string(*transition) : words);
    if (between_.try_emplace(between, process.heard).first->second != process.heard) {
      report("P4", pid,
             "has not heard what others have between " + process.last_view + " and " + words);
    }
  }
  process.heard.clear();
  process.last_view = words;
  process.view = members;
  if (holds(members, pid)) return;
  process.view.reset();
  if (!process.unheard.empty()) report("P5", pid, "leaves, and has not heard what it sent");
}

void ProcessChecker::hears(Pid pid, Pid sender, std::uint64_t message) {
  Process& process = processes_.at(pid);
  if (!process.view) return report("P1", pid, "hears a message and is not in the group");
  if (!holds(*process.view, sender)) {
    report("P3", pid,
           "hears " + std::to_string(sender) + ", who is not in" + words_of(*process.view));
  }
  process.heard.push_back(message);
  if (sender == pid) process.unheard.erase(message);
}

void ProcessChecker::rests(const std::vector<base::Processor>& ring) {
  const auto is_there = [&](const Process& process) {
    return process.lives && process.view && std::ranges::count(ring, process.node) > 0;
  };
  for (const auto& [pid, process] : processes_) {
    if (process.lives && process.last_view.empty() && std::ranges::count(ring, process.node) > 0) {
      report("P5", pid, "has entered a group, and has got no view");
    }
    if (!is_there(process)) continue;
    if (process.leaving) report("P5", pid, "is still in the group that it left");
    if (!process.unheard.empty()) report("P5", pid, "has not heard what it sent");
    std::vector<Pid> expected;
    for (const auto& [other, there] : processes_) {
      if (is_there(there) && there.group == process.group) expected.push_back(other);
    }
    if (expected != *process.view) {
      report("P5", pid, "sees" + words_of(*process.view) + "; there are" + words_of(expected));
    }
  }
}

}  // namespace sim
