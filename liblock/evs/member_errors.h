// Translates the failures of a member's connection into error codes with advice.
#pragma once

#include <string>

#include "liblock/evs/member_connection.h"
#include "liblock/evs/member_driver.h"

namespace liblock {

MemberError member_error(const group::ConnectionEnd& end);
MemberError connect_error(int error_number, const std::string& path);
MemberError resource_error();

}  // namespace liblock
