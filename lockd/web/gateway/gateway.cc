#include "lockd/web/gateway/gateway.h"

#include <chrono>
#include <vector>

namespace lockd::web::gateway {
namespace {

constexpr Duration kSharedSessionLinger = std::chrono::seconds(60);

// Returns the existing hold that the call refers to, or null if the call starts something new.
const std::string* hold_named_in(const Call& call) {
  if (const auto* renew = std::get_if<Renew>(&call)) return &renew->hold;
  if (const auto* keep = std::get_if<Keep>(&call)) return &keep->hold;
  if (const auto* release = std::get_if<Release>(&call)) return &release->hold;
  return nullptr;
}

}  // namespace

void Gateway::start(Instant now, CallId id, const std::string& caller, const Call& call) {
  std::optional<SessionNumber> number;
  if (const std::string* hold = hold_named_in(call)) {
    number = find_hold(now, caller, *hold);
    if (!number && std::holds_alternative<Release>(call))
      return replies_.push_back({id, Freed{false}});
    if (!number) return replies_.push_back({id, hold_is_gone()});
  } else {
    const auto admitted = admit(now, id, caller, call);
    if (!admitted) return replies_.push_back({id, admitted.error()});
    number = *admitted;
  }
  session(*number).start(now, id, call);
  advance(now, *number);
}

// The session first catches up with the time, which may lose its locks or close it.
std::optional<SessionNumber> Gateway::find(Instant now, const Key& key) {
  const auto found = open_sessions_.find(key);
  if (found == open_sessions_.end()) return std::nullopt;
  const SessionNumber number = found->second;
  advance(now, number);
  return open_sessions_.contains(key) ? std::optional(number) : std::nullopt;
}

std::optional<SessionNumber> Gateway::find_hold(Instant now, const std::string& caller,
                                                const std::string& hold) {
  if (const auto reserved = find(now, {caller, hold})) return reserved;
  const auto shared = find(now, {caller, ""});
  return shared && session(*shared).has_hold(hold) ? shared : std::nullopt;
}

base::Result<SessionNumber, Refusal> Gateway::admit(Instant now, CallId id,
                                                    const std::string& caller, const Call& call) {
  const auto* take = std::get_if<Take>(&call);
  if (take != nullptr && find_hold(now, caller, take->hold))
    return base::error(Refusal{
        Error::conflict, "this id is in use; release it, and choose a new id for each attempt"});
  if (!call_quota_.has_room_for(caller))
    return base::error(Refusal{Error::limit,
                               "this caller holds or waits for too many locks on this server; "
                               "release some, or raise --max-holders"});

  Key key{caller, ""};
  std::string label = "lockd-web for " + caller;
  if (take != nullptr && take->leader_value) {
    key.second = take->hold;
    label = *take->leader_value;
  } else if (std::holds_alternative<Arrive>(call)) {
    key.second = "arrival " + std::to_string(base::value(id));
  }
  auto number = find(now, key);
  if (!number && !session_quota_.has_room_for(caller))
    return base::error(Refusal{Error::limit,
                               "this server has too many callers, candidates and barrier "
                               "participants; use another server"});
  if (!number) number = open(key, label);
  call_quota_.take(caller);
  calls_.emplace(id, OpenCall{caller, *number});
  return *number;
}

SessionNumber Gateway::open(const Key& key, const std::string& label) {
  const bool is_shared = key.second.empty();
  ClientConfig config;
  config.instance = instance_;
  config.caller = key.first;
  config.command = label;
  config.under_rights = is_shared;  // Other nodes must see a leader at once.
  last_session_ = SessionNumber{base::value(last_session_) + 1};
  const Duration linger = is_shared ? kSharedSessionLinger : Duration::zero();
  sessions_.emplace(last_session_, Entry{key, std::make_unique<CallerSession>(std::move(config),
                                                                              linger, replies_)});
  open_sessions_.emplace(key, last_session_);
  session_quota_.take(key.first);
  return last_session_;
}

void Gateway::advance(Instant now, SessionNumber number) {
  using Phase = CallerSession::Phase;
  Entry& entry = sessions_.at(number);
  const bool was_open = entry.session->phase() == Phase::open;
  entry.session->advance(now);
  if (entry.due) timers_.erase({*entry.due, number});
  if (was_open && entry.session->phase() != Phase::open) open_sessions_.erase(entry.key);
  if (entry.session->phase() == Phase::closed) {
    session_quota_.give_back(entry.key.first);
    changed_.erase(number);
    sessions_.erase(number);
    return;
  }
  changed_.insert(number);
  entry.due = entry.session->next_timeout();
  if (entry.due) timers_.emplace(*entry.due, number);
}

void Gateway::abandon(Instant now, CallId id) {
  const auto call = calls_.extract(id);
  if (!call) return;
  call_quota_.give_back(call.mapped().caller);
  const SessionNumber number = call.mapped().session;
  if (!sessions_.contains(number)) return;  // Its last reply is still in the queue.
  session(number).abandon(now, id);
  advance(now, number);
}

std::optional<Reply> Gateway::poll_reply() {
  if (replies_.empty()) return std::nullopt;
  Reply reply = std::move(replies_.front());
  replies_.pop_front();
  if (!reply.is_last) return reply;
  if (const auto call = calls_.extract(reply.call)) call_quota_.give_back(call.mapped().caller);
  return reply;
}

std::optional<SessionNumber> Gateway::poll_changed() {
  if (changed_.empty()) return std::nullopt;
  return changed_.extract(changed_.begin()).value();
}

bool Gateway::wants_connection(SessionNumber number) {
  return session(number).machine().wants_connection();
}

std::optional<base::Buffer> Gateway::poll_transmit(SessionNumber number) {
  return session(number).machine().poll_transmit();
}

void Gateway::handle_connected(Instant now, SessionNumber number) {
  session(number).machine().handle_connected(now);
  advance(now, number);
}

void Gateway::handle_unreachable(Instant now, SessionNumber number, const std::string& reason) {
  session(number).handle_unreachable(now, reason);
  advance(now, number);
}

void Gateway::handle_bytes(Instant now, SessionNumber number, base::Bytes bytes) {
  session(number).machine().handle_bytes(now, bytes);
  advance(now, number);
}

void Gateway::handle_disconnected(Instant now, SessionNumber number) {
  session(number).machine().handle_disconnected(now);
  advance(now, number);
}

void Gateway::handle_timeout(Instant now) {
  std::vector<SessionNumber> due;
  for (auto timer = timers_.begin(); timer != timers_.end() && timer->first <= now.boot; ++timer)
    due.push_back(timer->second);
  for (const SessionNumber number : due) advance(now, number);
}

std::optional<Duration> Gateway::next_timeout() const {
  return timers_.empty() ? std::nullopt : std::optional(timers_.begin()->first);
}

}  // namespace lockd::web::gateway
