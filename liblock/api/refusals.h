// The explanations that lock_advice() gives for requests that the library itself refuses.
#pragma once

#include <cstddef>
#include <string>

#include "liblock/client/client_machine.h"

namespace liblock {

std::string why_invalid(const LockRequest& request);
std::string why_invalid(const AllRequest& request);
std::string why_invalid(const Grant& grant, const LockConversion& conversion);
std::string why_invalid_count(std::size_t locks);
std::string why_full();

}  // namespace liblock
