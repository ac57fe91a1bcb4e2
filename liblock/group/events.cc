#include "liblock/group/events.h"

namespace liblock::group {

const char* describe(Error error) {
  switch (error) {
    case Error::try_again:
      return "the send buffer is full; receive the group's events, and try again";
    case Error::too_long:
      return "the message has more than 1,048,576 bytes; send it in parts";
    case Error::no_such_member:
      return "the recipient is not a member of the group; choose one from the next view";
    case Error::left:
      return "this member has left the group; enter it again";
    case Error::disconnected:
      return "this member has lost its daemon; enter the group again, or ask for rejoining";
    case Error::too_slow:
      return "too many messages arrived during the state transfer; save and load faster, or enter "
             "the group again when it is less busy";
    case Error::transfer_ended:
      return "the state transfer was interrupted; abandon this save or load, and keep receiving";
    case Error::save_failed:
      return "the group's state could not be saved; check the members' save function";
    case Error::save_timed_out:
      return "the state was not saved in time; keep receiving events, write the state in smaller "
             "parts, or raise the transfer time-out";
    case Error::load_failed:
      return "the load function has failed, so this member has no valid state; correct the "
             "function, and enter the group again";
    case Error::load_timed_out:
      return "the state was not loaded in time; read it in smaller parts or raise the transfer "
             "time-out, and enter the group again";
    case Error::rank_timed_out:
      return "the rank function did not return in time; correct it, and enter the group again";
    case Error::no_answer:
      return "the members that have the state did not answer; check that their processes are "
             "running, and enter the group again";
    case Error::no_grant:
      return "this member cannot start, because the group may have a state that it lacks";
    case Error::outdated_group:
      return "this group cannot protect confirmed writes, because a member's library is older than "
             "version 0.11.0 or the cluster format is below 13; update that program, or run "
             "\"lockctl format confirm\", and enter the group again";
    case Error::no_state:
      break;
  }
  return "all members with a complete state have gone; enter the group again to start a new state";
}

}  // namespace liblock::group
