#include "lockd/members/ancestry.h"

#include <algorithm>

namespace lockd {

namespace {

constexpr std::uint32_t kAncestryMagic = 0x414b4c52;  // "RLKA"

}  // namespace

void Ancestry::add(const ClusterId& cluster) {
  if (std::ranges::count(clusters, cluster) != 0) return;
  if (clusters.size() == kClustersMax) clusters.erase(clusters.begin() + 1);
  clusters.push_back(cluster);
}

void Ancestry::add(const AddressBook::Addresses& nodes) {
  for (const auto& [node, of_node] : nodes) {
    for (std::size_t link = 0; link < of_node.size(); ++link) {
      const Address address{static_cast<std::uint8_t>(link), of_node[link]};
      std::erase(addresses, address);
      if (addresses.size() == kAddressesMax) addresses.erase(addresses.begin());
      addresses.push_back(address);
    }
  }
}

base::Buffer encode(const Ancestry& ancestry) {
  base::Buffer bytes;
  base::ByteWriter out(bytes);
  out.u32(kAncestryMagic);
  out.u8(static_cast<std::uint8_t>(ancestry.clusters.size()));
  for (const ClusterId& cluster : ancestry.clusters) {
    for (const std::uint8_t byte : cluster) out.u8(byte);
  }
  out.u8(static_cast<std::uint8_t>(ancestry.addresses.size()));
  for (const Ancestry::Address& address : ancestry.addresses) {
    out.u8(address.link);
    out.bytes16(base::bytes_of(address.text));
  }
  return bytes;
}

std::optional<Ancestry> decode_ancestry(base::Bytes bytes) {
  base::ByteReader in(bytes);
  if (in.u32() != kAncestryMagic) return std::nullopt;
  Ancestry ancestry;
  ancestry.clusters.resize(in.count8(Ancestry::kClustersMax));
  for (ClusterId& cluster : ancestry.clusters) {
    for (std::uint8_t& byte : cluster) byte = in.u8();
  }
  ancestry.addresses.resize(in.count8(Ancestry::kAddressesMax));
  for (Ancestry::Address& address : ancestry.addresses) {
    address.link = static_cast<std::uint8_t>(in.count8(kMemberAddressesMax - 1));
    address.text = in.text16(kMemberAddressBytesMax);
  }
  if (!in.finish()) return std::nullopt;
  return ancestry;
}

}  // namespace lockd
