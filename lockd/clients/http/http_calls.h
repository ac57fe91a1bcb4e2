// Serves the calls that gateways make on HTTP sessions: it orders their commands, and answers them
// from the table. It keeps nothing about a session between calls, so any daemon can take the next
// one [safety rules 95 to 99].
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "lockd/clients/access/permissions.h"
#include "lockd/clients/connections/connections.h"
#include "lockd/clients/sessions/answers.h"
#include "lockd/clients/sessions/outbox.h"

namespace lockd {

class HttpCalls {
 public:
  // Renewals that arrive within this time after a RENEW share the next one.
  static constexpr base::Duration kRenewalInterval = std::chrono::milliseconds(50);

  // A call beyond these limits is refused. The connections share the first one.
  static constexpr std::size_t kCallsMax = 262'144;
  static constexpr std::size_t kRenewalsPerConnectionMax = 8192;
  static constexpr std::size_t kPollsPerSessionMax = 256;
  static constexpr std::size_t kQueuedCommandsMax = 16'384;

  // All references must outlive this object.
  HttpCalls(const SessionsConfig& config, Replica& replica, const Permissions& permissions,
            Outbox& outbox, Connections& connections, const Answers& answers,
            SessionsStatistics& statistics, std::function<Secret()> draw_secret);

  void on(Instant now, ConnectionId id, const liblock::protocol::HttpOpen& open);
  void on(Instant now, ConnectionId id, const liblock::protocol::HttpRenew& renew);
  void on(Instant now, ConnectionId id, const liblock::protocol::HttpClose& close);
  void on(Instant now, ConnectionId id, const liblock::protocol::HttpOperate& operate);
  void on(Instant now, ConnectionId id, const liblock::protocol::HttpPoll& poll);
  void on(Instant now, ConnectionId id, const liblock::protocol::HttpCancel& cancel);

  void on(Instant now, const HttpApplied& applied);

  // The table may be another one, so every call that waits for a change has to look again.
  void review();

  // Sends the answers that are ready. Call it after reporting the replica's effects.
  void advance(Instant now);

  // Forgets the calls of closed connections.
  void sweep();

  void handle_timeout(Instant now);
  std::optional<base::Duration> next_timeout() const;

 private:
  using Answer = liblock::protocol::HttpAnswer;
  using Message = std::variant<liblock::protocol::HttpOpen, liblock::protocol::HttpRenew,
                               liblock::protocol::HttpClose, liblock::protocol::HttpOperate,
                               liblock::protocol::HttpPoll>;

  struct Outcome {
    std::optional<Status> status;  // It is empty until the command is applied.
    std::string denial;
  };

  // The commands of a call have consecutive tickets, and the first one identifies the call.
  struct Call {
    HttpTicket ticket{};
    ConnectionId connection{};
    std::uint64_t number = 0;
    HttpCredentials credentials;
    Message message;
    std::vector<Outcome> outcomes;
    std::size_t unapplied = 0;

    bool is_renewal() const {
      return std::holds_alternative<liblock::protocol::HttpRenew>(message);
    }
  };

  struct Gateway {
    std::map<std::uint64_t, HttpTicket> calls;
    std::size_t commands = 0;
    std::size_t renewals = 0;
  };

  // Returns null if the call was refused.
  Call* admit(Instant now, ConnectionId id, Message message, const HttpSessionKey& key,
              std::size_t commands);
  std::optional<Answer> refusal(Instant now, const Call& call, const Gateway& gateway) const;
  bool may_read_table(Instant now) const;
  void submit_renewals(Instant now);

  // These return nothing if the call has to wait for a change of its session.
  std::optional<Answer> answer_to(const Call& call) const;
  std::optional<Answer> answer_to(const Call& call, const liblock::protocol::HttpOpen& open) const;
  std::optional<Answer> answer_to(const Call& call, const liblock::protocol::HttpRenew&) const;
  std::optional<Answer> answer_to(const Call& call, const liblock::protocol::HttpClose&) const;
  std::optional<Answer> answer_to(const Call& call,
                                  const liblock::protocol::HttpOperate& operate) const;
  std::optional<Answer> answer_to(const Call& call, const liblock::protocol::HttpPoll& poll) const;
  Answer gone(const Call& call) const;
  bool is_certainly_gone(const HttpCredentials& credentials) const;

  void finish(Instant now, const Call& call, Answer answer);
  void forget(HttpTicket ticket);

  const SessionsConfig& config_;
  Replica& replica_;
  Permissions permissions_;
  Outbox& outbox_;
  Connections& connections_;
  const Answers& answers_;
  SessionsStatistics& statistics_;
  std::function<Secret()> draw_secret_;

  bool has_read_table_ = false;  // Calls are refused until a table could be reported once.

  std::uint64_t next_ticket_ = 1;
  std::map<HttpTicket, Call> calls_;
  std::map<ConnectionId, Gateway> gateways_;
  std::set<HttpTicket> due_;
  std::map<SessionId, std::set<HttpTicket>> waiting_;
  RenewHttp collected_;
  base::Duration next_renewal_{};
};

}  // namespace lockd
