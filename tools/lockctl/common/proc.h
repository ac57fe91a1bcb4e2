// What /proc says about a process.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

namespace tools::lockctl {

// Returns the beginning of a file in /proc/PID, or an empty string.
std::string read_of(pid_t pid, const char* file);

// Describes a process for messages: its pid and, in brackets, its command.
std::string described(pid_t pid);

// The same for a list, which omits `unnamed` further processes.
std::string described(std::span<const pid_t> pids, std::size_t unnamed);

// Closes all other descriptors of this process. Before Linux 5.9, this needs /proc.
void close_all_except(std::vector<int> kept);

}  // namespace tools::lockctl
