// The query for the holders and waiters of a lock.
#pragma once

#include <liblock/query.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "liblock/ticket/connection.h"

namespace liblock::ticket {

struct Resource {
  std::string lockspace;
  std::string name;
};

struct ShownLock {
  Item item;
  std::pair<std::uint64_t, std::uint64_t> id;  // The session and the request.
  bool stale = false;  // The node has no majority, and shows what it last knew.
};

// Converts a lock_show_item or a lock_watch_event.
template <typename Source>
ShownLock holder_of(const Source& source, std::uint32_t since) {
  const lock_ticket_item fields{0,           LOCK_ITEM_HOLDER, source.mode,
                                source.node, source.pid,       source.uid,
                                since,       source.token,     0};
  return {{fields, {source.command.data, source.command.len}}, {source.session, source.request}};
}

// Blocks, so the caller must not hold the registry's lock. Returns 0 or an enum lock_error.
int show(lock_client* client, const Resource& resource, std::vector<ShownLock>& locks);

// The ticket of lock_ticket_show().
class Showing : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, const Resource& resource);
};

}  // namespace liblock::ticket
