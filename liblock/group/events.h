// What a Member reports to its program, or asks it to do.
#pragma once

#include <cstdint>
#include <variant>
#include <vector>

#include "liblock/group/stream.h"

namespace liblock::group {

// Identifies a Save, Load or Rank in the calls that answer it. Late answers are harmless.
enum class TaskId : std::uint64_t {};

enum class Error : std::uint8_t {
  try_again,
  too_long,
  no_such_member,
  left,  // The member has left, or is leaving.
  disconnected,
  too_slow,        // Too many messages arrived while the member was waiting for the state.
  transfer_ended,  // The program should abandon this Save or Load. The member continues.
  save_failed,     // As the end of a member, this means that no donor could save the state.
  save_timed_out,
  load_failed,
  load_timed_out,
  rank_timed_out,
  no_answer,       // The members that may have the state did not answer.
  no_state,        // All members with a complete state have gone.
  no_grant,        // A newcomer cannot start, because absent copies may have confirmed writes.
  outdated_group,  // A member with a state has received a view that does not use grants.
};

// Says what happened and what to do.
const char* describe(Error error);

// The program must save its state as it is now, with write_state() and finish_save(). If it has
// taken a snapshot, it may poll further events while it is still writing.
struct Save {
  TaskId task{};
};

// The program must replace its state, with read_state() and finish_load(). No event follows until
// then, and the next view confirms that the state is complete.
struct Load {
  TaskId task{};
};

// The program must rank its state with set_rank(). The state with the highest rank continues.
struct Rank {
  TaskId task{};
  std::vector<Peer> side;   // These members share the state.
  std::uint64_t epoch = 0;  // The state last had a quorum in this epoch.
  std::uint64_t messages = 0;
};

// Another state continues, and a Load will replace the program's own.
struct Superseded {
  MemberId donor;
};

// The program's save function has failed or timed out. The member continues.
struct SaveFailed {
  Error why = Error::save_failed;
};

// The recipient of a direct message had left when the message was ordered.
struct Undeliverable {
  std::uint64_t number = 0;
  MemberId to;
};

// These messages of the program will not return under their numbers. Others may receive them.
struct UnknownOutcome {
  std::vector<std::uint64_t> numbers;
};

// The member has lost its daemon and will rejoin with a new id.
struct Disconnected {};

using Event = std::variant<ViewPtr, Message, Save, Load, Rank, Superseded, SaveFailed,
                           Undeliverable, UnknownOutcome, Disconnected>;

}  // namespace liblock::group
