// Processes in groups, for the simulated world: each is a real instance machine of liblock at the
// daemon of its node. They enter, send, leave and die; the judge hears all that they are told.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/random.h"
#include "liblock/evs/evs_machine.h"
#include "tests/sim/machine.h"
#include "tests/sim/process_checker.h"

namespace sim {

class ProcessPlay {
 public:
  explicit ProcessPlay(std::uint64_t seed) : random_(seed ^ 0x70726f63u) {}

  // A process at this machine, which runs, does something; or there is a new one.
  void act(Duration now, std::size_t node, Machine& machine);

  // What the daemon says; false if the connection is none of these.
  bool hear(lockd::ConnectionId connection, base::Bytes bytes, bool close);

  // The daemon of the machine is gone.
  void cut(std::size_t node);

  Duration next_act(Duration now);

  ProcessChecker& checker() { return checker_; }

 private:
  struct Process {
    Process(Pid number, std::size_t at) : pid(number), node(at), wire({}, "simulated") {}

    Pid pid;
    std::size_t node;
    liblock::EvsMachine wire;
    std::optional<base::GroupKey> group;
    bool leaving = false;
    std::optional<base::RingId> transition;
  };

  void begin(Duration now, std::size_t node, Machine& machine);
  void say(Duration now, Process& process, Machine& machine);
  void end(std::uint64_t connection);

  base::Random random_;
  ProcessChecker checker_;
  std::map<std::uint64_t, std::unique_ptr<Process>> processes_;  // By connection.
  Pid last_pid_ = 0;
  std::uint64_t last_message_ = 0;
};

}  // namespace sim
