// The ticket of lock_ticket_watch_leader(). A background thread turns the events of one lock into
// changes of its leader.
#pragma once

#include <liblock/watch.h>

#include <memory>
#include <optional>

#include "liblock/ticket/showing.h"

namespace liblock::ticket {

class LeaderWatch : public Stream {
 public:
  using Stream::Stream;

  void start(const std::shared_ptr<Connection>& connection, const Resource& resource);
  void end() override;

 private:
  // These run in the background thread, without the registry's lock.
  int watch(lock_client* client);
  int on_event(lock_client* client, const lock_watch_event* event);
  int confirm_leader(lock_client* client);
  void report();

  std::weak_ptr<Connection> connection_;
  int stop_ = 0;

  // Only the background thread uses these.
  Resource resource_;
  std::optional<ShownLock> leader_;
  std::optional<std::uint64_t> reported_token_;  // It is 0 for nobody.
  std::uint64_t highest_token_ = 0;
  bool missed_events_ = false;
  bool unconfirmed_ = false;  // The last query found no daemon with a majority.
};

}  // namespace liblock::ticket
