// The cluster key of a cluster that starts from corosync's files.
#pragma once

#include <string>
#include <string_view>

namespace lockd {

// Returns base::kSecretBytes bytes. Every version must derive the same key from the same authkey.
std::string key_from_authkey(std::string_view authkey);

}  // namespace lockd
