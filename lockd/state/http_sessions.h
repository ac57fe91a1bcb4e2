// What the table knows about an HTTP session beyond its entry in the session table: its client, its
// lock requests and their events. lockd/state/http_rules.cc has the rules that change them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "lockd/state/session_table.h"

namespace lockd {

// A request is kept while its lock is in the table, and after that until it is acknowledged.
struct HttpRequest {
  std::uint64_t arguments = 0;    // A hash of them, or 0 if the release came first.
  std::optional<Status> ended{};  // It is empty while the lock is granted or waits.
  bool kept = false;              // It has begun a minimum hold.
  std::uint64_t event = 0;        // The number of its latest event, or 0.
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

  const HttpRequest* find(RequestId lock) const;
};

class HttpSessions {
 public:
  // The callers share this many requests. All of them are part of the image's head, which is
  // written in one step.
  static constexpr std::size_t kRequestsMax = 524'288;

  const HttpSession* find(SessionId id) const;
  const std::map<SessionId, HttpSession>& all() const { return sessions_; }
  bool has_room_for(const std::string& caller) const;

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

  // It is 0 without sessions, as in older formats.
  std::uint64_t digest() const { return digest_; }

  void serialize(base::ByteWriter& out) const;

  // Marks the reader as failed if the bytes are invalid.
  static HttpSessions deserialize(base::ByteReader& in);

 private:
  void read_requests(base::ByteReader& in, SessionId id);

  std::map<SessionId, HttpSession> sessions_;
  std::map<std::string, std::size_t> requests_by_caller_;
  std::size_t requests_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace lockd
