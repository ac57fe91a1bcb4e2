// The file `record.id`, which proves that a record of format 1 is not a copy [safety rule 41].
#pragma once

#include <string>

#include "base/result.h"
#include "lockd/record/record.h"

namespace lockd {

// An inode alone proves nothing: a restored file often gets the number of the deleted one.
base::Result<bool, std::string> proves(const std::string& path, const StoreId& store);

// Returns true if the proof was written durably.
bool write_proof(const std::string& folder, const std::string& path, const StoreId& store);

}  // namespace lockd
