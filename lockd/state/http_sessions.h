// What the table knows about an HTTP session beyond its entry in the session table: its client, its
// lock requests and their events. lockd/state/http_rules.cc has the rules that change them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/bytes.h"
#include "base/steps.h"
#include "lockd/state/session_table.h"

namespace lockd {

// A request is kept until it has ended and is acknowledged. A lock ends when it leaves the table,
// and an arrival at a barrier when it is released or withdrawn.
struct HttpRequest {
  std::uint64_t arguments = 0;    // A hash of them, or 0 if the release came first.
  std::optional<Status> ended{};  // It is empty while the lock is granted or waits.
  bool kept = false;              // It has begun a minimum hold.
  std::uint64_t event = 0;        // The number of its latest event, or 0.

  // These are cleared when the request ends. Each arrival has an id of its own in the barrier
  // table, so that one session can be several parties.
  std::optional<std::string> leader_value{};
  SessionId participant{};

  // These describe the hold of a request that is kept. With `reports_hold`, an event follows when
  // the status is final.
  Status hold_status = Status::done;
  bool reports_hold = false;

  bool has_hold_details() const { return hold_status != Status::done || reports_hold; }
  bool is_arrival() const { return participant != SessionId{}; }
};

struct HttpArrival {
  SessionId session{};
  RequestId request{};
};

struct HttpSession {
  std::string caller;
  std::string address;
  std::uint32_t renewed_second = 0;  // Unix time, which is only shown.
  std::uint64_t last_event = 0;

  // No new request up to this number is started. It replaces the entries for which there is no
  // room.
  RequestId refused_up_to{};

  std::map<RequestId, HttpRequest> requests{};
  std::map<std::uint64_t, RequestId> events{};  // An index of `requests`.
  std::set<SessionId> participants{};           // Another one.

  const HttpRequest* find(RequestId lock) const;
};

class HttpSessions {
 public:
  // The callers share this many requests.
  static constexpr std::size_t kRequestsMax = 524'288;

  // A request with a leader's value takes as much room in the image as this many others.
  static constexpr std::size_t kWeightOfCandidate = 4;

  // The end of a session removes all its arrivals in one step.
  static constexpr std::size_t kArrivalsPerSessionMax = 4096;

  const HttpSession* find(SessionId id) const;
  const HttpArrival* find_arrival(SessionId participant) const;
  const std::map<SessionId, HttpSession>& all() const { return sessions_; }
  bool has_room_for(const std::string& caller, std::size_t weight = 1) const;

  // The session must be new and have no requests.
  void add(SessionId id, HttpSession session);

  // Nothing happens for a session of another kind.
  void remove(SessionId id);

  // These need a known session.
  void set_renewed(SessionId id, std::uint32_t second);
  void refuse_up_to(SessionId id, RequestId lock);
  void put(SessionId id, RequestId lock, const HttpRequest& request);
  void erase(SessionId id, RequestId lock);
  void erase_ended(SessionId id, RequestId after, RequestId up_to);

  // Replaces the event of a known request with the next one.
  void add_event(SessionId id, RequestId lock);

  // It is 0 without sessions.
  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  base::Steps read_requests(base::ByteReader& in, SessionId id);
  void add_to_indexes(SessionId id, RequestId lock, const HttpRequest& request);
  void remove_from_indexes(SessionId id, RequestId lock, const HttpRequest& request);

  std::map<SessionId, HttpSession> sessions_;
  std::map<SessionId, HttpArrival> arrivals_;
  std::map<std::string, std::size_t> requests_by_caller_;
  std::size_t requests_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace lockd
