// What `lockctl doctor` concludes from an examination, and how it prints that. This is pure.
// docs/operating.md, "Check a cluster", lists the checks.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/lockctl/doctor/examination.h"
#include "tools/lockctl/doctor/remedy.h"

namespace tools::lockctl {

// The values are the exit codes of a Nagios plugin.
enum class Severity : std::uint8_t { ok = 0, warning = 1, critical = 2 };

struct Finding {
  Severity severity = Severity::warning;
  std::string check;  // A keyword for programs.
  std::string text;
  Remedy remedy;
  protocol::NodeId node{};  // It is 0 unless the finding concerns a single node.
};

struct Diagnosis {
  std::vector<Finding> findings;

  // These do not affect the exit code.
  std::vector<Finding> hints{};
  std::vector<UncheckedNode> unchecked{};

  Severity worst() const;
};

Diagnosis diagnose(const Examination& examination);

std::string text_of(const Diagnosis& diagnosis);
std::string json_of(const Diagnosis& diagnosis);

}  // namespace tools::lockctl
