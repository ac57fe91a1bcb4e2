// The workload `groups`: programs in one group, their own faults, and their checkers.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "evs/event.h"
#include "tests/sim/coverage.h"
#include "tests/sim/evs_checker.h"
#include "tests/sim/note_files.h"
#include "tests/sim/program_host.h"
#include "tests/sim/run_options.h"

namespace sim {

struct CopyRecord;
struct OrderedCopies;

class GroupPlay {
 public:
  GroupPlay(const RunOptions& options, ProgramHost& host, Coverage& coverage, bool traces);
  ~GroupPlay();

  // A daemon or an agent has sent bytes, or has ended the connection.
  void receive(std::uint64_t connection, base::Bytes bytes, bool ends);
  void installed(const base::Processor& at, const evs::Configuration& configuration);
  void pass_note(std::uint64_t connection, NoteFiles::Descriptor note);

  // An epoch without a donor is a cold start.
  void activated(std::uint64_t epoch, std::optional<std::uint64_t> donor);
  void applied(const OrderedCopies& command);

  // A daemon has started. If its machine has another boot id than before, its programs end.
  void started(std::size_t node, std::uint64_t boot);

  // The programs stop sending, and no new ones start.
  void wind_down();

  // The cluster is whole, and its table has this record. An administrator gives up the dead copies
  // of which no daemon can know, and a program sends a final write once the group is quiet.
  void tidy_up(const CopyRecord& record);
  bool at_rest() const;

  // Runs the checks that need the whole run. In a settled cluster, the group must be at rest.
  void finish(bool is_settled);
  const std::optional<Violation>& violation() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace sim
