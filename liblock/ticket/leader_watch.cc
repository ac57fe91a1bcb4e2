#include "liblock/ticket/leader_watch.h"

#include <utility>

namespace liblock::ticket {
namespace {

constexpr std::size_t kChangesMax = 1000;

}  // namespace

void LeaderWatch::start(const std::shared_ptr<Connection>& connection,
                        const QualifiedName& election) {
  connection_ = connection;
  run_in_background([self = registry().find<LeaderWatch>(id()), connection, election](Lock& lock) {
    lock_client* client = connection->handle();
    const auto on_change = [&](const Leadership& leadership) {
      self->report(leadership);
      return true;
    };
    const int error =
        unlocked(lock, [&] { return watch_leader(client, election, on_change, &self->stop_); });
    if (self->stop_ == 0) self->finish_call(error, client);
  });
}

void LeaderWatch::end() {
  __atomic_store_n(&stop_, 1, __ATOMIC_RELEASE);
  if (const auto connection = connection_.lock()) lock_wake(connection->handle());
  finish(LOCK_ERROR_CANCELLED);
}

void LeaderWatch::report(const Leadership& leadership) {
  Item item = item_of(leadership);
  if (std::exchange(reported_token_, item.fields.token) == item.fields.token) return;
  const Lock lock = lock_registry();
  if (stop_ != 0) return;
  if (item_count() == kChangesMax) drop_oldest_item();
  add_item(std::move(item));
}

}  // namespace liblock::ticket
