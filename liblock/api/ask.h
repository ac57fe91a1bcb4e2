// Sends one query to the daemon for a C function, and checks which queries the daemon supports.
#pragma once

#include <liblock/lock.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>
#include <variant>

#include "liblock/api/error.h"
#include "liblock/api/handle.h"

namespace liblock {

// Passes the reply to `take` if it has the expected type. Otherwise lock_advice() has the reason,
// if one is known.
template <typename Answer, typename Take>
int ask(lock_client* client, const protocol::Request& question, Take take,
        Client::Timeout timeout = {}) {
  const auto answer = client->client.query(question, timeout);
  if (!answer) return answer.error();
  if (const auto* refused = std::get_if<protocol::Refused>(&*answer)) {
    return client->client.refuse(error_of_refusal(refused->error), refused->advice);
  }
  const auto* expected = std::get_if<Answer>(&*answer);
  if (expected == nullptr) return LOCK_ERROR_PROTOCOL;
  if constexpr (requires { expected->refusal; }) {
    if (!expected->refusal.empty()) {
      return client->client.refuse(LOCK_ERROR_PERMISSION, expected->refusal);
    }
  }
  return take(*expected);
}

enum class Since : std::size_t { members, shares, meters };

inline bool is_before(const protocol::Status& status, Since since) {
  constexpr std::array<std::string_view, 3> kBefore = {"0.1.0", "0.2.0", "0.3.0"};
  const auto last = kBefore.begin() + static_cast<std::size_t>(since) + 1;
  return std::find(kBefore.begin(), last, status.daemon) != last;
}

// Returns an enum lock_error, which is VERSION if the daemon is too old.
inline int check_daemon(lock_client* client, Since since) {
  using protocol::Status;
  const auto judge = [&](const Status& status) {
    return is_before(status, since) ? int{LOCK_ERROR_VERSION} : 0;
  };
  return ask<Status>(client, protocol::StatusQuery{}, judge);
}

}  // namespace liblock
