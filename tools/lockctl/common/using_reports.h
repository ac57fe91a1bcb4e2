// Nearly every command fails, asks or prints through liblock/reports/, so lockctl uses the names of
// that library without qualification.
#pragma once

#include "liblock/reports/failure.h"

namespace tools::lockctl {

using namespace liblock::reports;

}  // namespace tools::lockctl
