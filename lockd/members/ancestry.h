// What a survivor remembers in order to find related clusters: the uuids that it has had, and the
// addresses of their members [safety rule 83].
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "lockd/members/address_book.h"

namespace lockd {

struct Ancestry {
  // Beyond these limits the oldest entries are dropped, except for the original uuid.
  static constexpr std::size_t kClustersMax = 8;
  static constexpr std::size_t kAddressesMax = 128;

  struct Address {
    std::uint8_t link = 0;
    std::string text;

    friend bool operator==(const Address&, const Address&) = default;
  };

  void add(const ClusterId& cluster);
  void add(const AddressBook::Addresses& nodes);

  std::vector<ClusterId> clusters;  // The node's current uuid is among them.
  std::vector<Address> addresses;
};

base::Buffer encode(const Ancestry& ancestry);
std::optional<Ancestry> decode_ancestry(base::Bytes bytes);

}  // namespace lockd
