// Shares the ring among the users of this node. Each has a limited amount of work in flight, and
// the rest waits here, where the users take turns. The daemon's own commands come first, so nothing
// overtakes a PUBLISH [safety rule 121].
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>

#include "lockd/replica/replica.h"
#include "lockd/state/command.h"

namespace lockd {

// The session of a program in whose name the command is sent, or 0.
SessionId session_of(const Command::Body& body);

// Each part of a request for several locks has a number and a reply of its own.
std::size_t parts_of(const Command::Body& body);

class UserQueues {
 public:
  UserQueues(Replica& replica, std::size_t work_max) : replica_(replica), work_max_(work_max) {}

  // The commands of a session that is not known here count as the daemon's own. So does OPEN, whose
  // numbers must rise.
  void add_session(SessionId session, std::uint32_t uid) { uids_[session] = uid; }
  void remove_session(SessionId session) { uids_.erase(session); }

  void submit(Instant now, const Command::Body& body);

  // Submits the queued commands for which there is room by now.
  void retry(Instant now);

  // Drops this session's queued commands.
  void discard(SessionId session);

  bool empty() const { return own_.empty() && turns_.empty(); }
  bool daemon_lacks_room() const { return !own_.empty(); }
  bool has_commands_of(SessionId session) const;

  // This includes the daemon's own commands, because the renewals are among them.
  std::size_t queued_for_http() const { return own_.size() + of_callers_; }

 private:
  // A user id, or the hash of an HTTP caller's name above all user ids.
  using Key = std::uint64_t;

  struct User {
    std::map<std::uint64_t, Command::Body> queued;  // By the order of arrival.
    std::size_t in_flight = 0;
    bool has_turn = false;  // It is in `turns_`.
  };

  struct InFlight {
    std::uint64_t command = 0;
    Key user = 0;
    std::size_t work = 0;
  };

  std::optional<Key> user_of(const Command::Body& body) const;
  std::size_t work_of(const Command::Body& body) const;
  bool has_room(std::size_t in_flight, std::size_t limit) const;
  bool try_send(Instant now, const Command::Body& body);
  bool try_send(Instant now, Key key, User& user, const Command::Body& body);
  bool take_turns(Instant now);
  void end_flights();
  void forget_if_idle(Key key, const User& user);

  Replica& replica_;
  std::size_t work_max_;
  std::unordered_map<SessionId, std::uint32_t> uids_;
  std::deque<Command::Body> own_;
  std::map<Key, User> users_;
  std::deque<Key> turns_;
  std::deque<InFlight> in_flight_;
  std::size_t work_in_flight_ = 0;
  std::set<std::pair<SessionId, std::uint64_t>> by_session_;  // It is an index of the queues.
  std::size_t of_callers_ = 0;
  std::uint64_t arrivals_ = 0;
};

}  // namespace lockd
