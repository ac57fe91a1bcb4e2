// Changes the name and the command line that ps and pkill see for this process.
#pragma once

#include <sys/prctl.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <sstream>
#include <string>

namespace tools::lockctl {

// This overwrites argv, and cuts the title to its length.
inline void set_process_title(const std::string& title) {
  prctl(PR_SET_NAME, title.c_str());
  std::ostringstream read;
  read << std::ifstream("/proc/self/cmdline").rdbuf();
  const std::string arguments = read.str();
  // The two differ if a loader or an emulator has started the program.
  if (!arguments.starts_with(std::string(program_invocation_name) + '\0')) return;
  std::fill_n(program_invocation_name, arguments.size(), '\0');
  title.copy(program_invocation_name, arguments.size() - 1);
}

}  // namespace tools::lockctl
