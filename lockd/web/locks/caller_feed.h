// Queries the daemon for the cluster's callers on a thread of its own, at least twice a second, and
// passes the answers to the thread of the lock API.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>

#include "base/time.h"
#include "liblock/api/descriptor.h"
#include "liblock/protocol/caller_messages.h"

namespace lockd::web {

class CallerFeed {
 public:
  struct Answer {
    base::Instant sent;
    liblock::protocol::CallerList list;
  };

  explicit CallerFeed(std::string socket);

  // The feed's thread calls this.
  [[noreturn]] void run();

  // The descriptor is readable when take() has an answer. No query is sent until it has been taken.
  int descriptor() const { return ready_.get(); }
  std::optional<Answer> take();

  // Sets the next queries. A new or urgent one is sent after a few milliseconds.
  void set_query(const liblock::protocol::CallersQuery& query, bool is_urgent);

 private:
  void follow_connection();
  liblock::protocol::CallersQuery await_turn(base::Duration interval);

  const std::string socket_;
  const liblock::Descriptor ready_;

  std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Answer> answer_;
  liblock::protocol::CallersQuery query_;
  bool is_new_ = false;
  bool is_urgent_ = false;
};

}  // namespace lockd::web
