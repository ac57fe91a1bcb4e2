// Repairs what failed processes have left on the disk. Their retained locks keep all others away
// from the affected journals and blocks, so nobody else has to pause.
#pragma once

#include "volume.h"

namespace journal_recovery {

// Throws an error with the remedy unless the lockspace retains the locks of failed processes.
void require_retention(Volume& volume);

// Repairs each failure that is ready, unless another process is faster. Returns false if there were
// no failures.
bool recover_failures(Volume& volume);

}  // namespace journal_recovery
