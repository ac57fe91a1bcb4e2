// Identifies the local user behind a TCP connection, and checks that user's permissions.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace lockd::web {

// Asks the kernel who owns the other end of this connection. There is no answer if that end is on
// another machine, in another network namespace, or closed.
std::optional<uid_t> user_at_other_end(int socket);

// Whether the permissions of the socket and its parent directories allow this user to connect.
bool may_connect(uid_t user, const std::string& socket);

}  // namespace lockd::web
