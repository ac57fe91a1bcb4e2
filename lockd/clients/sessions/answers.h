// Sends replies to sessions, with the time for which the client may rely on its locks. Outcomes are
// reported only while this node's lease is valid [safety rules 3, 47].
#pragma once

#include <optional>
#include <string_view>

#include "lockd/clients/connections/connections.h"
#include "lockd/clients/recovery/notes.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/replica/replica.h"

namespace lockd {

// The answer of the client protocol for a status of the table.
liblock::protocol::Answer answer_to(Status status, bool to_cancel);

class Answers {
 public:
  Answers(const SessionsConfig& config, base::NodeId node, Replica& replica,
          Connections& connections, Notes& notes, SessionsStatistics& statistics)
      : config_(config),
        node_(node),
        replica_(replica),
        connections_(connections),
        notes_(notes),
        statistics_(statistics) {}

  // Whether session state may be reported. This needs an active primary component, its table, and
  // enough lease time.
  bool may_tell(Instant now) const;

  // Returns the remaining lease time, and records it in the slot as promised.
  liblock::protocol::LeaseNote note(Instant now, SessionSlot& slot);

  void answer(Instant now, SessionSlot& slot, const Reply& outcome,
              liblock::protocol::Answer answer, std::string_view advice = {});
  void answer(Instant now, SessionSlot& slot, RequestId request,
              liblock::protocol::Answer answer_) {
    answer(now, slot, Reply{request, {}, {}, {}}, answer_);
  }

  // How long the session's locks stay blocked after its deadline. The drift grows with the lease.
  base::Duration margin_of(const SessionSlot& slot) const;

  // Sends the Welcome that is due.
  void welcome(Instant now, SessionSlot& slot);

  // Sends a notification. A disconnected client is notified when it reconnects.
  void tell(Instant now, const SessionSlot& slot, const liblock::protocol::Response& news);

  // Reports whether there is a quorum, and until when the session's locks are valid.
  void tell_state(Instant now, ConnectionId id);

  // The same for all sessions, of which each call of the second function visits a limited number.
  void begin_telling_states() { next_told_ = ConnectionId{}; }
  void continue_telling_states(Instant now);
  bool is_telling_states() const { return next_told_.has_value(); }

 private:
  liblock::protocol::LeaseNote promise(Instant now, SessionSlot& slot);
  base::Duration promise_during_load(Instant now, SessionSlot& slot);
  base::Duration extension_of(Instant now, const SessionSlot& slot) const;
  bool has_ended(const SessionSlot& slot) const;

  const SessionsConfig& config_;
  base::NodeId node_;
  Replica& replica_;
  Connections& connections_;
  Notes& notes_;
  SessionsStatistics& statistics_;
  std::optional<ConnectionId> next_told_;
};

}  // namespace lockd
