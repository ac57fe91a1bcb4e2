#include "liblock/ticket/membership.h"

#include <algorithm>
#include <utility>

#include "liblock/ticket/member_items.h"

namespace liblock::ticket {

void Membership::start(const char* group_name, const lock_ticket_member_options& given) {
  MemberOptions options;
  options.group = group_name;
  options.name = given.name;
  options.socket_path = given.socket_path;
  if (given.answer_timeout_ms != 0)
    options.answer_timeout = std::chrono::milliseconds(given.answer_timeout_ms);
  if (given.transfer_timeout_ms != 0)
    options.config.timeout = std::chrono::milliseconds(given.transfer_timeout_ms);
  options.config.has_state = given.shares_state != 0;
  options.config.has_rank = given.ranks_state != 0;
  options.config.rejoins = given.rejoin != 0;
  options.config.is_stored = given.stored != 0;
  if (given.give_up_after_ms != 0)
    options.config.give_up_after = std::chrono::milliseconds(given.give_up_after_ms);
  options.on_change = [ticket = id()] {
    const Lock lock = lock_registry();
    if (const auto member = registry().find<Membership>(ticket)) member->on_change();
  };
  leave_timeout_ = options.answer_timeout;
  auto started = MemberDriver::start(std::move(options));
  if (!started) return finish(started.error().code, started.error().advice);
  driver_ = donor_ = std::move(*started);
  registry().close_after_fork(driver_.get(), [driver = driver_] { driver->close(); });
}

// Closing the driver waits for on_change, so it must happen without the registry's lock.
void Membership::end() {
  if (!driver_) return;
  run_in_background([ticket = id(), driver = driver_, timeout = leave_timeout_](Lock& lock) {
    // A transfer has time-outs of its own, but cannot continue once the ticket has been freed.
    MemberResult<void> left;
    bool was_donating = false;
    do {
      was_donating = registry().find<Membership>(ticket) && driver->is_donating();
      left = unlocked(lock, [&] { return driver->leave(timeout); });
    } while (was_donating && !left && left.error().code == LOCK_ERROR_TIMEOUT);
    lock.unlock();
    driver->close();
    lock.lock();
    registry().forget_handle(driver.get());
    const auto member = registry().find<Membership>(ticket);
    if (!member) return;
    member->donor_.reset();
    if (!left) return member->finish(left.error().code, left.error().advice);
    member->last_settled_ = member->last_sent_;
    member->finish(LOCK_ERROR_CANCELLED);
  });
  driver_.reset();
  while (item_count() > 0) drop_oldest_item();
  finish(LOCK_TICKET_PENDING);
  on_change();
}

void Membership::on_change() {
  may_have_event_ = driver_ != nullptr;
  wake();
  for (const lock_ticket waiter : std::exchange(waiters_, {})) {
    if (const auto change = registry().find<MemberChange>(waiter)) change->finish(0);
  }
}

int Membership::status() const {
  return may_have_event_ && outcome() == LOCK_TICKET_PENDING ? 0 : Stream::status();
}

// A call can report the end of the member while events are still unread.
std::string Membership::advice() const {
  return outcome() == LOCK_TICKET_PENDING ? call_advice_ : Stream::advice();
}

int Membership::code_of(const MemberError& error) {
  if (error.code != LOCK_ERROR_TRY_AGAIN) call_advice_ = error.advice;
  return error.code;
}

int Membership::read_item(lock_ticket_item& fields, void* data, std::size_t size) {
  if (item_count() == 0 && driver_) poll_event();
  return Stream::read_item(fields, data, size);
}

void Membership::poll_event() {
  auto polled = driver_->poll_event(MemberDriver::kNoWait);
  while (polled && !polled->event) polled = driver_->poll_event(MemberDriver::kNoWait);
  may_have_event_ = polled.has_value();
  if (!polled) {
    if (polled.error().code != LOCK_ERROR_TRY_AGAIN)
      finish(polled.error().code, polled.error().advice);
    return;
  }
  const auto settle = [this](std::uint64_t number) {
    last_settled_ = std::max(last_settled_, number);
  };
  const group::Event* event = &*polled->event;
  if (const auto* message = std::get_if<group::Message>(event)) settle(message->number);
  if (const auto* returned = std::get_if<group::Undeliverable>(event)) settle(returned->number);
  if (const auto* unknown = std::get_if<group::UnknownOutcome>(event))
    std::ranges::for_each(unknown->numbers, settle);
  add_item(item_of(*polled));
}

int Membership::self(lock_group_member_id& own) {
  if (!driver_) return LOCK_ERROR_CANCELLED;
  const auto entered = driver_->self(MemberDriver::kNoWait);
  if (!entered) return code_of(entered.error());
  own = public_id_of(*entered);
  return 0;
}

int Membership::send(const lock_group_member_id* to, bool safe, std::string_view message,
                     std::uint64_t* number) {
  if (!driver_) return LOCK_ERROR_CANCELLED;
  const auto recipient = to == nullptr ? std::nullopt : std::optional(member_id_of(*to));
  const auto sent = driver_->send(std::as_bytes(std::span(message)), safe, recipient);
  if (!sent) return code_of(sent.error());
  last_sent_ = *sent;
  if (number != nullptr) *number = *sent;
  return 0;
}

// The transfer's window is far smaller than an int.
int Membership::read_state(group::TaskId task, std::span<std::byte> buffer) {
  if (!driver_) return LOCK_ERROR_CANCELLED;
  const auto count = driver_->read_state(task, buffer, MemberDriver::kNoWait);
  return count ? static_cast<int>(*count) : count.error().code;
}

int Membership::write_state(group::TaskId task, base::Bytes bytes) {
  if (!donor_) return LOCK_ERROR_CANCELLED;
  const auto count = donor_->write_state(task, bytes, MemberDriver::kNoWait);
  return count ? static_cast<int>(*count) : count.error().code;
}

int Membership::finish_task(unsigned kind, group::TaskId task, bool succeeded, std::uint64_t rank) {
  if (!(kind == LOCK_ITEM_SAVE ? donor_ : driver_)) return LOCK_ERROR_CANCELLED;
  if (kind == LOCK_ITEM_SAVE) {
    donor_->finish_save(task, succeeded);
  } else if (kind == LOCK_ITEM_LOAD) {
    driver_->finish_load(task, succeeded);
  } else if (kind == LOCK_ITEM_RANK) {
    driver_->finish_rank(task, succeeded ? std::optional(rank) : std::nullopt);
  } else {
    return LOCK_ERROR_INVALID;
  }
  on_change();
  return 0;
}

}  // namespace liblock::ticket
