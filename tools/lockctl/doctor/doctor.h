// `lockctl doctor`: collects facts from the local daemon and, through tunnels, from every member.
#pragma once

#include <string>

#include "tools/lockctl/doctor/diagnosis.h"

namespace tools::lockctl {

// It changes nothing. A daemon that does not answer is a finding, not a failure.
Diagnosis check_cluster(const std::string& socket);

}  // namespace tools::lockctl
