#include "lockd/record/record.h"

#include <tuple>

namespace lockd {

bool operator==(const Record& a, const Record& b) {
  const auto set_of = [](const Record& record) { return record.set ? record.set->id : 0; };
  const auto all_of = [&](const Record& record) {
    return std::tuple(record.cluster, record.store, record.node, record.generation, record.role,
                      record.last_active, record.attempts, record.token_ceiling, record.lease_max,
                      set_of(record), record.overruled, record.drift_max_ppm);
  };
  return all_of(a) == all_of(b);
}

Record initial_record(const ClusterId& cluster, const StoreId& store, base::NodeId node) {
  Record record;
  record.cluster = cluster;
  record.store = store;
  record.node = node;
  return record;
}

}  // namespace lockd
