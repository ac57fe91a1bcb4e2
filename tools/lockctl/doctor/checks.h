// The four groups of checks behind diagnose(), and what they share.
#pragma once

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tools/lockctl/doctor/diagnosis.h"

namespace tools::lockctl::doctor {

void check_membership(const Examination& seen, Diagnosis& diagnosis);  // Votes and versions.
void check_nodes(const Examination& seen, Diagnosis& diagnosis);       // Each node by itself.
void check_agreement(const Examination& seen, Diagnosis& diagnosis);   // Differences between nodes.
void check_locks(const Examination& seen, Diagnosis& diagnosis);       // The lock table.

using Nodes = std::vector<protocol::NodeId>;

// Returns "node 1", or "nodes 1, 2 and 3".
inline std::string listed(const Nodes& nodes) {
  std::string words = nodes.size() == 1 ? "node " : "nodes ";
  for (std::size_t i = 0; i < nodes.size(); ++i)
    words += (i == 0 ? "" : i + 1 == nodes.size() ? " and " : ", ") + base::to_string(nodes[i]);
  return words;
}

class Checks {
 public:
  Checks(const Examination& seen, Diagnosis& diagnosis)
      : seen_(seen), status_(seen.status.status), diagnosis_(diagnosis) {}

 protected:
  void alarm(const char* check, std::string text, Remedy remedy, protocol::NodeId node = {}) {
    diagnosis_.findings.push_back(
        {Severity::critical, check, std::move(text), std::move(remedy), node});
  }
  void warn(const char* check, std::string text, Remedy remedy, protocol::NodeId node = {}) {
    diagnosis_.findings.push_back(
        {Severity::warning, check, std::move(text), std::move(remedy), node});
  }
  void hint(const char* check, std::string text, Remedy remedy, protocol::NodeId node = {}) {
    diagnosis_.hints.push_back({Severity::ok, check, std::move(text), std::move(remedy), node});
  }

  // Returns "node 3 (db3)", or "node 3" if it has no name.
  std::string named(protocol::NodeId node) const {
    const std::string name = seen_.members.names ? name_in(*seen_.members.names, node) : "";
    return "node " + id_and_name(node, name);
  }

  const Examination& seen_;
  const protocol::Status& status_;

 private:
  Diagnosis& diagnosis_;
};

}  // namespace tools::lockctl::doctor
