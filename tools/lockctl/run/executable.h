// Predicts whether a command can be executed, for a caller that must act before it starts.
#pragma once

#include <string>

namespace tools::lockctl {

// Returns the errno with which execvp(3) would fail because the program or its script interpreter
// is missing or not executable. Returns 0 otherwise, although the start can still fail.
int predict_exec_error(const std::string& program);

}  // namespace tools::lockctl
