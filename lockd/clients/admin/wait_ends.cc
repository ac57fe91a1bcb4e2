#include "lockd/clients/admin/wait_ends.h"

#include <optional>
#include <string>

namespace lockd {

namespace protocol = liblock::protocol;
using protocol::ChangeOutcome;

namespace {

// Returns why the program of this session seems to be running, or an empty string.
std::string sign_of_life(Instant now, const Replica& replica, const Session& session) {
  if (session.attached()) return "the holder is connected to its daemon, so it has not stopped";
  // A client renews after a third of its lease.
  const std::optional<base::Duration> left = replica.wait_left(now, session.id);
  if (session.kind() == SessionKind::http && left > replica.table()->lease_of(session) / 2)
    return "the HTTP client has renewed within the last half of its lease, so it may be running";
  return "";
}

}  // namespace

protocol::ChangeAnswer end_wait(Instant now, Replica& replica,
                                const protocol::EndColdStart& request) {
  if (!replica.end_cold_start(now, request.ring)) {
    return {request.query, ChangeOutcome::refused, 0,
            "the cluster has changed since its wait was shown; run the command again"};
  }
  return {request.query, ChangeOutcome::done, 0,
          "the wait after a cold start was ended, because all earlier holders were declared "
          "stopped"};
}

protocol::ChangeAnswer end_wait(Instant now, Replica& replica,
                                const protocol::EndSessionWait& request) {
  const auto say = [&](ChangeOutcome outcome, const std::string& text) {
    return protocol::ChangeAnswer{request.query, outcome, 0, text};
  };
  const State* table = replica.table();
  if (table == nullptr) return say(ChangeOutcome::under_way, "this node has no quorum");
  const Session* session = table->find(request.session);
  if (session == nullptr) return say(ChangeOutcome::possible, "the session has ended");
  if (const std::string sign = sign_of_life(now, replica, *session); !sign.empty())
    return say(ChangeOutcome::refused, sign);
  const std::optional<Mark> mark = session->mark();
  if (!mark || request.only_try) return say(ChangeOutcome::possible, "the holder is not connected");
  // A revoked session cannot resume or renew, so the mark is the one that was checked.
  if (!session->lease_state.revoked || session->kind() == SessionKind::failure)
    return say(ChangeOutcome::refused, "the session has not been revoked; revoke its lock first");
  if (!replica.submit(now, Expire{*mark}))
    return say(ChangeOutcome::under_way, "this node is busy");
  return say(ChangeOutcome::done, "the lease of session " +
                                      std::to_string(base::value(request.session)) +
                                      " was ended, because its program was declared stopped");
}

}  // namespace lockd
