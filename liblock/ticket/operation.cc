#include "liblock/ticket/operation.h"

#include <array>
#include <bit>
#include <utility>

#include "liblock/api/handle.h"
#include "liblock/ticket/channel.h"
#include "liblock/ticket/connection.h"
#include "liblock/ticket/registry.h"

namespace liblock::ticket {
namespace {

// A shorter silence says nothing about the daemon, because a busy machine can be that slow.
constexpr std::chrono::milliseconds kSilenceOfOutage{250};

}  // namespace

std::string advice_for(int error, lock_client* client) {
  std::array<char, 1024> text{};
  for (const int explained : {LOCK_ERROR_DEADLOCK, LOCK_ERROR_INVALID, LOCK_ERROR_LIMIT,
                              LOCK_ERROR_PERMISSION, LOCK_ERROR_VERSION, LOCK_ERROR_NO_DAEMON}) {
    if (error == explained) lock_advice(client, text.data(), text.size());
  }
  return text.data();
}

int Operation::obstacle() const {
  // The operation may have failed just after the caller's last wait, and that failure is the
  // reason.
  if (!is_pending()) return status() < 0 ? status() : LOCK_ERROR_TIMEOUT;
  if (awaited_) {
    const int state = lock_state(awaited_->handle());
    if (state == LOCK_STATE_CONNECTING) return LOCK_ERROR_DAEMON_GONE;
    if (state == LOCK_STATE_NOT_QUORATE) return LOCK_ERROR_NOT_QUORATE;
    const std::uint64_t request = queued_request();
    if (request != 0 && awaited_->handle()->client.is_queued(request)) return LOCK_ERROR_TIMEOUT;
  }
  return Clock::now() - started_ < kSilenceOfOutage ? LOCK_ERROR_TIMEOUT : LOCK_ERROR_DAEMON_GONE;
}

void Operation::await_callback(std::shared_ptr<Connection> connection) {
  status_ = LOCK_TICKET_PENDING;
  started_ = Clock::now();
  awaited_ = std::move(connection);
}

// Callbacks find the operation by its number, because it may have been freed by then.
void* Operation::callback_argument() const {
  return std::bit_cast<void*>(id_);
}

void Operation::on_done(lock_client* client, int error, const lock_grant*, void* argument) {
  if (const auto operation = registry().find<Operation>(argument))
    operation->finish_call(error, client);
}

void Operation::finish_call(int error, lock_client* client) {
  finish(error, advice_for(error, client));
}

void Operation::finish(int status, std::string advice) {
  status_ = status;
  advice_ = std::move(advice);
  wake();
  if (const auto connection = std::exchange(awaited_, nullptr)) {
    if (std::exchange(uses_pump_, false)) connection->release_pump();
    connection->wake_if_polling(changed_);
  }
}

void Operation::wake() {
  changed_.notify_all();
  for (const lock_ticket id : std::exchange(channels_, {})) {
    if (const auto channel = registry().find<Channel>(id)) channel->report(id_);
  }
}

void Operation::wait(Lock& lock, Clock::time_point until) {
  const auto done = [this] { return !is_pending(); };
  if (const std::shared_ptr<Connection> connection = awaited_) {
    connection->wait(lock, changed_, until, done);
  } else {
    changed_.wait_until(lock, until, done);
  }
}

void Operation::subscribe(lock_ticket channel) {
  channels_.insert(channel);
  if (!awaited_ || uses_pump_) return;
  awaited_->use_pump();
  uses_pump_ = true;
}

void Operation::add_item(Item item) {
  item.fields.data_len = item.data.size();
  item_bytes_ += sizeof item + item.data.size();
  items_.push_back(std::move(item));
  wake();
}

void Operation::drop_oldest_item() {
  item_bytes_ -= sizeof(Item) + items_.front().data.size();
  items_.pop_front();
}

int Operation::read_item(lock_ticket_item& fields, void* data, std::size_t size) {
  if (items_.empty()) return LOCK_ERROR_NOT_FOUND;
  fields = items_.front().fields;
  if (fields.data_len > size) return LOCK_ERROR_LIMIT;
  items_.front().data.copy(static_cast<char*>(data), size);
  drop_oldest_item();
  return 0;
}

}  // namespace liblock::ticket
