// The leases that sessions can get in one epoch, as its ACTIVATE states them [safety rule 87].
#pragma once

#include <cstdint>
#include <map>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"

namespace lockd {

struct LeaseTerms {
  base::Duration limit{0};  // The largest lease_max_ms in the ring.
  std::map<base::NodeId, base::Duration> node_leases;

  // A node outside the ring gets the limit, which errs on the safe side.
  base::Duration lease_of(base::NodeId node) const;

  std::uint64_t digest() const;
  void serialize(base::ByteWriter& out) const;

  // Marks the reader as failed if the bytes are invalid.
  static LeaseTerms deserialize(base::ByteReader& in);

  friend bool operator==(const LeaseTerms&, const LeaseTerms&) = default;
};

// Reads a lease of at most a day. It marks the reader as failed for a longer one.
base::Duration read_lease(base::ByteReader& in);
void write_lease(base::ByteWriter& out, base::Duration lease);

}  // namespace lockd
