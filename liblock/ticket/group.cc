#include "liblock/ticket/group.h"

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

// Members in different containers, or in one process, can have the same process id.
bool has_joined(const lock_evs_view& view, std::size_t member) {
  for (std::size_t i = 0; i < view.joined_len; ++i) {
    if (view.joined[i].node.node == view.members[member].node.node &&
        view.joined[i].pid == view.members[member].pid &&
        view.joined_numbers[i] == view.member_numbers[member])
      return true;
  }
  return false;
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
  options.configuration = on_configuration;
  options.quorum = on_quorum;
  options.arg = this;
  lock_evs* evs = nullptr;
  int error = unlocked(lock, [&] {
    const int refused = lock_evs_open(&options, &evs);
    return refused != 0 ? refused : lock_evs_enter(evs, &key_, name);
  });
  if (error == 0) {
    registry().close_after_fork(evs, [evs] { lock_evs_close(evs); });
    lock_evs_self(evs, &node_);
    entered_ = evs;
    error = receive(lock, evs);
    was_flushed_ = lock_evs_flush(evs, 0) == 0;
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
      was_flushed_ = lock_evs_flush(evs, 0) == 0;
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
  if (entered_ == nullptr)
    return outcome() == LOCK_TICKET_PENDING ? LOCK_ERROR_TRY_AGAIN : outcome();
  const int error =
      lock_evs_multicast(entered_, guarantee, &key_, 1, message.data(), message.size());
  if (error == 0) ++unreturned_;
  return error;
}

bool Group::has_unsent() const {
  const bool is_flushed = entered_ != nullptr ? lock_evs_flush(entered_, 0) == 0 : was_flushed_;
  return !has_left_ && (unreturned_ > 0 || !is_flushed);
}

// The quorum is unknown from the end of one ring until it is reported for the next.
void Group::on_configuration(lock_evs*, const lock_evs_configuration* configuration,
                             void* argument) {
  if (configuration->transitional != 0) static_cast<Group*>(argument)->is_quorate_ = false;
}

void Group::on_quorum(lock_evs*, const lock_evs_ring*, int quorate, void* argument) {
  static_cast<Group*>(argument)->is_quorate_ = quorate != 0;
}

void Group::on_message(lock_evs*, const lock_evs_delivery* delivery, void* argument) {
  auto& self = *static_cast<Group*>(argument);
  if (delivery->sender.node == self.node_.node && self.unreturned_ > 0) --self.unreturned_;
  if (self.leave_by_) return;
  Item item{{}, std::string(name_of(delivery->message, delivery->message_len))};
  item.fields.kind = LOCK_ITEM_MESSAGE;
  item.fields.node = delivery->sender.node;
  if (delivery->transitional != 0) item.fields.flags |= LOCK_ITEM_TRANSITIONAL;
  if (self.is_quorate_) item.fields.flags |= LOCK_ITEM_QUORATE;
  self.add_item(std::move(item));
}

void Group::on_view(lock_evs*, const lock_evs_view* view, void* argument) {
  auto& self = *static_cast<Group*>(argument);
  const std::span left(view->left, view->left_len);
  if (self.leave_by_) {
    if (std::ranges::any_of(left, [&](const auto& one) { return &one == view->self; }))
      self.has_left_ = true;
    return;
  }
  Item item;
  item.fields.kind = LOCK_ITEM_VIEW;
  for (std::size_t i = 0; i < view->members_len; ++i)
    append(item.data, view->members[i], has_joined(*view, i) ? 1 : 0);
  for (const lock_evs_process& member : left) append(item.data, member, -1);
  self.add_item(std::move(item));
}

}  // namespace liblock::ticket
