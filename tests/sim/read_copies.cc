#include "tests/sim/read_copies.h"

namespace sim {

namespace {

OrderedCopies::Cause cause_of(lockd::UpdateCopies::Cause cause) {
  switch (cause) {
    case lockd::UpdateCopies::Cause::given_up:
      return OrderedCopies::Cause::given_up;
    case lockd::UpdateCopies::Cause::node_removed:
      return OrderedCopies::Cause::node_removed;
    default:
      return OrderedCopies::Cause::exited;
  }
}

}  // namespace

CopyRecord read_record(const lockd::State& state) {
  const lockd::GroupRecord* record = state.group_copies().find(kSimulatedGroup);
  if (record == nullptr) return {};
  CopyRecord read{record->generation, record->view, {}};
  for (const auto& [copy, entry] : record->entries) {
    // A simulated machine can have the boot id 0, which a daemon takes for an unknown one.
    const bool has_host = entry.host.machine != 0 && entry.host.boot != 0;
    read.entries.push_back({copy, entry.member, entry.generation, entry.complete_in, has_host});
  }
  return read;
}

std::optional<OrderedCopies> read_copies(const lockd::Command::Body& command,
                                         const lockd::State& state) {
  OrderedCopies read;
  if (const auto* claim = std::get_if<lockd::ClaimGroup>(&command)) {
    read.claim = claim->view;
  } else if (const auto* update = std::get_if<lockd::UpdateCopies>(&command)) {
    for (const lockd::UpdateCopies::End& end : update->ends) read.ends.push_back(end.copy);
    read.cause = cause_of(update->cause);
  } else {
    return std::nullopt;
  }
  read.record = read_record(state);
  return read;
}

}  // namespace sim
