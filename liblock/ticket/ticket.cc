// The C functions of liblock/ticket.h. Each takes the registry's lock and finds its operation.
#include <liblock/ticket.h>

#include <atomic>
#include <exception>
#include <type_traits>
#include <utility>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"
#include "liblock/ticket/acquisition.h"
#include "liblock/ticket/arrival.h"
#include "liblock/ticket/channel.h"
#include "liblock/ticket/group.h"
#include "liblock/ticket/leader_watch.h"
#include "liblock/ticket/membership.h"

namespace {

using namespace liblock::ticket;
using liblock::name_of;
using liblock::group::TaskId;

// Exceptions come only from a lack of memory or threads.
template <typename Call>
int locked(Call call) {
  try {
    Lock lock = lock_registry();
    return call(lock);
  } catch (const std::exception&) {
    return LOCK_ERROR_SYSTEM;
  }
}

template <typename Kind, typename Call>
int with(lock_ticket ticket, Call call) {
  return locked([&](Lock&) -> int {
    const auto operation = registry().find<Kind>(ticket);
    return operation ? call(*operation) : int{LOCK_ERROR_NOT_HELD};
  });
}

// Returns 0 if there is no such ticket.
template <typename Kind, typename Call>
std::uint64_t number_from(lock_ticket ticket, Call call) {
  std::uint64_t number = 0;
  with<Kind>(ticket, [&](Kind& operation) {
    number = call(operation);
    return 0;
  });
  return number;
}

template <typename Kind, typename... Arguments>
int start(lock_ticket ticket, lock_ticket client, Arguments&&... arguments) {
  const auto operation = std::make_shared<Kind>(ticket, client);
  if (const int error = registry().add(operation); error != 0) return error;
  try {
    operation->start(std::forward<Arguments>(arguments)...);
  } catch (const std::exception&) {
    registry().remove(ticket);
    throw;
  }
  return operation->status();
}

template <typename Kind, typename... Arguments>
int start_on(lock_ticket ticket, const Connecting& connected, Arguments&&... arguments) {
  if (!connected.connection()) return LOCK_ERROR_NOT_HELD;
  return start<Kind>(ticket, connected.client(), connected.connection(),
                     std::forward<Arguments>(arguments)...);
}

template <typename Kind, typename... Arguments>
int start_on_lock(lock_ticket ticket, lock_ticket lock, Arguments... arguments) {
  return with<Acquisition>(lock, [&](const Acquisition& acquisition) -> int {
    if (!acquisition.is_granted()) return LOCK_ERROR_NOT_HELD;
    return start<Kind>(ticket, acquisition.client(), acquisition, arguments...);
  });
}

template <typename Kind>
int start_query(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                std::string_view name) {
  return with<Connecting>(connection, [&](const Connecting& connected) {
    const liblock::QualifiedName resource{std::string(liblock::lockspace_of(lockspace)),
                                          std::string(name)};
    if constexpr (std::is_same_v<Kind, BusyQuery>) {
      const auto earlier = registry().find<BusyQuery>(ticket);
      if (earlier && !earlier->is_pending() && connected.connection()) {
        earlier->start(connected.connection(), resource);
        return earlier->status();
      }
    }
    return start_on<Kind>(ticket, connected, resource);
  });
}

}  // namespace

