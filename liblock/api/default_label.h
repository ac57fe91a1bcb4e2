// The label of a holder that has not chosen one. Other machines and HTTP callers can read a label,
// and arguments may contain passwords, so it has only the names of a program and its script.
#pragma once

#include <span>
#include <string>

namespace liblock {

// The words of a command line. Relative paths in it refer to the directory `base`.
std::string default_label(std::span<const std::string> command, const std::string& base = ".");

// The same for the calling process.
std::string default_label();

}  // namespace liblock
