// Tells the cluster what only this daemon knows: where its clients run, and which of its failed
// holders have stopped [safety rules 129, 133, 134].
#pragma once

#include <cstdint>
#include <optional>

#include "lockd/clients/admin/member_requests.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/recovery/notes.h"

namespace lockd {

class Vouching {
 public:
  Vouching(const SessionsConfig& config, base::Processor self, Replica& replica,
           MemberRequests& members, Outbox& outbox, Slots& slots, Connections& connections,
           Notes& notes)
      : config_(config),
        self_(self),
        replica_(replica),
        members_(members),
        outbox_(outbox),
        slots_(slots),
        connections_(connections),
        notes_(notes) {}

  // Call this before the session's requests are submitted.
  void report_if_forwarded(Instant now, const SessionSlot& slot);

  // Does the periodic work if it is due. `is_serving` says that the table is current and final.
  void advance(Instant now, bool is_serving);
  std::optional<base::Duration> next_timeout() const { return due_; }

 private:
  bool has_work(const State& table) const;
  bool locate_sessions(Instant now, const State& table);
  bool vouch(Instant now, const State& table);

  const SessionsConfig& config_;
  const base::Processor self_;
  Replica& replica_;
  MemberRequests& members_;
  Outbox& outbox_;
  Slots& slots_;
  Connections& connections_;
  Notes& notes_;
  std::optional<base::Duration> due_;
  std::optional<std::uint64_t> last_command_;
  SessionId last_located_{};
  bool has_found_unlocated_ = false;  // It covers the current pass over the sessions.
  bool has_located_all_ = false;
  SessionId last_failure_{};
};

}  // namespace lockd
