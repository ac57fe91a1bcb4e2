// Judges process groups by what their members were told. It knows nothing of how views are made.
//
//   P1    The first that a process hears of a group is a view which it alone joins. After a view
//         that it leaves it hears nothing more.
//   P2    Each view is the one before it, without who left and with who joined.
//   P3    A message comes from somebody who is in the view that stands.
//   P4    Who goes from one view to the next with others has heard the same between them, in the
//         same order.
//   P5    At rest the view is of all who are in the group, and nobody else. Each has heard what it
//         sent, then and when it leaves.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "liblock/protocol/evs_messages.h"
#include "tests/sim/evs_checker.h"

namespace sim {

// A process has one number for ever, and is in one group at a time.
using Pid = std::uint32_t;

class ProcessChecker {
 public:
  // What processes do.
  void enters(Pid pid, const base::Processor& node, const base::GroupKey& group);
  void sends(Pid pid, std::uint64_t message);
  void leaves(Pid pid);
  void dies(Pid pid);

  // What they are told.
  // `transition`: the transitional configuration that the process is in, if any. Messages of those
  // who are gone may be missing there, so it is compared only with others in the same one.
  void sees(Pid pid, const liblock::protocol::EvsView& view,
            const std::optional<base::RingId>& transition);
  void hears(Pid pid, Pid sender, std::uint64_t message);

  // At rest; the members of the ring.
  void rests(const std::vector<base::Processor>& ring);

  std::uint64_t views() const { return views_; }
  const std::vector<Violation>& violations() const { return violations_; }

 private:
  struct Process {
    base::GroupKey group;
    std::optional<std::vector<Pid>> view;  // None: it is not in the group yet, or any more.
    base::Processor node;
    bool lives = true;
    bool leaving = false;
    std::string last_view;  // That, in words.
    std::vector<std::uint64_t> heard;
    std::set<std::uint64_t> unheard;  // Of what it sent itself.
  };

  void report(const char* property, Pid pid, const std::string& what);

  std::map<Pid, Process> processes_;
  std::map<std::pair<std::string, std::string>, std::vector<std::uint64_t>> between_;
  std::uint64_t views_ = 0;
  std::vector<Violation> violations_;
};

}  // namespace sim
