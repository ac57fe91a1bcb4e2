#include "liblock/ticket/group.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"
#include "liblock/ticket/connection.h"

namespace liblock::ticket {
namespace {

constexpr std::size_t kUnreadBytesMax = std::size_t{16} * 1024 * 1024;
constexpr unsigned kEventsPerDispatch = 16;
constexpr int kRecheckMs = 10;
constexpr std::chrono::seconds kLeaveTimeout{5};

bool contains(std::span<const lock_evs_process> processes, std::uint32_t node, std::uint32_t pid) {
  return std::ranges::any_of(processes, [&](const lock_evs_process& process) {
    return process.node.node == node && process.pid == pid;
  });
}

void append(std::string& data, const lock_evs_process& process, std::int32_t change) {
  lock_ticket_process entry{process.node.node, process.pid, change, {}};
  copy_text(process.name, entry.name, sizeof entry.name);
  data.append(reinterpret_cast<const char*>(&entry), sizeof entry);
}

}  // namespace

void Group::start(const char* socket_path, const char* group, const char* name) {
  if (lock_evs_group_of(group, &key_) != 0)
    return finish(LOCK_ERROR_INVALID, "The name of a group must have 1 to 32 bytes.");
  if (wake_.fd() < 0) return finish(LOCK_ERROR_SYSTEM);
  run_in_background(
      [self = registry().find<Group>(id()), socket = OptionalText(socket_path),
       member = OptionalText(name)](Lock& lock) { self->run(lock, socket.get(), member.get()); });
}

void Group::run(Lock& lock, const char* socket_path, const char* name) {
  lock_evs_options options{};
  options.size = sizeof options;
  options.socket_path = socket_path;
  options.deliver = on_message;
  options.view = on_view;
  options.arg = this;
  lock_evs* evs = nullptr;
  int error = unlocked(lock, [&] {
    const int refused = lock_evs_open(&options, &evs);
    return refused != 0 ? refused : lock_evs_enter(evs, &key_, name);
  });
  if (error == 0) {
    registry().close_after_fork(evs, [evs] { lock_evs_close(evs); });
    entered_ = evs;
    error = receive(lock, evs);
    entered_ = nullptr;
    registry().forget_handle(evs);
  }
  std::array<char, 1024> advice{};
  lock_evs_advice(evs, advice.data(), advice.size());
  lock_evs_close(evs);
  finish(error, advice.data());
}

// The view that reports the leave comes after all messages that this process has sent.
int Group::receive(Lock& lock, lock_evs* evs) {
  while (!has_left_) {
    if (leave_by_ && std::exchange(entered_, nullptr) != nullptr) {
      registry().forget_handle(evs);
      const int error = unlocked(lock, [&] { return lock_evs_exit(evs, &key_); });
      if (error != 0) return error;
    }
    if (leave_by_ && Clock::now() > *leave_by_) return LOCK_ERROR_DAEMON_GONE;
    const bool is_full = item_bytes() >= kUnreadBytesMax;
    wake_.poll_with(lock, is_full ? -1 : lock_evs_fd(evs), is_full || leave_by_ ? kRecheckMs : -1);
    const int events = is_full ? 0 : lock_evs_dispatch(evs, kEventsPerDispatch);
    if (events < 0) return events;
  }
  return LOCK_ERROR_CANCELLED;
}

void Group::end() {
  if (!leave_by_) leave_by_ = Clock::now() + kLeaveTimeout;
  while (item_count() > 0) drop_oldest_item();
  wake_.set();
}

int Group::send(lock_evs_guarantee guarantee, std::string_view message) {
  if (leave_by_) return LOCK_ERROR_CANCELLED;
  if (entered_ != nullptr)
    return lock_evs_multicast(entered_, guarantee, &key_, 1, message.data(), message.size());
  return outcome() == LOCK_TICKET_PENDING ? LOCK_ERROR_TRY_AGAIN : outcome();
}

void Group::on_message(lock_evs*, const lock_evs_delivery* delivery, void* argument) {
  auto& self = *static_cast<Group*>(argument);
  if (self.leave_by_) return;
  Item item{{}, std::string(name_of(delivery->message, delivery->message_len))};
  item.fields.kind = LOCK_ITEM_MESSAGE;
  item.fields.node = delivery->sender.node;
  self.add_item(std::move(item));
}

void Group::on_view(lock_evs* evs, const lock_evs_view* view, void* argument) {
  auto& self = *static_cast<Group*>(argument);
  const std::span left(view->left, view->left_len);
  if (self.leave_by_) {
    lock_evs_processor own{};
    lock_evs_self(evs, &own);
    if (contains(left, own.node, static_cast<std::uint32_t>(getpid()))) self.has_left_ = true;
    return;
  }
  Item item;
  item.fields.kind = LOCK_ITEM_VIEW;
  for (const lock_evs_process& member : std::span(view->members, view->members_len)) {
    const bool is_new = contains({view->joined, view->joined_len}, member.node.node, member.pid);
    append(item.data, member, is_new ? 1 : 0);
  }
  for (const lock_evs_process& member : left) append(item.data, member, -1);
  self.add_item(std::move(item));
}

}  // namespace liblock::ticket
