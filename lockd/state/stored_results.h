// The results of queued requests, which the table keeps until their clients have received them
// [safety rule 84]. The reply cache cannot do this, because a client acknowledges a request as soon
// as it is queued.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>

#include "base/bytes.h"
#include "base/steps.h"
#include "dlm/lock.h"
#include "lockd/state/session_table.h"

namespace lockd {

class StoredResults {
 public:
  // Beyond kResultsMax in total, only sessions with fewer than kResultsReserved can add a result.
  static constexpr std::size_t kResultsMax = 262'144;
  static constexpr std::size_t kResultsReserved = 16;

  // The oldest deadlock report is dropped when there are more.
  static constexpr std::size_t kDeadlocksMax = 256;

  void add(const Session& session, const Reply& result);
  const Reply* find(SessionId session, RequestId request) const;

  // A connection delivers replies in order. A client that acknowledges a reply has therefore
  // received all results that were stored before it. Call this while `session` still has the
  // replies.
  void acknowledge(const Session& session, RequestId up_to);

  // Replies from before a resume prove nothing, because the client may have given up on them.
  void on_resume(const Session& session);

  void remove(SessionId session);

  void add(dlm::Deadlock deadlock);

  // Returns the deadlock that ended this request, or another part of the same request.
  const dlm::Deadlock* find_deadlock(SessionId session, RequestId request) const;

  std::size_t size() const { return size_; }

  // It is 0 while nothing is stored.
  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid or
  // name a session that is not open.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in, const SessionTable& sessions);

 private:
  struct Entry {
    RequestId request{};
    RequestId stored_after{};  // The session's last executed request at that time.
  };
  struct SessionResults {
    std::map<RequestId, Reply> results;
    std::deque<Entry> oldest_first;
    RequestId resumed_after{};
  };

  bool insert(SessionId session, const Reply& result, RequestId stored_after);
  void drop_oldest(SessionId session, std::size_t count);
  void set_resumed_after(SessionId session, RequestId request);

  std::map<SessionId, SessionResults> sessions_;  // Each has at least one result.
  std::deque<dlm::Deadlock> deadlocks_;
  std::size_t size_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace lockd
