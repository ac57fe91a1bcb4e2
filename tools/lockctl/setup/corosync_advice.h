// The advice that `lockctl import` gives for the corosync.conf settings that it does not import.
#pragma once

#include <string_view>

namespace tools::lockctl {

// The text is empty if nothing is lost. `key` is a full name, such as "totem.token".
const char* advice_on(std::string_view key);

}  // namespace tools::lockctl
