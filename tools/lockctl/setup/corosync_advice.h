// What `lockctl import` says about the settings of corosync.conf that Ringlock does not take over.
#pragma once

#include <string_view>

namespace tools::lockctl {

// The text is empty if nothing is lost. `key` is a full name, such as "totem.token".
const char* advice_on(std::string_view key);

}  // namespace tools::lockctl
