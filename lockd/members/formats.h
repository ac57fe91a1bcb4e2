// The cluster formats by name, for code that reads and writes bytes whose layout depends on the
// format. Which behaviour needs which format is in base/features.h.
#pragma once

#include "base/features.h"

namespace lockd {

using base::Feature;
using base::Format;
using base::kNewestFormat;
using base::kOldestFormat;
namespace feature = base::feature;

constexpr Format kFormatOfLists = 1;
constexpr Format kFormatOfSets = feature::member_sets.format;
constexpr Format kFormatOfShares = feature::shares.format;
constexpr Format kFormatOfRights = feature::rights.format;
constexpr Format kFormatOfSlots = feature::semaphores.format;

// The highest format to which lockd raises a cluster. It stays below kNewestFormat while a new
// format is unfinished and only tests use it.
constexpr Format kReleasedFormat = 14;

}  // namespace lockd
