#include "liblock/ticket/leader_watch.h"

#include <algorithm>
#include <utility>

namespace liblock::ticket {
namespace {

constexpr std::size_t kChangesMax = 1000;
constexpr int kConfirmationIntervalMs = 500;

bool leads(const ShownLock& lock) {
  return lock.item.fields.kind == LOCK_ITEM_HOLDER && lock.item.fields.mode == LOCK_MODE_EX;
}

}  // namespace

void LeaderWatch::start(const std::shared_ptr<Connection>& connection, const Resource& resource) {
  connection_ = connection;
  resource_ = resource;
  run_in_background([self = registry().find<LeaderWatch>(id()), connection](Lock& lock) {
    lock_client* client = connection->handle();
    const int error = unlocked(lock, [&] { return self->watch(client); });
    if (self->stop_ == 0) self->finish_call(error, client);
  });
}

void LeaderWatch::end() {
  __atomic_store_n(&stop_, 1, __ATOMIC_RELEASE);
  if (const auto connection = connection_.lock()) lock_wake(connection->handle());
  finish(LOCK_ERROR_CANCELLED);
}

int LeaderWatch::watch(lock_client* client) {
  lock_watch_options options{};
  options.size = sizeof options;
  options.kinds = LOCK_WATCH_BIT(LOCK_WATCH_GRANTED) | LOCK_WATCH_BIT(LOCK_WATCH_CONVERTED) |
                  LOCK_WATCH_BIT(LOCK_WATCH_RELEASED);
  options.lockspace = resource_.lockspace.c_str();
  options.name = resource_.name.data();
  options.name_len = resource_.name.size();
  options.idle_ms = kConfirmationIntervalMs;
  options.stop = &stop_;
  const auto callback = [](lock_client* of, const lock_watch_event* event, void* self) {
    return static_cast<LeaderWatch*>(self)->on_event(of, event);
  };
  return lock_watch(client, &options, callback, this);
}

int LeaderWatch::on_event(lock_client* client, const lock_watch_event* event) {
  if (event == nullptr || event->kind == LOCK_WATCH_RESYNC || event->kind == LOCK_WATCH_LOST) {
    missed_events_ = missed_events_ || event != nullptr;
    return missed_events_ || leader_ ? confirm_leader(client) : 0;
  }
  if (event->kind != LOCK_WATCH_RELEASED && event->mode == LOCK_MODE_EX) {
    // An event can repeat a grant that a query has already shown.
    if (event->token > highest_token_) leader_ = holder_of(*event, event->second);
  } else if (leader_ && leader_->id == std::pair(event->session, event->request)) {
    leader_.reset();
  }
  report();
  return 0;
}

// A leader that cannot be confirmed twice in a row may have been replaced, and is dropped.
int LeaderWatch::confirm_leader(lock_client* client) {
  std::vector<ShownLock> locks;
  const int error = show(client, resource_, locks);
  if (error != 0 && error != LOCK_ERROR_NO_DAEMON && error != LOCK_ERROR_DAEMON_GONE) return error;
  const auto found = std::ranges::find_if(locks, leads);
  const bool failed_before =
      std::exchange(unconfirmed_, error != 0 || (found != locks.end() && found->stale));
  if (unconfirmed_ && !failed_before) return 0;
  if (unconfirmed_ || missed_events_) {
    leader_.reset();
    if (!unconfirmed_ && found != locks.end()) leader_ = *found;
    missed_events_ = unconfirmed_;
  }
  report();
  return 0;
}

void LeaderWatch::report() {
  Item item = leader_ ? leader_->item : Item{};
  if (!leader_) item.fields.kind = LOCK_ITEM_NO_LEADER;
  highest_token_ = std::max(highest_token_, item.fields.token);
  if (std::exchange(reported_token_, item.fields.token) == item.fields.token) return;
  const Lock lock = lock_registry();
  if (stop_ != 0) return;
  if (item_count() == kChangesMax) drop_oldest_item();
  add_item(std::move(item));
}

}  // namespace liblock::ticket
