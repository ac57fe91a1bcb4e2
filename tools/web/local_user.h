// Which user of this machine has opened a TCP connection, and what that user may do.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace tools::web {

// Asks the kernel who owns the other end of this connection. There is no answer if that end is on
// another machine, in another network namespace, or closed.
std::optional<uid_t> user_at_other_end(int socket);

// Whether the modes of the socket and of its folders let this user connect to it.
bool may_connect(uid_t user, const std::string& socket);

}  // namespace tools::web
