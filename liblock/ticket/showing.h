// The queries about the holders of a lock.
#pragma once

#include <memory>

#include "liblock/api/holder_queries.h"
#include "liblock/ticket/connection.h"

namespace liblock::ticket {

Item item_of(const Leadership& leadership);

// The ticket of lock_ticket_show().
class Showing : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, const QualifiedName& resource);
};

// The ticket of lock_ticket_find_leader().
class LeaderQuery : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, const QualifiedName& election);
};

// The ticket of lock_ticket_confirm_busy(). It can be started again when it has finished.
class BusyQuery : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, const QualifiedName& job);

 private:
  BusyCheck check_;  // Only the running query uses it.
};

}  // namespace liblock::ticket
