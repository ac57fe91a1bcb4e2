// Sends one query to the daemon for a C function.
#pragma once

#include <liblock/lock.h>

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
  const auto* expected = std::get_if<Answer>(&*answer);
  if (expected == nullptr) return LOCK_ERROR_PROTOCOL;
  if constexpr (requires { expected->refusal; }) {
    if (!expected->refusal.empty()) {
      return client->client.refuse(LOCK_ERROR_PERMISSION, expected->refusal);
    }
  }
  return take(*expected);
}

}  // namespace liblock
