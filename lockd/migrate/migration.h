// Decides whether a voting record is too old for this version, and converts it [safety rule 142].
// lockd/shell/disk/record_migration.h applies this to the files of a state directory.
#pragma once

#include "base/features.h"
#include "lockd/record/record.h"

namespace lockd {

// Whether the record names no epoch, attempt or member set, like one that `lockd init` has written.
bool is_unused(const Record& record);

// The oldest cluster format among the record's epochs. An unused record fits every format, so its
// result is base::kNewestFormat.
base::Format oldest_format_in(const Record& record);

inline bool needs_migration(const Record& record) {
  return oldest_format_in(record) < base::kOldestFormat;
}

// Whether the migration makes this record unused, so that all listed nodes found the cluster again.
bool founds_again(const Record& record);

// Returns the record for base::kOldestFormat, with the next generation. It gets the random id
// `new_store` if it founds again. A record that needs no migration is returned unchanged.
Record migrated(Record record, const StoreId& new_store);

}  // namespace lockd
