// A gateway takes locks for callers that cannot use the daemon's socket. This class finds or opens
// the channel for each call, and enforces the limits. It is pure: after each input, the driver
// drains poll_changed() and poll_reply().
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "lockd/web/gateway/calls.h"
#include "lockd/web/gateway/channel.h"
#include "lockd/web/gateway/quota.h"
#include "lockd/web/gateway/recent_releases.h"

namespace lockd::web::gateway {

// The number of a channel, which has its own connection to the daemon.
enum class SessionNumber : std::uint64_t {};

class Gateway {
 public:
  // A caller has one channel for its HTTP sessions and one for its streams. Each stream of a
  // candidate and each wait at a barrier needs another.
  static constexpr std::size_t kSessionsMax = 1024;

  // `calls_max` limits the calls that hold, wait or watch.
  Gateway(const protocol::Instance& instance, std::size_t calls_max)
      : instance_(instance), call_quota_(calls_max) {}

  // The driver reads `now` after it has received the call [safety rule 75].
  void start(Instant now, CallId id, const std::string& caller, const Call& call);

  // The connection of the call has ended. Nothing happens if the call has had its last reply.
  void abandon(Instant now, CallId id);

  std::optional<Reply> poll_reply();

  // Returns a session that may have bytes to send, or may want its connection opened or closed.
  std::optional<SessionNumber> poll_changed();
  bool wants_connection(SessionNumber number);
  std::optional<base::Buffer> poll_transmit(SessionNumber number);

  void handle_connected(Instant now, SessionNumber number);
  void handle_unreachable(Instant now, SessionNumber number, const std::string& reason);
  void handle_bytes(Instant now, SessionNumber number, base::Bytes bytes);
  void handle_disconnected(Instant now, SessionNumber number);

  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const;

  std::size_t sessions() const { return sessions_.size(); }
  std::size_t open_calls() const { return calls_.size(); }

 private:
  // The caller, and what the session is reserved for. The second is empty for the shared session.
  using Key = std::pair<std::string, std::string>;

  struct Entry {
    Key key;
    std::unique_ptr<Channel> session;
    std::optional<Duration> due{};
  };
  struct OpenCall {
    std::string caller;
    SessionNumber session{};
    bool waits = true;  // Only such calls count towards the quota.
  };

  Channel& session(SessionNumber number) { return *sessions_.at(number).session; }
  std::optional<SessionNumber> find(Instant now, const Key& key);
  std::optional<SessionNumber> find_hold(Instant now, const std::string& caller,
                                         const std::string& hold);
  base::Result<SessionNumber, Refusal> admit(Instant now, CallId id, const std::string& caller,
                                             const Call& call);
  std::unique_ptr<Channel> new_session(const Key& key, const std::string& label);
  SessionNumber add(const Key& key, std::unique_ptr<Channel> channel);
  std::optional<SessionNumber> end_call(CallId id);
  void advance(Instant now, SessionNumber number);

  protocol::Instance instance_;
  Quota call_quota_;
  Quota session_quota_{kSessionsMax};
  Replies replies_;
  RecentReleases releases_;
  SessionNumber last_session_{};
  std::map<SessionNumber, Entry> sessions_;
  std::map<Key, SessionNumber> open_sessions_;
  std::map<CallId, OpenCall> calls_;
  std::set<std::pair<Duration, SessionNumber>> timers_;
  std::set<SessionNumber> changed_;
};

}  // namespace lockd::web::gateway
