// The state that the parts of a client machine share: the time of the current input, the requests
// to the daemon, and the events for the program. Each has a single queue, because order matters.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "base/time.h"
#include "liblock/client/client_config.h"
#include "liblock/client/event_queue.h"
#include "liblock/client/holder_notes.h"
#include "liblock/client/requests.h"

namespace liblock {

using base::Instant;

struct Common {
  explicit Common(ClientConfig of) : config(std::move(of)), requests(config.last_request) {}

  const ClientConfig config;
  Instant now;            // Of the current or last input.
  bool disabled = false;  // This is permanent. See Disabled.
  bool closing = false;
  Requests requests;
  EventQueue events;
  HolderNotes notes;

  // Whether the machine should try to send at the end of the current input.
  bool to_send = false;

  bool over() const { return disabled || closing; }

  void tell(Event event) { events.push(std::move(event)); }

  // Completes an operation that has been answered.
  void done(RequestId operation, bool reported, std::optional<Failure> failure,
            const std::string& advice) {
    requests.resolve(operation);
    if (reported) tell(Done{operation, failure, advice});
  }
};

}  // namespace liblock
