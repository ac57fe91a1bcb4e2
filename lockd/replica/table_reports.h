// Collects the reports that follow from the effects of commands, until the daemon logs them.
#pragma once

#include <utility>
#include <vector>

#include "lockd/replica/epoch_state.h"
#include "lockd/replica/table_report.h"

namespace lockd {

class TableReports : private ReplicaContext {
 public:
  explicit TableReports(const ReplicaContext& context) : ReplicaContext(context) {}

  void on_effect(const Effect& effect);
  void on_cold_start();
  std::vector<TableReport> take() { return std::exchange(reports_, {}); }

 private:
  void report_expiry(SessionId id);
  void report_failure(SessionId id);
  bool counts_for_ring() const { return *epoch_.active->holders.begin() == self_; }

  std::vector<TableReport> reports_;  // An effect adds at most two.
};

}  // namespace lockd
