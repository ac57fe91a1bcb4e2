// "lockctl complete" is the hidden subcommand that shells call for tab completion.
//
//   lockctl complete -- WORD...
//     WORD... are the arguments after "lockctl". The last one ends at the cursor.
//   lockctl complete --bash BREAKS -- WORD...
//     The same, with bash's quoting still in place. BREAKS is COMP_WORDBREAKS.
//
// The first line of output is "words", "files" or "command N". After "words", each line has a
// candidate, a tab and a description. "command N" means that the cursor is in a wrapped command
// that starts at argument N. Empty output means that no completion is known.
#pragma once

#include <span>

namespace tools::lockctl {

// `arguments` are those after "complete". Returns the exit code within one second.
int complete(std::span<const char* const> arguments);

}  // namespace tools::lockctl
