// `lockctl doctor`: what is wrong with a cluster as one node sees it, and what to do about it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "liblock/reports/members.h"
#include "liblock/reports/retention.h"
#include "liblock/reports/status.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// The values are the exit codes of a Nagios plugin.
enum class Severity : std::uint8_t { ok = 0, warning = 1, critical = 2 };

struct Finding {
  Severity severity = Severity::warning;
  std::string check;  // A keyword for programs.
  std::string text;
  std::string remedy;
};

struct Diagnosis {
  std::vector<Finding> findings;
  std::vector<Finding> hints{};  // These do not affect the exit code.

  Severity worst() const;
};

struct Examination {
  FullStatus status;
  MemberList members;
  std::int64_t now = 0;  // Seconds since 1970.
  bool clock_is_synchronised = true;
  std::vector<protocol::LockspaceItem> lockspaces{};
  protocol::Leases leases{};  // An older daemon leaves it empty.
  FailureList retention{};
};

Diagnosis diagnose(const Examination& examination);

std::string text_of(const Diagnosis& diagnosis);
std::string json_of(const Diagnosis& diagnosis);

}  // namespace tools::lockctl
