#include "liblock/ticket/showing.h"

#include <liblock/query.h>

#include <string_view>
#include <utility>
#include <vector>

#include "liblock/client/holders.h"

namespace liblock::ticket {
namespace {

struct Process {
  std::uint32_t pid;
  std::string_view command;
};

int collect(const lock_show_item* lock, const lock_range* range, const lock_range*, void* items) {
  const Process process{lock->pid, {lock->command.data, lock->command.len}};
  if (holder_kind(process) == HolderKind::daemon) return 0;
  Item& item = static_cast<std::vector<Item>*>(items)->emplace_back();
  item.fields.kind = lock->granted != 0 ? LOCK_ITEM_HOLDER : LOCK_ITEM_WAITER;
  item.fields.mode = lock->mode;
  item.fields.node = lock->node;
  item.fields.pid = lock->pid;
  item.fields.uid = lock->uid;
  item.fields.since = lock->since;
  item.fields.token = lock->token;
  item.fields.range = *range;
  item.data = process.command;
  return 0;
}

}  // namespace

Item item_of(const Leadership& leadership) {
  Item item;
  item.fields.kind = leadership.leader ? LOCK_ITEM_HOLDER : LOCK_ITEM_NO_LEADER;
  if (const auto& leader = leadership.leader) {
    item.fields.mode = LOCK_MODE_EX;
    item.fields.node = value(leader->node);
    item.fields.pid = leader->pid;
    item.fields.uid = leader->uid;
    item.fields.since = leader->since;
    item.fields.token = value(leader->token);
    item.data = leader->label;
  }
  return item;
}

void Showing::start(const std::shared_ptr<Connection>& connection, const QualifiedName& resource) {
  connection->enqueue([ticket = id(), resource](Lock& lock, lock_client* client) {
    const auto self = registry().find<Showing>(ticket);
    if (!self) return;
    std::vector<Item> items;
    const int error = unlocked(lock, [&] {
      return lock_show_ranges(client, resource.lockspace.c_str(), resource.name.data(),
                              resource.name.size(), collect, &items);
    });
    for (Item& item : items) self->add_item(std::move(item));
    self->finish_call(error, client);
  });
}

void LeaderQuery::start(const std::shared_ptr<Connection>& connection,
                        const QualifiedName& election) {
  connection->enqueue([ticket = id(), election](Lock& lock, lock_client* client) {
    const auto self = registry().find<LeaderQuery>(ticket);
    if (!self) return;
    const auto found = unlocked(lock, [&] { return find_leader(client, election); });
    if (!found) return self->finish_call(found.error(), client);
    if (found->unknown) return self->finish(LOCK_ERROR_NOT_QUORATE);
    self->add_item(item_of(*found));
    self->finish(0);
  });
}

void BusyQuery::start(const std::shared_ptr<Connection>& connection, const QualifiedName& job) {
  connection->enqueue([ticket = id(), job](Lock& lock, lock_client* client) {
    const auto self = registry().find<BusyQuery>(ticket);
    if (!self) return;
    const auto busy = unlocked(lock, [&] { return confirm_busy(client, job, self->check_); });
    if (!busy) return self->finish_call(busy.error(), client);
    self->finish(*busy ? 0 : int{LOCK_ERROR_TRY_AGAIN});
  });
  await_callback(nullptr);
}

}  // namespace liblock::ticket
