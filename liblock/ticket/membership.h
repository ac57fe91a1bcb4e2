// The tickets of lock_ticket_enter_member() and lock_ticket_await_change(). An event stays in the
// driver until the program reads it, because the state transfer depends on what the program has
// seen.
#pragma once

#include <set>
#include <span>
#include <string_view>

#include "liblock/evs/member_driver.h"
#include "liblock/ticket/registry.h"

namespace liblock::ticket {

class Membership : public Stream {
 public:
  using Stream::Stream;

  void start(const char* group_name, const lock_ticket_member_options& given);
  void end() override;
  int status() const override;
  std::string advice() const override;
  bool has_unsent() const override { return last_settled_ < last_sent_; }
  int read_item(lock_ticket_item& fields, void* data, std::size_t size) override;

  int self(lock_group_member_id& own);
  int send(const lock_group_member_id* to, bool safe, std::string_view message,
           std::uint64_t* number);
  int read_state(group::TaskId task, std::span<std::byte> buffer);
  int write_state(group::TaskId task, base::Bytes bytes);
  int finish_task(unsigned kind, group::TaskId task, bool succeeded, std::uint64_t rank);

  void add_waiter(lock_ticket change) { waiters_.insert(change); }
  void remove_waiter(lock_ticket change) { waiters_.erase(change); }

 private:
  void on_change();
  void poll_event();
  int code_of(const MemberError& error);

  std::shared_ptr<MemberDriver> driver_;  // It is null after end(), or if it could not start.
  std::shared_ptr<MemberDriver> donor_;   // This is the same driver, but stays until it has left.
  base::Duration leave_timeout_{};
  bool may_have_event_ = false;
  std::string call_advice_;
  std::set<lock_ticket> waiters_;

  // Messages are ordered in the order of their numbers.
  std::uint64_t last_sent_ = 0;
  std::uint64_t last_settled_ = 0;
};

class MemberChange : public Operation {
 public:
  using Operation::Operation;

  void start(Membership& member) {
    member_ = member.id();
    member.add_waiter(id());
  }

  void end() override {
    if (const auto member = registry().find<Membership>(member_)) member->remove_waiter(id());
    finish(LOCK_ERROR_CANCELLED);
  }

 private:
  lock_ticket member_ = 0;
};

}  // namespace liblock::ticket
