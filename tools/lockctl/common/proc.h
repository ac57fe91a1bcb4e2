// What /proc says about a process.
#pragma once

#include <sys/types.h>

#include <string>

namespace tools::lockctl {

// Returns the beginning of a file in /proc/PID, or an empty string.
std::string read_of(pid_t pid, const char* file);

// Describes a process for messages: its pid and, in brackets, its command.
std::string described(pid_t pid);

}  // namespace tools::lockctl
