// The result of an administrative command, as text and as JSON.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

struct AdminReport {
  bool changed = false;
  std::vector<std::string> lines;
  Json details = Json::object();  // These are the other fields of the JSON output.
};

using AdminResult = base::Result<AdminReport, Failure>;

inline std::string text_of(const AdminReport& report) {
  std::string text;
  for (const std::string& one : report.lines) text += one + "\n";
  return text;
}

inline std::string json_of(const AdminReport& report) {
  Json json = report.details;
  json["changed"] = report.changed;
  return line(json);
}

}  // namespace tools::lockctl
