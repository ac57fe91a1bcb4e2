#include "liblock/ticket/showing.h"

namespace liblock::ticket {
namespace {

int collect(const lock_show_item* item, void* argument) {
  ShownLock lock = holder_of(*item, item->since);
  if (item->granted == 0) lock.item.fields.kind = LOCK_ITEM_WAITER;
  lock.stale = item->stale != 0;
  // The cached lock of a failed node has no pid. Neither has a program in another PID namespace.
  const bool is_program = item->pid != 0 || (!lock.item.data.empty() && lock.item.data != "lockd");
  if (item->session != 0 && is_program)
    static_cast<std::vector<ShownLock>*>(argument)->push_back(std::move(lock));
  return 0;
}

}  // namespace

int show(lock_client* client, const Resource& resource, std::vector<ShownLock>& locks) {
  return lock_show(client, resource.lockspace.c_str(), resource.name.data(), resource.name.size(),
                   collect, &locks);
}

void Showing::start(const std::shared_ptr<Connection>& connection, const Resource& resource) {
  connection->enqueue([ticket = id(), resource](Lock& lock, lock_client* client) {
    const auto self = registry().find<Showing>(ticket);
    if (!self) return;
    std::vector<ShownLock> locks;
    const int error = unlocked(lock, [&] { return show(client, resource, locks); });
    for (ShownLock& shown : locks) self->add_item(std::move(shown.item));
    self->finish_call(error, client);
  });
}

}  // namespace liblock::ticket
