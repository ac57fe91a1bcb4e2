// What the programs and checkers of the workload `groups` share.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "liblock/group/member.h"
#include "tests/sim/coverage.h"
#include "tests/sim/evs_checker.h"
#include "tests/sim/program_host.h"

namespace sim {

namespace group = liblock::group;
using base::MemberId;
using base::ViewId;

// These are indices into the checkers' tables.
using ProgramIndex = std::size_t;
using MessageIndex = std::size_t;
using SaveIndex = std::size_t;

// The number of a copy ends with that of its program, for the trace.
inline constexpr std::uint64_t kCopyNumberBase = 10'000;

enum class Ranking : std::uint8_t { none, constant, arbitrary };

struct GroupRun {
  const RunOptions& options;
  ProgramHost& host;
  Coverage& coverage;
  bool traces = false;

  Ranking ranking = Ranking::none;
  Duration timeout{};
  std::size_t state_bytes_max = 0;
  std::uint64_t task_faults = 0;  // This many of 100 saves, loads and rankings fail or hang.

  Duration troubled_until{};  // Until then, the cluster or some program could fail to answer.
  Duration stopped_until{};   // Until then, some program is stopped.
  std::optional<MessageIndex> final_write{};
  std::optional<Violation> violation{};

  Duration now() const { return host.now(); }
  bool has_faults() const { return now() < options.faulty_time; }
  void count(const std::string& what) { coverage.add("groups." + what); }

  void report(const char* property, ProgramIndex program, const std::string& what) {
    if (violation) return;
    violation = {std::string("group ") + property,
                 "program " + std::to_string(program + 1) + " " + what};
  }
};

inline const group::Peer* find_peer(const group::View& view, const MemberId& id) {
  const auto found = std::ranges::find(view.members, id, &group::Peer::id);
  return found == view.members.end() ? nullptr : &*found;
}

inline bool has_one_side(const group::View& view) {
  return std::ranges::all_of(view.members, [](const group::Peer& peer) { return peer.side == 0; });
}

inline std::string view_name(const ViewId& id) {
  return "view " + base::to_string(id.configuration) + "/" + std::to_string(id.number) + "+" +
         std::to_string(id.retry);
}

inline std::string message_name(MessageIndex message) {
  return "message " + std::to_string(message);
}

}  // namespace sim
