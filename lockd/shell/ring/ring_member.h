// Creates this node's ring member from the daemon's configuration.
#pragma once

#include <uv.h>

#include <memory>
#include <string>

#include "base/result.h"
#include "evs/net/keyring.h"
#include "evs/net/member.h"
#include "lockd/members/address_book.h"
#include "lockd/members/member_set.h"
#include "lockd/shell/config.h"
#include "lockd/shell/ring/ring_addresses.h"

namespace lockd {

// Binds this node's addresses. The addresses in `set`, which may be null, take precedence over the
// file, even while this node is outside the ring. `addresses` and `listener` must outlive the
// member.
base::Result<std::unique_ptr<evs::net::Member>, std::string> create_ring_member(
    uv_loop_t& loop, const Config& config, evs::net::Keyring keys, const MemberSetPtr& set,
    RingAddresses& addresses, evs::net::Member::Listener& listener);

AddressBook::Addresses addresses_in(const Config& config);

evs::net::ClusterId cluster_of(const Config& config);

}  // namespace lockd