extern "C" {

lock_ticket lock_ticket_new(void) {
  static std::atomic<lock_ticket> last{0};
  return ++last;
}

int lock_ticket_wait(lock_ticket ticket, unsigned timeout_ms) {
  return locked([&](Lock& lock) -> int {
    const auto operation = registry().find<Operation>(ticket);
    if (!operation) return LOCK_ERROR_NOT_HELD;
    operation->wait(lock, Clock::now() + std::chrono::milliseconds(timeout_ms));
    return operation->status();
  });
}

int lock_ticket_obstacle(lock_ticket ticket) {
  return with<Operation>(ticket, [](const Operation& operation) { return operation.obstacle(); });
}

size_t lock_ticket_advice(lock_ticket ticket, char* text, size_t size) {
  liblock::copy_text({}, text, size);
  return number_from<Operation>(ticket, [&](const Operation& operation) {
    return liblock::copy_text(operation.advice(), text, size);
  });
}

int lock_ticket_end(lock_ticket ticket) {
  return with<Operation>(ticket, [](Operation& operation) {
    operation.end();
    return operation.status();
  });
}

int lock_ticket_abort(lock_ticket lock) {
  return with<Acquisition>(lock, [](Acquisition& acquisition) {
    acquisition.abort();
    return acquisition.status();
  });
}

int lock_ticket_release_sent(lock_ticket lock) {
  return number_from<Acquisition>(
             lock, [](const Acquisition& one) { return one.is_release_sent(); }) != 0;
}

void lock_ticket_free(lock_ticket ticket) {
  with<Operation>(ticket, [&](const Operation& operation) {
    if (!operation.holds_lock()) registry().remove(ticket);
    return 0;
  });
}

int lock_ticket_connect(lock_ticket ticket, lock_ticket client, const lock_options* options) {
  return locked([&](Lock&) {
    const auto given = liblock::read_sized<lock_options>(options).value_or(lock_options{});
    const auto earlier = registry().find<Connecting>(ticket);
    if (!earlier) return start<Connecting>(ticket, client, given);
    if (!earlier->is_pending() && !earlier->connection()) earlier->start(given);
    return earlier->status();
  });
}

uint64_t lock_ticket_lease_ms(lock_ticket connection) {
  return number_from<Connecting>(connection, [](const Connecting& connected) {
    return connected.connection() ? lock_lease_ms(connected.connection()->handle()) : 0;
  });
}

void lock_ticket_stopped(lock_ticket connection) {
  with<Connecting>(connection, [](const Connecting& connected) {
    if (connected.connection()) connected.connection()->mark_stopped();
    return 0;
  });
}

void lock_ticket_close(lock_ticket client) {
  locked([&](Lock&) {
    registry().remove_all_of(client);
    return 0;
  });
}

int lock_ticket_acquire(lock_ticket ticket, lock_ticket connection, const lock_request* requests,
                        size_t count, uint64_t waiter) {
  if (requests == nullptr || count == 0 || count > LOCK_PARTS_MAX) return LOCK_ERROR_INVALID;
  return with<Connecting>(connection, [&](const Connecting& connected) -> int {
    std::vector<lock_request> copies;
    for (std::size_t i = 0; i < count; ++i) {
      const auto request = liblock::read_sized<lock_request>(
          reinterpret_cast<const char*>(requests) + i * requests->size);
      if (!request || request->notify != nullptr || request->notify_range != nullptr)
        return LOCK_ERROR_INVALID;
      copies.emplace_back(*request).size = sizeof(lock_request);
    }
    return start_on<Acquisition>(ticket, connected, std::move(copies), waiter);
  });
}

int lock_ticket_share(lock_ticket ticket, lock_ticket lock) {
  return start_on_lock<Acquisition>(ticket, lock);
}

int lock_ticket_keep(lock_ticket ticket, lock_ticket lock, unsigned duration_ms) {
  return start_on_lock<Keeping>(ticket, lock, duration_ms);
}

uint64_t lock_ticket_token(lock_ticket lock, size_t index) {
  return number_from<Acquisition>(lock, [&](const Acquisition& one) { return one.token(index); });
}

uint64_t lock_ticket_valid_for_ns(lock_ticket lock) {
  return number_from<Acquisition>(lock, [](const Acquisition& one) { return one.valid_for_ns(); });
}

size_t lock_ticket_revocation(lock_ticket lock, char* text, size_t size) {
  liblock::copy_text({}, text, size);
  return number_from<Acquisition>(lock, [&](const Acquisition& one) {
    return liblock::copy_text(one.revocation(), text, size);
  });
}

int lock_ticket_read(lock_ticket ticket, lock_ticket_item* item, void* data, size_t size) {
  if (item == nullptr) return LOCK_ERROR_INVALID;
  return with<Operation>(ticket, [&](Operation& operation) {
    lock_ticket_item fields{};
    const int error = operation.read_item(fields, data, data == nullptr ? 0 : size);
    liblock::write_sized(fields, item);
    return error;
  });
}

int lock_ticket_arrive(lock_ticket ticket, lock_ticket connection, const lock_barrier* barrier,
                       const void* value, size_t value_len) {
  return with<Connecting>(connection, [&](const Connecting& connected) {
    return start_on<Arrival>(ticket, connected, barrier, name_of(value, value_len));
  });
}

int lock_ticket_show(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                     const void* name, size_t name_len) {
  return start_query<Showing>(ticket, connection, lockspace, name_of(name, name_len));
}

int lock_ticket_confirm_busy(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                             const void* name, size_t name_len) {
  return start_query<BusyQuery>(ticket, connection, lockspace, name_of(name, name_len));
}

int lock_ticket_find_leader(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                            const void* name, size_t name_len) {
  return start_query<LeaderQuery>(ticket, connection, lockspace, name_of(name, name_len));
}

int lock_ticket_watch_leader(lock_ticket ticket, lock_ticket connection, const char* lockspace,
                             const void* name, size_t name_len) {
  return start_query<LeaderWatch>(ticket, connection, lockspace, name_of(name, name_len));
}

int lock_ticket_enter_group(lock_ticket ticket, lock_ticket client, const char* socket_path,
                            const char* group, const char* name) {
  return locked([&](Lock&) { return start<Group>(ticket, client, socket_path, group, name); });
}

int lock_ticket_send(lock_ticket group, enum lock_evs_guarantee guarantee, const void* message,
                     size_t message_len) {
  return with<Group>(group, [&](Group& entered) {
    return entered.send(guarantee, name_of(message, message_len));
  });
}

int lock_ticket_quorate(lock_ticket group) {
  return number_from<Group>(group, [](const Group& entered) { return entered.is_quorate(); }) != 0;
}

int lock_ticket_has_unsent(lock_ticket group) {
  return number_from<Operation>(group, [](const Operation& one) { return one.has_unsent(); }) != 0;
}

int lock_ticket_enter_member(lock_ticket ticket, lock_ticket client, const char* group,
                             const lock_ticket_member_options* options) {
  const auto given = liblock::read_sized<lock_ticket_member_options>(options).value_or(
      lock_ticket_member_options{});
  return locked([&](Lock&) { return start<Membership>(ticket, client, group, given); });
}

int lock_ticket_member_self(lock_ticket member, lock_group_member_id* self) {
  if (self == nullptr) return LOCK_ERROR_INVALID;
  return with<Membership>(member, [&](Membership& entered) { return entered.self(*self); });
}

int lock_ticket_member_send(lock_ticket member, const lock_group_member_id* to,
                            enum lock_evs_guarantee guarantee, const void* message,
                            size_t message_len, uint64_t* number) {
  if (liblock::number_of(guarantee) > LOCK_EVS_SAFE) return LOCK_ERROR_INVALID;
  return with<Membership>(member, [&](Membership& entered) {
    return entered.send(to, guarantee == LOCK_EVS_SAFE, name_of(message, message_len), number);
  });
}

int lock_ticket_await_change(lock_ticket ticket, lock_ticket member) {
  return with<Membership>(member, [&](Membership& entered) {
    return start<MemberChange>(ticket, entered.client(), entered);
  });
}

int lock_ticket_read_state(lock_ticket member, uint64_t task, void* data, size_t size) {
  if (data == nullptr || size == 0) return LOCK_ERROR_INVALID;
  return with<Membership>(member, [&](Membership& entered) {
    return entered.read_state(TaskId{task}, {static_cast<std::byte*>(data), size});
  });
}

int lock_ticket_write_state(lock_ticket member, uint64_t task, const void* data, size_t size) {
  if (data == nullptr || size == 0) return LOCK_ERROR_INVALID;
  return with<Membership>(member, [&](Membership& entered) {
    return entered.write_state(TaskId{task}, {static_cast<const std::byte*>(data), size});
  });
}

int lock_ticket_finish_task(lock_ticket member, enum lock_ticket_item_kind kind, uint64_t task,
                            int succeeded, uint64_t rank) {
  return with<Membership>(member, [&](Membership& entered) {
    return entered.finish_task(liblock::number_of(kind), TaskId{task}, succeeded != 0, rank);
  });
}

int lock_ticket_open_channel(lock_ticket channel) {
  return locked([&](Lock&) {
    const auto opened = std::make_shared<Channel>(channel, channel);
    const int error = opened->fd() < 0 ? int{LOCK_ERROR_SYSTEM} : registry().add(opened);
    return error != 0 ? error : opened->fd();
  });
}

int lock_ticket_subscribe(lock_ticket channel, lock_ticket ticket) {
  return with<Operation>(ticket, [&](Operation& operation) -> int {
    const auto opened = registry().find<Channel>(channel);
    if (!opened) return LOCK_ERROR_INVALID;
    if (operation.is_pending()) opened->watch(operation);
    return operation.status();
  });
}

lock_ticket lock_ticket_next(lock_ticket channel) {
  return number_from<Channel>(channel, [](Channel& opened) { return opened.next(); });
}

}  // extern "C"
