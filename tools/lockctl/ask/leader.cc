#include "tools/lockctl/ask/leader.h"

#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

using Leader = liblock::ElectedLeader;
using liblock::protocol::kProgramBytesMax;

// JSON has escapes of its own for control characters.
Json whole(const std::string& value) {
  return is_utf8(value) ? value : text(value);
}

Json or_nothing(const Leadership& leadership, auto member) {
  if (!leadership.leader) return {};
  return member(*leadership.leader);
}

}  // namespace

std::string text_of(const Leadership& leadership) {
  return (leadership.leader ? printable(leadership.leader->value()) : "") + "\n";
}

std::string json_of(std::string_view name, const Leadership& leadership) {
  const auto told = [&](auto member) { return or_nothing(leadership, member); };
  return line({{"name", text(name)},
               {"value", told([](const Leader& leader) { return whole(leader.value()); })},
               {"node", told([](const Leader& leader) { return Json(value(leader.node)); })},
               {"pid", told([](const Leader& leader) { return Json(leader.pid); })},
               {"token", told([](const Leader& leader) { return Json(value(leader.token)); })},
               {"since", told([](const Leader& leader) {
                  return or_null(leader.since != 0, leader.since);
                })},
               {"stale", leadership.stale},
               {"unknown", leadership.unknown}});
}

std::string checked_leader_value(const std::string& value) {
  if (!value.empty() && value.size() <= kProgramBytesMax) return {};
  return "a leader's value must be 1 to " + std::to_string(kProgramBytesMax) +
         " bytes long, but this one has " + std::to_string(value.size());
}

}  // namespace tools::lockctl
