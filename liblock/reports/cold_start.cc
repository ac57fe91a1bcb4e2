#include "liblock/reports/cold_start.h"

#include <chrono>

#include "liblock/reports/duration.h"

namespace liblock::reports {

std::string time_left(base::Duration left) {
  const auto whole = std::chrono::ceil<std::chrono::seconds>(left);
  return whole.count() == 0 ? "0s" : format_duration(whole);
}

std::string in_words(const protocol::ColdStart& cold) {
  if (cold.awaited.empty()) {
    return "the lock table was lost, so the cluster is waiting for the leases of earlier holders "
           "to expire; this ends in " +
           time_left(cold.left);
  }
  std::string nodes;
  for (const protocol::NodeId node : cold.awaited)
    nodes += (nodes.empty() ? "" : ", ") + base::to_string(node);
  return std::string("no node in the ring has the lock table, so the cluster is waiting for ") +
         (cold.awaited.size() == 1 ? "node " : "nodes ") + nodes + " for another " +
         time_left(cold.table_wait_left) + "; without the table, it grants locks again in " +
         time_left(cold.left);
}

std::string cold_start_notice(const std::optional<protocol::ColdStart>& cold) {
  if (!cold) return "";
  return "No locks are granted: " + in_words(*cold) +
         ".\nIf all earlier holders have stopped, see \"lockctl cold-start end --help\".\n";
}

Json cold_start_json(const std::optional<protocol::ColdStart>& cold) {
  if (!cold) return nullptr;
  Json awaited = Json::array();
  for (const protocol::NodeId node : cold->awaited) awaited.push_back(value(node));
  return {{"ends_in_seconds", seconds(cold->left)},
          {"awaited_nodes", awaited},
          {"table_wait_seconds", seconds(cold->table_wait_left)}};
}

}  // namespace liblock::reports
