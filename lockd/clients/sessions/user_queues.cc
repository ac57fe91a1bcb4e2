#include "lockd/clients/sessions/user_queues.h"

#include <algorithm>
#include <string>
#include <variant>

#include "base/mutant.h"

namespace lockd {
namespace {

constexpr std::uint64_t kFirstCaller = std::uint64_t{1} << 32;

// All users together can have as much work in flight as this many.
constexpr std::size_t kFullUsersMax = 8;

const std::string* caller_of(const Command::Body& body) {
  if (const auto* open = std::get_if<OpenHttp>(&body)) return &open->caller;
  if (const auto* close = std::get_if<CloseHttp>(&body)) return &close->credentials.caller;
  const auto* operate = std::get_if<OperateHttp>(&body);
  return operate != nullptr ? &operate->credentials.caller : nullptr;
}

}  // namespace

SessionId session_of(const Command::Body& body) {
  return std::visit(
      [](const auto& one) {
        if constexpr (requires { one.request.session; }) {
          return one.request.session;
        } else if constexpr (requires { one.session; }) {
          return one.session;
        } else {
          return SessionId{};
        }
      },
      body);
}

std::size_t parts_of(const Command::Body& body) {
  const auto* all = std::get_if<AcquireAll>(&body);
  return all != nullptr ? all->parts.size() : 1;
}

std::optional<UserQueues::Key> UserQueues::user_of(const Command::Body& body) const {
  if (MUTANT("users_share_one_queue")) return 0;
  if (const std::string* caller = caller_of(body))
    return dlm::hash_bytes(0, base::bytes_of(*caller)) | kFirstCaller;
  const auto found = uids_.find(session_of(body));
  if (found != uids_.end()) return found->second;
  return MUTANT("command_overtakes_publish") ? std::optional<Key>(kFirstCaller - 1) : std::nullopt;
}

std::size_t UserQueues::work_of(const Command::Body& body) const {
  const auto freeing = [this](std::optional<SessionId> session) -> std::size_t {
    const State* table = replica_.last_table();
    if (table == nullptr || MUTANT("close_counts_as_one_command")) return 1;
    const std::size_t step = table->limits().purge_step;
    return session ? 1 + std::min(table->locks().count_of(*session), step) : step;
  };
  if (const auto* close = std::get_if<Close>(&body)) return freeing(close->session);
  if (const auto* close = std::get_if<CloseHttp>(&body))
    return freeing(close->credentials.key.session);
  return std::holds_alternative<DropOrphans>(body) ? freeing(std::nullopt) : parts_of(body);
}

// A node that is loading the table reports no result, and all its sessions must still be resumed
// [safety rule 58].
bool UserQueues::has_room(std::size_t in_flight, std::size_t limit) const {
  return in_flight < limit || replica_.phase() == ReplicaPhase::loading;
}

void UserQueues::submit(Instant now, const Command::Body& body) {
  // A quiet node spares itself the accounting.
  const bool is_quiet = empty() && replica_.pending_commands() < work_max_ / 8;
  if (is_quiet && work_of(body) == 1 && try_send(now, body)) return;

  const std::optional<Key> key = user_of(body);
  if (!key) {
    if (!own_.empty() || !try_send(now, body)) own_.push_back(body);
    return;
  }
  User& user = users_[*key];
  if (own_.empty() && user.queued.empty() && has_room(user.in_flight, work_max_) &&
      try_send(now, *key, user, body))
    return;
  user.queued.emplace_hint(user.queued.end(), ++arrivals_, body);
  if (const SessionId session = session_of(body); session != SessionId{})
    by_session_.emplace(session, arrivals_);
  of_callers_ += *key >= kFirstCaller ? 1 : 0;
  if (!std::exchange(user.has_turn, true)) turns_.push_back(*key);
}

// Returns false if the command has to be offered again.
bool UserQueues::try_send(Instant now, const Command::Body& body) {
  const auto taken = replica_.submit(now, body);
  return taken || taken.error() != SubmitError::try_again;
}

bool UserQueues::try_send(Instant now, Key key, User& user, const Command::Body& body) {
  if (!has_room(work_in_flight_, kFullUsersMax * work_max_) || !try_send(now, body)) return false;
  in_flight_.push_back({replica_.last_command(), key, std::max<std::size_t>(work_of(body), 1)});
  user.in_flight += in_flight_.back().work;
  work_in_flight_ += in_flight_.back().work;
  return true;
}

void UserQueues::retry(Instant now) {
  end_flights();
  for (; !own_.empty(); own_.pop_front()) {
    if (!try_send(now, own_.front())) return;
  }

  // During a load there is always room, and the deliveries of these commands cause the next call.
  const auto first = replica_.last_command();
  while (take_turns(now) && replica_.last_command() - first < kFullUsersMax * work_max_) {
  }
}

// Each user may send one command. Returns whether another round can send more.
bool UserQueues::take_turns(Instant now) {
  bool has_sent = false;
  for (std::size_t left = turns_.size(); left > 0; --left) {
    const Key key = turns_.front();
    User& user = users_.at(key);
    if (!user.queued.empty() && has_room(user.in_flight, work_max_)) {
      const auto& [arrival, body] = *user.queued.begin();
      if (!try_send(now, key, user, body)) return false;
      by_session_.erase({session_of(body), arrival});
      of_callers_ -= key >= kFirstCaller ? 1 : 0;
      user.queued.erase(user.queued.begin());
      has_sent = true;
    }
    turns_.pop_front();
    user.has_turn = !user.queued.empty();
    if (user.has_turn) turns_.push_back(key);
    forget_if_idle(key, user);
  }
  return has_sent;
}

// Results come in the order of the commands.
void UserQueues::end_flights() {
  while (!in_flight_.empty() && !replica_.is_pending(in_flight_.front().command)) {
    const InFlight ended = in_flight_.front();
    in_flight_.pop_front();
    User& user = users_.at(ended.user);
    user.in_flight -= ended.work;
    work_in_flight_ -= ended.work;
    forget_if_idle(ended.user, user);
  }
}

void UserQueues::forget_if_idle(Key key, const User& user) {
  if (user.in_flight == 0 && !user.has_turn) users_.erase(key);
}

bool UserQueues::has_commands_of(SessionId session) const {
  const auto first = by_session_.lower_bound({session, 0});
  return first != by_session_.end() && first->first == session;
}

void UserQueues::discard(SessionId session) {
  for (auto one = by_session_.lower_bound({session, 0});
       one != by_session_.end() && one->first == session; one = by_session_.erase(one)) {
    const Key key = MUTANT("users_share_one_queue") ? 0 : uids_.at(session);
    users_.at(key).queued.erase(one->second);
  }
}

}  // namespace lockd
