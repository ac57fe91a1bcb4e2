#include "liblock/client/client_machine.h"

#include <algorithm>
#include <type_traits>
#include <variant>
#include <vector>

#include "base/fixed_phrases.h"
#include "base/mutant.h"
#include "base/slew.h"
#include "liblock/protocol/old_daemon.h"

namespace liblock {
namespace {

template <typename Asked>
protocol::Request message_of(const protocol::AskedHeader& header, const Asked& command) {
  return protocol::Asked<typename Asked::What>{header, command};
}

protocol::Request message_of(const protocol::AskedHeader& header, const BarrierCommand& command) {
  return std::visit(
      [&]<typename What>(const What& what) -> protocol::Request {
        return protocol::Asked<What>{header, what};
      },
      command.what);
}

// For a command that ends in Done and is not repeated in a new session, this says whether the
// program waits for that event. For other commands it is empty.
std::optional<bool> awaits_done(const Command& command) {
  if (const auto* drop = std::get_if<DropOrphansCommand>(&command)) return drop->reported;
  if (const auto* keep = std::get_if<KeepCommand>(&command)) return keep->reported;
  if (const auto* leave = std::get_if<LeaveCommand>(&command)) return leave->reported;
  if (const auto* change = std::get_if<PermissionsCommand>(&command)) return change->reported;
  if (const auto* revoke = std::get_if<RevokeCommand>(&command)) return revoke->reported;
  if (const auto* step = std::get_if<RecoverCommand>(&command)) return step->reported;
  if (const auto* fenced = std::get_if<ConfirmFencingCommand>(&command)) return fenced->reported;
  return std::nullopt;
}

// What a watch tells, again and again.
template <typename Message>
constexpr bool kIsNews =
    std::is_same_v<Message, protocol::WatchGap> || std::is_same_v<Message, protocol::LockWatched> ||
    std::is_same_v<Message, protocol::DeadlockWatched> ||
    std::is_same_v<Message, protocol::SessionWatched> ||
    std::is_same_v<Message, protocol::LockspaceWatched> ||
    std::is_same_v<Message, protocol::ConfigurationWatched> ||
    std::is_same_v<Message, protocol::QuorumWatched>;

// What only an EVS instance may be told.
template <typename Message>
constexpr bool kIsOfInstances =
    std::is_same_v<Message, protocol::EvsWelcome> || std::is_same_v<Message, protocol::EvsDone> ||
    std::is_same_v<Message, protocol::EvsCredit> ||
    std::is_same_v<Message, protocol::EvsDelivery> ||
    std::is_same_v<Message, protocol::EvsConfiguration> ||
    std::is_same_v<Message, protocol::EvsDenied> || std::is_same_v<Message, protocol::EvsView> ||
    std::is_same_v<Message, protocol::EvsSettled> || std::is_same_v<Message, protocol::EvsQuorum> ||
    std::is_same_v<Message, protocol::GroupView> ||
    std::is_same_v<Message, protocol::GroupChange> ||
    std::is_same_v<Message, protocol::GroupDelivery> ||
    std::is_same_v<Message, protocol::GroupReceipt> ||
    std::is_same_v<Message, protocol::GrantVerdict> ||
    std::is_same_v<Message, protocol::VoteState> || std::is_same_v<Message, protocol::KeyChanged>;

}  // namespace

ClientMachine::ClientMachine(ClientConfig config)
    : common_(std::move(config)),
      connection_(common_),
      session_(common_, connection_),
      grants_(common_),
      conversions_(common_, grants_),
      locks_(common_, session_, grants_, conversions_),
      lent_(common_, session_, grants_, locks_),
      unconfirmed_(session_, connection_, grants_),
      lockspaces_(common_),
      barriers_(common_, connection_, session_),
      questions_(common_, connection_) {}

void ClientMachine::begin(Instant now) {
  common_.now = now;
  session_.end_margin_if_over();
  const std::size_t before = held();
  if (before > 0 && session_.left(now) == Duration::zero()) locks_.lose_grants();
  if (const auto expired = unconfirmed_.take_expired(now); !expired.empty()) locks_.lose(expired);
  if (held() < before) session_.begin_margin();
}

// ---- The connection ----

void ClientMachine::handle_connected(Instant now, std::uint32_t pid) {
  begin(now);
  connection_.begin();
  connection_.state().pid = pid;
  // What was given up is not asked for again: the releases that follow it end it wherever it got.
  Requests& requests = common_.requests;
  for (const RequestId id : requests.ids()) {
    const Caller* caller = requests.caller_of(id);
    if (caller != nullptr && *caller == Caller::released) requests.resolve(id);
  }
  session_.greet();
}

void ClientMachine::handle_disconnected(Instant now) {
  begin(now);
  const bool connected = connection_.end();
  unconfirmed_.on_disconnected();
  lent_.on_disconnected();
  common_.requests.on_disconnected();
  grants_.on_disconnected();
  barriers_.on_disconnected();
  questions_.on_disconnected();
  if (common_.closing && connected) common_.tell(Closed{});
}

void ClientMachine::handle_bytes(Instant now, base::Bytes bytes) {
  begin(now);
  if (!connection_.talking() || common_.closing) return;
  connection_.append(bytes);
  while (const auto response = connection_.next()) {
    std::visit([this](const auto& message) { on(message); }, *response);
  }
  flush();
}

void ClientMachine::handle_timeout(Instant now) {
  begin(now);
  connection_.handle_timeout();
  flush();
}

std::optional<Duration> ClientMachine::next_timeout() const {
  std::optional<Duration> next;
  const auto at = [&next](Duration boot) { next = next ? std::min(*next, boot) : boot; };
  const Duration left = held_for(common_.now).value_or(Duration::zero());
  if (left > Duration::zero()) {
    at(common_.now.boot +
       (MUTANT("client_timer_past_deadline") ? left : base::time_to_next_check(left)));
    if (!in_jeopardy(common_.now)) at(session_.half_over());
  }
  if (connection_.retry_at() && !common_.over()) at(*connection_.retry_at());
  if (const auto keepalive = session_.keepalive_at()) at(*keepalive);
  if (const auto margin = session_.margin_due()) at(*margin);
  return next;
}

// Whatever is due and allowed.
void ClientMachine::flush() {
  if (!open() || common_.closing) return;
  questions_.send_all();
  if (!session_.id()) return;
  session_.send_loss_report(!has_unreleased_loss());
  const bool may_send = ready() && !session_.in_margin();
  while (const auto outgoing = may_send ? common_.requests.send_next() : std::nullopt) {
    const protocol::AskedHeader header{outgoing->id, outgoing->acknowledged, common_.now};
    connection_.send(std::visit([&](const auto& command) { return message_of(header, command); },
                                *outgoing->command));
  }
  if (common_.requests.releases_lost_lock() && !common_.requests.all_sent())
    session_.report_delayed_release();
  session_.keep_alive();
}

// ---- What the daemon says ----

template <typename Message>
void ClientMachine::on(const Message& message) {
  if constexpr (kIsOfInstances<Message> || std::is_same_v<Message, protocol::HttpAnswer>) {
    connection_.protocol_error();
  } else if constexpr (kIsNews<Message>) {
    questions_.on_news(message.query, message);
  } else if constexpr (requires { message.query; }) {
    questions_.on_answer(message.query, message);
  } else if constexpr (requires { session_.on(message); }) {
    session_.on(message);
  } else if constexpr (requires { unconfirmed_.on(message); }) {
    unconfirmed_.on(message);
  } else if constexpr (requires { lent_.on(message); }) {
    lent_.on(message);
  } else if constexpr (requires { grants_.on(message); }) {
    grants_.on(message);
  } else if constexpr (requires { lockspaces_.on(message); }) {
    lockspaces_.on(message);
  } else {
    barriers_.on(message);
  }
}

// The lease of a refused daemon is not taken, so locks that are held end at their last deadline.
void ClientMachine::on(const protocol::Welcome& welcome) {
  if (const auto refused = protocol::refusal_of_old_daemon(welcome.version)) return on(*refused);
  session_.on(welcome);
  if (open()) unconfirmed_.ask();
}

void ClientMachine::on(const protocol::Revoked& revoked) {
  // A program that was stopped or cut off has lost its locks before it reads this.
  std::vector<RequestId> grants = grants_.ids();
  for (const RequestId id : common_.requests.ids()) {
    const auto* release = common_.requests.find<ReleaseCommand>(id);
    if (release != nullptr && grants_.is_lost(release->lock)) grants.push_back(release->lock);
  }
  common_.requests.lost_releases().append_locks_to(grants);
  std::ranges::sort(grants);
  if (!grants.empty()) common_.tell(Revoked{revoked.cause, std::move(grants)});
}

void ClientMachine::on(const protocol::Reply& reply) {
  if (!session_.take_note(reply.note)) return;
  Command* command = common_.requests.find(reply.request);
  if (command == nullptr) return;  // Answered twice, after a retry.
  std::visit(
      [&](auto& asked) {
        if constexpr (requires { locks_.on_outcome(reply, asked); }) {
          locks_.on_outcome(reply, asked);
        } else if constexpr (requires { conversions_.on_outcome(reply, asked); }) {
          conversions_.on_outcome(reply, asked);
        } else if constexpr (requires { lockspaces_.on_outcome(reply, asked); }) {
          lockspaces_.on_outcome(reply, asked);
        } else {
          barriers_.on_outcome(reply, asked);
        }
      },
      *command);
}

void ClientMachine::on(const protocol::Refused& refused) {
  switch (refused.error) {
    case protocol::Refusal::session_lost:
      if (!connection_.state().resuming) return connection_.protocol_error();
      if (refused.advice.starts_with(base::fixed_phrase::kRevoked))
        on(protocol::Revoked{refused.advice});
      lose_session();
      connection_.reset_pause();
      return connection_.hang_up();
    case protocol::Refusal::version:
    case protocol::Refusal::not_permitted:
      return disable(refused.error, refused.advice);
    default:
      // The lease exceeds the cluster's limit.
      if (refused.error == protocol::Refusal::limit && connection_.state().awaits_lease)
        return disable(refused.error, refused.advice);
      common_.tell(Refused{refused.error, refused.advice});
      return connection_.hang_up();
  }
}

void ClientMachine::on(const protocol::Lost& lost) {
  // A daemon that leaves ends the connection, not the session: the deadline stands.
  if (lost.reason != protocol::LostReason::shutdown) lose_session();
  connection_.hang_up();
}

// ---- What the program hears and asks ----

std::optional<Event> ClientMachine::poll_event() {
  if (common_.events.empty()) tell_jeopardy();
  if (common_.events.empty()) return std::nullopt;
  return common_.events.pop();
}

void ClientMachine::tell_jeopardy() {
  const bool jeopardy = in_jeopardy(common_.now);
  if (std::exchange(jeopardy_told_, jeopardy) == jeopardy) return;
  if (jeopardy) {
    common_.tell(JeopardyBegan{});
  } else if (held() > 0) {
    common_.tell(JeopardyEnded{});
  }
}

std::optional<Granted> ClientMachine::take_lent(Instant now, const LockRequest& request,
                                                const std::function<Instant()>& read_clocks) {
  return call(now, [&] {
    auto granted = lent_.take(request, read_clocks);
    // The clocks may have been read again, and no time-out is set for a deadline in the past.
    if (!MUTANT("loss_during_call_unreported")) begin(common_.now);
    return granted;
  });
}

void ClientMachine::begin_call(Instant now) {
  begin(now);
  session_.calls().begin(now);
}

void ClientMachine::report_loss(Instant now) {
  call(now, [&] {
    session_.report_loss(grants_.ids());
    grants_.give_up_all();
  });
}

bool ClientMachine::take_note(const base::NoteName& name) {
  if (common_.closing || session_.id() != name.session) return false;
  common_.notes.add(name);
  return true;
}

bool ClientMachine::has_unreleased_loss() const {
  return grants_.any_given_up() || common_.requests.releases_lost_lock();
}

Duration ClientMachine::valid_for(Instant now, RequestId acquire) const {
  if (grant(acquire) == nullptr) return Duration::zero();
  return std::min(
      {session_.left(now), session_.calls().longest_promise(), unconfirmed_.left(now, acquire)});
}

std::optional<Duration> ClientMachine::held_for(Instant now) const {
  if (held() == 0) return std::nullopt;
  return std::min(session_.left(now), unconfirmed_.least_left(now));
}

bool ClientMachine::in_jeopardy(Instant now) const {
  return held() > 0 &&
         (session_.in_jeopardy(now) || unconfirmed_.least_left(now) != Duration::max());
}

bool ClientMachine::relied_on() const {
  return held() > 0 || barriers_.inside() || lockspaces_.joined() || !common_.requests.empty();
}

void ClientMachine::forget_operation(Instant now, RequestId operation) {
  call(now, [&] {
    Command* command = common_.requests.find(operation);
    if (command == nullptr) return;
    if (auto* arrive = std::get_if<BarrierArriveCommand>(command)) {
      arrive->caller = Caller::gone;
      if (!MUTANT("barriers_forgotten_not_withdrawn")) (void)barriers_.withdraw(operation);
    } else if (auto* leave = std::get_if<BarrierLeaveCommand>(command)) {
      leave->caller = Caller::gone;
    } else if (auto* convert = std::get_if<ConvertCommand>(command)) {
      convert->reported = false;
      (void)locks_.cancel(convert->lock);
    } else {
      std::visit(
          [](auto& other) {
            if constexpr (requires { other.reported; }) other.reported = false;
          },
          *command);
    }
  });
}

// ---- How it ends ----

// What waits is asked for again in the next session, behind the joins. The rest has no meaning
// there.
void ClientMachine::lose_session() {
  locks_.lose_grants();
  locks_.on_session_lost();
  end_commands_of_session(Failure::lost);
  common_.requests.on_new_session();
  lockspaces_.on_new_session();
  session_.end();
  common_.notes.end_session();
  grants_.on_session_lost();
  common_.tell(SessionLost{});
}

// All that belongs to this session alone.
void ClientMachine::end_commands_of_session(Failure failure) {
  Requests& requests = common_.requests;
  for (const RequestId id : requests.ids()) {
    const Command* command = requests.find(id);
    if (const auto* convert = std::get_if<ConvertCommand>(command)) {
      if (grant(convert->lock) != nullptr || convert->reported) {
        conversions_.fail(id, failure, 0, "");
        continue;
      }
    } else if (const auto* release = std::get_if<ReleaseCommand>(command)) {
      if (release->reported) common_.tell(Released{release->lock, release->waited, id});
    } else if (const auto reported = awaits_done(*command)) {
      if (*reported) common_.tell(Done{id, failure, ""});
    } else if (!std::holds_alternative<CancelCommand>(*command)) {
      continue;
    }
    requests.resolve(id);
  }
  requests.drop_lost();
  barriers_.end(failure);
}

void ClientMachine::disable(protocol::Refusal refusal, const std::string& advice) {
  common_.disabled = true;
  connection_.hang_up();
  common_.tell(Disabled{refusal, advice});
  locks_.lose_converting();
  Requests& requests = common_.requests;
  for (const RequestId id : requests.ids()) {
    if (requests.caller_of(id) != nullptr) {
      locks_.fail(id, Failure::disabled, advice);
    } else if (const auto* join = requests.find<JoinCommand>(id)) {
      common_.done(id, join->reported && !join->again, Failure::disabled, advice);
    }
  }
  end_commands_of_session(Failure::disabled);
}

void ClientMachine::close(Instant now) {
  begin(now);
  if (common_.closing) return;
  const bool tell = open() && session_.id();
  const bool lost = (has_unreleased_loss() || common_.requests.has_unsent_abort()) &&
                    !MUTANT("client_close_hides_loss");
  if (tell) connection_.send(protocol::Close{lost});
  common_.closing = true;
  grants_.clear();
  common_.notes.end_session();
  if (!connection_.exists()) {
    common_.tell(Closed{});
  } else if (!tell) {
    connection_.hang_up();
  }
}

}  // namespace liblock
