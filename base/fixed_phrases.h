// Phrases that programs of version 0.8.0 and earlier search for in the daemon's messages. They are
// protocol constants and must not be reworded. Current programs use status fields and exit codes.
#pragma once

namespace base::fixed_phrase {

// Begins the refusal of a membership change by a node without a majority. An older lockctl keeps
// waiting when it sees this prefix.
inline constexpr const char* kNoMajority = "no majority here";

// Begins a witness's refusal of a client. An older lockd-restart searches for it.
inline constexpr const char* kWitness = "this node is a witness";

}  // namespace base::fixed_phrase
