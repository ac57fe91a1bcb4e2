// The ticket of lock_ticket_watch_leader(). A background thread turns the events of one lock into
// changes of its leader.
#pragma once

#include <memory>
#include <optional>

#include "liblock/ticket/showing.h"

namespace liblock::ticket {

class LeaderWatch : public Stream {
 public:
  using Stream::Stream;

  void start(const std::shared_ptr<Connection>& connection, const QualifiedName& election);
  void end() override;

 private:
  // This runs in the background thread, without the registry's lock.
  void report(const Leadership& leadership);

  std::weak_ptr<Connection> connection_;
  int stop_ = 0;

  // Only the background thread uses this. It is 0 for nobody.
  std::optional<std::uint64_t> reported_token_;
};

}  // namespace liblock::ticket
