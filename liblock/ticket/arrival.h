// The ticket of lock_ticket_arrive().
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "liblock/api/arguments.h"
#include "liblock/ticket/connection.h"

namespace liblock::ticket {

class Arrival : public Operation {
 public:
  using Operation::Operation;

  void start(const std::shared_ptr<Connection>& connection, const lock_barrier* barrier,
             std::string_view value) {
    await_callback(connection);
    const int error =
        lock_barrier_wait_async(connection->handle(), barrier, value.data(), value.size(),
                                on_outcome, callback_argument(), &arrival_);
    if (error != 0) finish(error);
  }

  // The status becomes CANCELLED, or the barrier's outcome if that was ordered first.
  void end() override {
    if (awaited()) lock_barrier_withdraw(awaited()->handle(), arrival_);
  }

 private:
  static void on_outcome(lock_client* client, std::uint64_t, int error,
                         const lock_barrier_outcome* outcome, void* argument) {
    const auto self = registry().find<Arrival>(argument);
    if (!self) return;
    self->finish_call(error, client);
    if (error != 0) return;
    for (const lock_barrier_member& member : std::span(outcome->members, outcome->members_len)) {
      Item item{{}, std::string(name_of(member.value, member.value_len))};
      item.fields.kind = member.session == outcome->self ? LOCK_ITEM_SELF : LOCK_ITEM_PARTICIPANT;
      item.fields.node = member.node;
      self->add_item(std::move(item));
    }
  }

  std::uint64_t queued_request() const override { return arrival_; }

  std::uint64_t arrival_ = 0;
};

}  // namespace liblock::ticket
