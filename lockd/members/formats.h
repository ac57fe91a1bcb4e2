// The names from base/features.h with which the daemon speaks of cluster formats.
#pragma once

#include "base/features.h"

namespace lockd {

using base::Feature;
using base::Format;
using base::kNewestFormat;
using base::kOldestFormat;

}  // namespace lockd
