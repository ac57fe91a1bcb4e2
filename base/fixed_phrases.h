// Phrases that programs search for in the daemon's messages. They are protocol constants and must
// not be reworded. Wherever possible, current programs use status fields and exit codes instead.
#pragma once

namespace base::fixed_phrase {

// Begins the refusal to resume a revoked session. At that point the daemon does not yet know
// whether the client would understand a message of its own.
inline constexpr const char* kRevoked = "the lock was revoked";

// These begin the advice of a node that cannot attempt another epoch although it has enough votes.
// `lockctl recover` searches for them.
inline constexpr const char* kRecordFull = "the voting record is full";
inline constexpr const char* kChangeInterrupted = "a membership change was interrupted";

// Ends the label of a job whose command has exited, and whose lock only other processes still use.
inline constexpr const char* kOnlyBackground = " (background processes)";

}  // namespace base::fixed_phrase
