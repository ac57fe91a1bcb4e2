#include "lockd/state/lease_terms.h"

#include "dlm/slots.h"
#include "liblock/protocol/messages.h"
#include "lockd/state/image.h"

namespace lockd {

base::Duration read_lease(base::ByteReader& in) {
  const std::uint64_t count = in.u64();
  if (count <= image::kLongestLeaseMax) return base::Duration(static_cast<std::int64_t>(count));
  in.fail();
  return base::Duration::zero();
}

void write_lease(base::ByteWriter& out, base::Duration lease) {
  out.u64(static_cast<std::uint64_t>(lease.count()));
}

base::Duration LeaseTerms::lease_of(base::NodeId node) const {
  const auto found = node_leases.find(node);
  return found == node_leases.end() ? limit : found->second;
}

std::uint64_t LeaseTerms::digest() const {
  auto digest = static_cast<std::uint64_t>(limit.count());
  for (const auto& [node, lease] : node_leases) {
    digest = dlm::mix(digest, base::value(node));
    digest = dlm::mix(digest, static_cast<std::uint64_t>(lease.count()));
  }
  return digest;
}

void LeaseTerms::serialize(base::ByteWriter& out) const {
  write_lease(out, limit);
  out.u8(static_cast<std::uint8_t>(node_leases.size()));
  for (const auto& [node, lease] : node_leases) {
    out.node(node);
    write_lease(out, lease);
  }
}

LeaseTerms LeaseTerms::deserialize(base::ByteReader& in) {
  LeaseTerms terms;
  terms.limit = read_lease(in);
  for (auto left = in.count8(liblock::protocol::kMembersMax); left > 0 && !in.failed(); --left) {
    const base::NodeId node = in.node();
    const base::Duration lease = read_lease(in);
    const bool sorted = terms.node_leases.empty() || terms.node_leases.rbegin()->first < node;
    if (!sorted || lease > terms.limit) in.fail();
    terms.node_leases.emplace(node, lease);
  }
  return terms;
}

}  // namespace lockd
